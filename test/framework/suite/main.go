// Command suite runs go test and tells of each package as it ends, and at least every
// fifteen seconds of those that it waits for: go test itself says nothing of a package
// before all that come before it in the alphabet have ended.
//
//	go run ./test/framework/suite [flags of go test] ./...
//
// The packages whose tests take longest begin first, so that the others run beside them and
// not before them. Nothing is vetted: make lint does that.
//
// Without flags other than -short and -tags, a package that fails runs once more, alone, and the tests that then pass are listed
// as intermittent. With CI=true in the environment they still fail the run, because a race in the product looks the same as
// a busy machine.
//
// Temporary files lie in memory where there is room: most of what tests of a disk would
// wait for is its syncs, and none of them takes the power away from a machine.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// patience is the longest time without output.
const patience = 15 * time.Second

// longest lists the packages whose tests take longest.
var longest = []string{
	"./cmd/cpnode", "./raftnode", "./broker", "./server", "./store", "./api", "./jepsen/switching", "./test/checks/model", "./jepsen/cluster",
}

// Less frequent garbage collection saves a fifth of the compiler's CPU time, and a tenth of the tests'. The tests keep a
// collector that follows their heap, because many of them run at once.
const (
	toolCommand     = "env GOGC=off GOMEMLIMIT=1GiB"
	testEnvironment = "GOGC=400"
)

var errIntermittent = errors.New("a test passed only on the rerun, which CI=true does not accept")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "suite:", err)
		os.Exit(1)
	}
}

// atOnce is how many packages run concurrently for each core: tests mostly wait.
func atOnce(each int) string { return strconv.Itoa(each * runtime.GOMAXPROCS(0)) }

func run(ctx context.Context, args []string, out io.Writer) error {
	dir, remove, err := makeTempDir()
	if err != nil {
		return err
	}
	defer remove()
	failed, err := test(ctx, dir, slices.Concat([]string{"-p", atOnce(2), "-parallel", atOnce(4)}, longestFirst(args)), out)
	flags := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return !strings.HasPrefix(arg, "-") })
	if err == nil || len(failed) == 0 || ctx.Err() != nil || slices.ContainsFunc(flags, forbidsRerun) {
		return err
	}
	fmt.Fprintln(out, "The packages that failed run once more, alone.")
	again, err := test(ctx, dir, slices.Concat(flags, []string{"-count=1", "-p", "1"}, slices.Sorted(maps.Keys(failed))), out)
	if ctx.Err() == nil {
		reportIntermittent(out, failed, again)
	}
	if err == nil && os.Getenv("CI") == "true" {
		return errIntermittent
	}
	return err
}

// forbidsRerun holds for nearly all flags. After -count=5 or -failfast, for example, a rerun that passes would hide a failure.
func forbidsRerun(flag string) bool { return flag != "-short" && !strings.HasPrefix(flag, "-tags=") }

// reportIntermittent ends the output with the tests that passed only on the rerun, since each of them is a fault to mend.
func reportIntermittent(out io.Writer, first, second failures) {
	for _, name := range slices.Sorted(maps.Keys(first)) {
		again, failedAgain := second[name]
		once := slices.DeleteFunc(slices.Clone(first[name]), func(test string) bool { return slices.Contains(again, test) })
		if !failedAgain || len(once) > 0 {
			fmt.Fprintf(out, "INTERMITTENT %s: %s\n", name, cmp.Or(strings.Join(once, ", "), "failed outside its tests"))
		}
	}
}

// longestFirst puts the slowest packages first: go test starts them in argument order, and ignores duplicates.
func longestFirst(args []string) []string {
	var selected []string
	first := len(args)
	for _, name := range longest {
		if i := slices.IndexFunc(args, func(pattern string) bool { return matches(pattern, name) }); i >= 0 {
			selected = append(selected, name)
			first = min(first, i)
		}
	}
	return slices.Insert(slices.Clone(args), first, selected...)
}

// matches reports whether an argument of go test, such as ./api or ./api/..., selects a package.
func matches(pattern, name string) bool {
	tree, isTree := strings.CutSuffix(pattern, "...")
	return pattern == name || (isTree && strings.HasPrefix(name+"/", tree))
}

// test runs go test with these arguments, and returns what failed.
func test(ctx context.Context, dir string, args []string, out io.Writer) (failures, error) {
	// On a busy machine, the long tests of cmd/cpnode take more than Go's ten minutes.
	fixed := []string{"test", "-json", "-vet=off", "-timeout=20m", "-toolexec", toolCommand}
	cmd := exec.CommandContext(ctx, "go", append(fixed, args...)...)
	cmd.Env = slices.Concat([]string{testEnvironment}, os.Environ(), []string{"TMPDIR=" + dir})
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	r := newReport(out)
	r.follow(events, patience)
	return r.failed, cmd.Wait()
}
