// Package mutation breaks our own code in one place after the other, and demands that it is
// noticed. Nothing in the tree is changed: the wrong file is laid over it (go build -overlay).
package mutation

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/test/overlay"
)

// Row is one wrong piece of code, and what must notice it. It is an alias so that tables elsewhere
// need not name the fields in each row.
type Row = struct {
	Name string
	File string // below the module's root
	Old  string // occurs in it exactly once
	New  string
	By   Catcher
}

// Catcher notices that code is wrong.
type Catcher interface {
	// Catch tries code that is built with the map of an overlay. What it makes lies in dir, which
	// is the mutation's own, in a directory for all of them. An error says that it could not tell.
	Catch(ctx context.Context, dir, overlay string) (caught bool, said string, err error)
}

// Main is a command that tries the rows of a table, so many at a time where the command line says
// nothing else. It exits with 1 unless all are caught.
func Main(table []Row, jobs int) {
	only := flag.String("only", "", "try those whose name contains this")
	share := flag.String("share", "0/1", "try only every so many of them: 1/3 is the second and each third after it")
	flag.IntVar(&jobs, "j", jobs, "how many at a time")
	flag.Parse()
	chosen, err := choose(table, *only, *share)
	if err == nil {
		err = Try(context.Background(), chosen, jobs)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// choose is the rows of a share whose name contains only.
func choose(table []Row, only, share string) (chosen []Row, err error) {
	var at, of int
	if _, err := fmt.Sscanf(share, "%d/%d", &at, &of); err != nil || at < 0 || at >= of {
		return nil, fmt.Errorf("share: %q is not K/N with K below N", share)
	}
	for i, r := range table {
		if i%of == at && strings.Contains(r.Name, only) {
			chosen = append(chosen, r)
		}
	}
	return chosen, nil
}

// ErrMissed: some mutations were not noticed.
var ErrMissed = errors.New("mutations were missed")

// Try tries rows, several at a time, and says of each whether it was caught.
func Try(ctx context.Context, rows []Row, jobs int) error {
	dir, err := os.MkdirTemp("", "mutations-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	caught := make([]bool, len(rows))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(jobs)
	for i, r := range rows {
		g.Go(func() (err error) {
			caught[i], err = try(ctx, r, filepath.Join(dir, fmt.Sprint(i)))
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	missed := 0
	for _, ok := range caught {
		if !ok {
			missed++
		}
	}
	fmt.Printf("%d of %d mutations caught\n", len(rows)-missed, len(rows))
	if missed > 0 {
		return fmt.Errorf("%d %w", missed, ErrMissed)
	}
	return nil
}

func try(ctx context.Context, r Row, dir string) (caught bool, err error) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return false, err
	}
	defer os.RemoveAll(dir)
	began := time.Now()
	path, err := overlay.Write(dir, "", Change(r))
	if err != nil {
		return false, fmt.Errorf("%s: %w", r.Name, err)
	}
	caught, said, err := r.By.Catch(ctx, dir, path)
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

// Change is what makes the code of a row wrong.
func Change(r Row) overlay.Change { return overlay.Change{File: r.File, Old: r.Old, New: r.New} }

// Check finds rows that say nothing: whose old code is not there, or whose name is another's.
func Check(table []Row) error {
	var wrong []error
	names := map[string]bool{}
	for _, r := range table {
		if _, err := Change(r).Apply(); err != nil {
			wrong = append(wrong, fmt.Errorf("%s: %w", r.Name, err))
		}
		if names[r.Name] {
			wrong = append(wrong, fmt.Errorf("%s: two have this name", r.Name))
		}
		names[r.Name] = true
	}
	return errors.Join(wrong...)
}

// Build has the go command make a binary of a package. Code that does not build says nothing about
// a mutation.
func Build(ctx context.Context, binary, pkg string, args ...string) error {
	if out, err := exec.CommandContext(ctx, "go", append(args, "-o", binary, pkg)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s does not build: %w\n%s", pkg, err, out)
	}
	return nil
}

// built holds what BuildOnce has begun, by the path of the binary.
var built sync.Map

// BuildOnce is Build of what all mutations have in common: its path lies in their directory.
func BuildOnce(ctx context.Context, binary, pkg string, args ...string) error {
	build, _ := built.LoadOrStore(binary, sync.OnceValue(func() error { return Build(ctx, binary, pkg, args...) }))
	return build.(func() error)()
}

// Failed says whether a program ended with an error of its own, by what exec says of its end.
func Failed(ctx context.Context, end error) (failed bool, err error) {
	if _, ok := errors.AsType[*exec.ExitError](end); ok && ctx.Err() == nil {
		return true, nil
	}
	return false, end
}
