// Package mutation introduces one bug at a time, and requires that each is detected. The source tree is not changed:
// the mutated file is substituted with go build -overlay.
package mutation

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/test/framework/overlay"
)

// Row is one mutation and the test that must detect it. It is an alias so that tables in other packages can use
// unkeyed fields.
type Row = struct {
	Name string
	File string // relative to the module root
	Old  string // occurs in it exactly once
	New  string
	By   Catcher
}

// Catcher detects a mutation.
type Catcher interface {
	// Catch tests the code built with an overlay file. It writes to dir, which belongs to this mutation and lies in a
	// directory shared by all. An error means that there is no result.
	Catch(ctx context.Context, dir, overlay string) (caught bool, said string, err error)
}

// Main is a command that tests the rows of a table, with the given parallelism unless a flag overrides it. It exits
// with status 1 unless all are caught.
func Main(table []Row, jobs int) {
	only := flag.String("only", "", "try those whose name contains this, or one of several texts separated by |")
	share := flag.String("share", "0/1", "try only every so many of them: 1/3 is the second and each third after it")
	skip := flag.Int("skip", 0, "leave out the first so many of those, to go on with an interrupted run")
	flag.IntVar(&jobs, "j", jobs, "how many at a time")
	flag.Parse()
	chosen, err := choose(table, *only, *share)
	if err == nil && len(chosen) == 0 {
		err = fmt.Errorf("only: no name in share %s contains %q", *share, *only)
	}
	if err == nil {
		err = Try(context.Background(), chosen[min(max(*skip, 0), len(chosen)):], jobs)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// choose returns the rows of a share whose name contains one of the texts in only.
func choose(table []Row, only, share string) (chosen []Row, err error) {
	var at, of int
	if _, err := fmt.Sscanf(share, "%d/%d", &at, &of); err != nil || at < 0 || at >= of {
		return nil, fmt.Errorf("share: %q is not K/N with K below N", share)
	}
	for i, r := range table {
		inName := func(text string) bool { return strings.Contains(r.Name, text) }
		if i%of == at && slices.ContainsFunc(strings.Split(only, "|"), inName) {
			chosen = append(chosen, r)
		}
	}
	return chosen, nil
}

// ErrMissed: some mutations were not detected.
var ErrMissed = errors.New("mutations were missed")

// Try tests rows concurrently, and reports for each whether it was caught.
func Try(ctx context.Context, rows []Row, jobs int) error {
	dir, err := os.MkdirTemp("", "mutations-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	combined, err := combine(dir, rows)
	if err != nil {
		return err
	}
	var caught, timedOut atomic.Int64
	// A row without a result does not cancel the others: the whole table takes too long to run once for each such row.
	var g errgroup.Group
	g.SetLimit(jobs)
	for i, r := range rows {
		g.Go(func() error {
			ok, err := try(ctx, r, combined, filepath.Join(dir, fmt.Sprint(i)))
			switch {
			case errors.Is(err, ErrTimedOut):
				timedOut.Add(1)
				fmt.Printf("TIMED OUT %s  %v\n", r.Name, r.By)
			case err != nil:
				fmt.Printf("NO RESULT %v\n", err)
			case ok:
				caught.Add(1)
			}
			return err
		})
	}
	failure := g.Wait()
	fmt.Printf("%d of %d mutations caught, %d timed out\n", caught.Load(), len(rows), timedOut.Load())
	if failure != nil {
		return failure
	}
	if missed := len(rows) - int(caught.Load()); missed > 0 {
		return fmt.Errorf("%d %w", missed, ErrMissed)
	}
	return nil
}

func try(ctx context.Context, r Row, combined *combination, dir string) (caught bool, err error) {
	began := time.Now()
	caught, said, err := catch(ctx, r, combined, dir)
	if err != nil {
		return false, fmt.Errorf("%s: %w", r.Name, err)
	}
	word := "caught"
	if !caught {
		word = said + "\nMISSED"
	}
	fmt.Printf("%s %6.1fs  %-56s %v\n", word, time.Since(began).Seconds(), r.Name, r.By)
	return caught, nil
}

// catch runs the row's catcher on the combined build if that has the mutation, and otherwise on a build of its own in dir.
func catch(ctx context.Context, r Row, combined *combination, dir string) (caught bool, said string, err error) {
	if t, ok := r.By.(Test); ok {
		binary, err := t.passUnchanged(ctx, combined)
		if err != nil {
			return false, "", err
		}
		if combined.has[r.Name] {
			return t.run(ctx, binary, selector+"="+r.Name)
		}
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return false, "", err
	}
	defer os.RemoveAll(dir)
	path, err := overlay.Write(dir, "", Change(r))
	if err != nil {
		return false, "", err
	}
	return r.By.Catch(ctx, dir, path)
}

// Change returns the row's edit.
func Change(r Row) overlay.Change { return overlay.Change{File: r.File, Old: r.Old, New: r.New} }

// Check reports rows whose original code or test no longer exists, or whose name is a duplicate. It compiles nothing.
func Check(table []Row) error {
	var wrong []error
	names, tests := map[string]bool{}, testIndex{}
	for _, r := range table {
		if _, err := Change(r).Apply(); err != nil {
			wrong = append(wrong, fmt.Errorf("%s: %w", r.Name, err))
		}
		if t, ok := r.By.(Test); ok {
			if err := tests.check(t); err != nil {
				wrong = append(wrong, fmt.Errorf("%s: %w", r.Name, err))
			}
		}
		if names[r.Name] {
			wrong = append(wrong, fmt.Errorf("%s: two have this name", r.Name))
		}
		names[r.Name] = true
	}
	return errors.Join(wrong...)
}

// quickCompile leaves out inlining and debug information: each mutation compiles all packages that import its own.
const quickCompile = "-gcflags=github.com/cpnode/cpnode/...=-l -dwarf=false"

// Build compiles a package into a binary. A mutation that does not compile is an error, not a catch.
func Build(ctx context.Context, binary, pkg string, args ...string) error {
	// Linking is most of a row's time, and debug information is most of linking.
	args = append(args, quickCompile, "-ldflags=-s -w", "-o", binary, pkg)
	if out, err := exec.CommandContext(ctx, "go", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s does not build: %w\n%s", pkg, err, out)
	}
	return nil
}

// built holds the builds that BuildOnce has started, by binary path.
var built sync.Map

// BuildOnce is Build for a binary that all mutations share, in their common directory.
func BuildOnce(ctx context.Context, binary, pkg string, args ...string) error {
	build, _ := built.LoadOrStore(binary, sync.OnceValue(func() error { return Build(ctx, binary, pkg, args...) }))
	return build.(func() error)()
}

// Failed reports whether a program exited with a failure status, as opposed to failing to run.
func Failed(ctx context.Context, end error) (failed bool, err error) {
	if _, ok := errors.AsType[*exec.ExitError](end); ok && ctx.Err() == nil {
		return true, nil
	}
	return false, end
}
