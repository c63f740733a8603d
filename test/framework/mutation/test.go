package mutation

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// Test names the tests that must fail on the mutated code. Run lists the beginnings of their names, separated by "|".
// Each is a regular expression, and may go on with "/" and a subtest.
type Test struct{ Package, Run string }

// timeout ends a test that a mutation made hang.
const timeout = 2 * time.Minute

// ErrTimedOut means that a test neither passed nor failed in time. That is no catch: a busy machine has the same effect.
var ErrTimedOut = errors.New("the test timed out")

func (t Test) String() string { return fmt.Sprintf("go test %s -run '%s'", t.Package, t.Run) }

// pattern is the value of -test.run. It has no parentheses, since a slash between them would not select a subtest.
func (t Test) pattern() string { return "^" + strings.ReplaceAll(t.Run, "|", "|^") }

// Catch implements Catcher.
func (t Test) Catch(ctx context.Context, dir, overlay string) (caught bool, said string, err error) {
	wrong := filepath.Join(dir, "wrong.test")
	if err := Build(ctx, wrong, t.Package, "test", "-c", "-vet=off", "-overlay", overlay); err != nil {
		return false, "", err
	}
	return t.run(ctx, wrong)
}

// passed holds, by Test, the function that runs it once on the unchanged code.
var passed sync.Map

// passUnchanged returns the tests' binary of the combined build. It fails unless they pass there with no mutation active.
func (t Test) passUnchanged(ctx context.Context, combined *combination) (binary string, err error) {
	binary = filepath.Join(combined.dir, strings.ReplaceAll(t.Package, "/", "-")+".test")
	if err := BuildOnce(ctx, binary, t.Package, "test", "-c", "-vet=off", "-overlay", combined.overlay); err != nil {
		return "", err
	}
	passes, _ := passed.LoadOrStore(t, sync.OnceValue(func() error {
		failed, out, err := t.run(ctx, binary)
		if failed || errors.Is(err, ErrTimedOut) {
			return fmt.Errorf("%v does not pass on the code as it is:\n%s", t, out)
		}
		return err
	}))
	return binary, passes.(func() error)()
}

// run reports whether the tests fail. A name that matches no test is an error.
func (t Test) run(ctx context.Context, binary string, environment ...string) (failed bool, said string, err error) {
	args := []string{"-test.run", t.pattern(), "-test.timeout", timeout.String(), "-test.failfast"}
	if strings.Contains(t.Run, "TestModel") {
		args = append(args, "-rapid.shrinktime=1s", "-rapid.nofailfile") // the failure's output is not needed
	}
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Dir = t.Package
	cmd.Env = append(cmd.Environ(), environment...)
	out, err := cmd.CombinedOutput()
	if strings.Contains(string(out), "no tests to run") {
		return false, "", fmt.Errorf("%s has no test %s", t.Package, t.Run)
	}
	if strings.Contains(string(out), "panic: test timed out") && !strings.Contains(string(out), "--- FAIL") {
		return false, string(out), ErrTimedOut
	}
	failed, err = Failed(ctx, err)
	return failed, string(out), err
}
