package localcluster

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"syscall"
)

// Provide puts a cpnode binary at target, so that a run can be repeated with it: a copy of given or, if given is
// empty, a build of this module with the go build flags.
func Provide(ctx context.Context, given, target string, flags ...string) error {
	if given == "" {
		// go build would link again for each target. go run keeps what it has linked in the build cache, and passes it to cp.
		args := slices.Concat([]string{"run", "-exec", "cp"}, flags, []string{"github.com/cpnode/cpnode/cmd/cpnode", target})
		build := exec.CommandContext(ctx, "go", args...)
		build.Stderr = os.Stderr
		return build.Run()
	}
	data, err := os.ReadFile(given)
	if err != nil {
		return err
	}
	return writeProgram(target, data)
}

// writeProgram blocks forks while it writes. A child would inherit the open file until its exec, and running the
// binary would then fail with ETXTBSY.
func writeProgram(target string, code []byte) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(target, code, 0o700)
}
