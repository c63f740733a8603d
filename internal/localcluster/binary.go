package localcluster

import (
	"context"
	"os"
	"os/exec"
	"syscall"
)

// Provide puts the binary that is to run at target, so that a run can be judged and
// repeated with it: a copy of given, or one that is built from this module with these
// flags of go build when given is empty.
func Provide(ctx context.Context, given, target string, flags ...string) error {
	if given == "" {
		args := append([]string{"build", "-o", target}, flags...)
		build := exec.CommandContext(ctx, "go", append(args, "github.com/cpnode/cpnode/cmd/cpnode")...)
		build.Stderr = os.Stderr
		return build.Run()
	}
	data, err := os.ReadFile(given)
	if err != nil {
		return err
	}
	return writeProgram(target, data)
}

// writeProgram lets no process begin meanwhile: it would inherit the open file until
// it runs a program of its own, and the kernel starts none that is open for writing.
func writeProgram(target string, code []byte) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(target, code, 0o700)
}
