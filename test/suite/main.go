// Command suite runs go test and tells of each package as it ends, and at least every
// fifteen seconds of those that it waits for: go test itself says nothing of a package
// before all that come before it in the alphabet have ended.
//
//	go run ./test/suite [flags of go test] ./...
//
// The packages whose tests take longest begin first, so that the others run beside them and
// not before them. Nothing is vetted: make lint does that.
//
// A package that fails runs once more, alone, and the tests that then pass are listed as intermittent. With CI=true in the
// environment they still fail the run, because a race in the product looks the same as a busy machine.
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
	"./cmd/cpnode", "./raftnode", "./broker", "./server", "./store", "./api", "./jepsen/switching", "./test/model", "./jepsen/cluster",
}

// Less frequent garbage collection saves a fifth of the compiler's CPU time, and a tenth of the tests'. Tests keep a
// collector that follows their heap, because some of them check how much memory a node needs.
var buildEnvironment = []string{"GOGC=off", "GOMEMLIMIT=1GiB"}

// With GOTMPDIR, t.TempDir would be on the disk with the build's files.
const testEnvironment = "env -u GOMEMLIMIT -u GOTMPDIR GOGC=400"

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
	dir, err := os.MkdirTemp(memory(), "cpnode-tests-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	flags := []string{"-vet=off", "-p", atOnce(2), "-parallel", atOnce(4)}
	failed, err := test(ctx, dir, slices.Concat(flags, longestFirst(args)), out)
	if err == nil || len(failed) == 0 || ctx.Err() != nil {
		return err
	}
	fmt.Fprintf(out, "%d packages failed beside others, and run once more alone\n", len(failed))
	flags = slices.DeleteFunc(slices.Clone(args), func(a string) bool { return !strings.HasPrefix(a, "-") })
	packages := slices.Sorted(maps.Keys(failed))
	again, err := test(ctx, dir, slices.Concat([]string{"-vet=off", "-count=1", "-p", "1"}, flags, packages), out)
	if ctx.Err() == nil {
		reportIntermittent(out, failed, again)
	}
	if err == nil && os.Getenv("CI") == "true" {
		return errIntermittent
	}
	return err
}

// reportIntermittent ends the output with the tests that passed only on the rerun, since each of them is a fault to mend.
func reportIntermittent(out io.Writer, first, second failures) {
	for _, name := range slices.Sorted(maps.Keys(first)) {
		if _, failedAgain := second[name]; !failedAgain {
			fmt.Fprintf(out, "INTERMITTENT %s: %s\n", name, cmp.Or(strings.Join(first[name], ", "), "failed outside its tests"))
		}
	}
}

// longestFirst puts the slowest packages first: go test starts them in argument order, and ignores duplicates.
func longestFirst(args []string) []string {
	first := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "./") })
	if first < 0 {
		return args
	}
	selected := slices.DeleteFunc(slices.Clone(longest), func(name string) bool {
		return !slices.ContainsFunc(args, func(pattern string) bool { return matches(pattern, name) })
	})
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
	cmd := exec.CommandContext(ctx, "go", append([]string{"test", "-json", "-timeout=20m", "-exec", testEnvironment}, args...)...)
	// Build outputs stay on disk, apart from the tests' files.
	cmd.Env = slices.Concat(os.Environ(), buildEnvironment, []string{"TMPDIR=" + dir, "GOTMPDIR=" + os.TempDir()})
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
