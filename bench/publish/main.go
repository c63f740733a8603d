// Command publish measures every figure of BENCHMARKS.md on the current commit, and writes the page's tables. `make benchmarks` runs it
// in the root of a checkout.
//
// The results of finished steps are kept in bin/, so that a run which has failed or was interrupted resumes with the same commit
// and Go version. --quick tries all steps with small sizes, and prints the page instead of writing it.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/cpnode/cpnode/bench/internal/page"
	"github.com/cpnode/cpnode/server/localcluster"
)

const pagePath = "BENCHMARKS.md"

func main() {
	quick := flag.Bool("quick", false, "try all steps with small sizes, and print the page instead of writing it")
	flag.Parse()
	if err := run(*quick); err != nil {
		fmt.Fprintln(os.Stderr, "publish:", err)
		os.Exit(1)
	}
}

func run(quick bool) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if flag.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q: run single workloads with `go run ./bench --only NAME`", flag.Arg(0))
	}
	commit, err := currentCommit(ctx)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "cpnode-publish-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	s := setup{dir: dir, binary: filepath.Join(dir, "cpnode"), quick: quick}
	if err := localcluster.Provide(ctx, "", s.binary); err != nil {
		return fmt.Errorf("building cpnode: %w", err)
	}

	saved := checkpoint(filepath.Join("bin", "benchmarks-"+commit+"-"+runtime.Version()+".json"))
	if quick {
		saved += ".quick"
	}
	steps := s.steps()
	for i := range steps {
		steps[i] = steps[i].onCommit(commit, currentCommit)
	}
	all, err := saved.runSteps(ctx, steps)
	if err != nil {
		return fmt.Errorf("%w\n%s is unchanged; run the command again to repeat only the unfinished steps", err, pagePath)
	}
	all.Cells = append(all.Cells, describeRun("commit", "`"+commit+"`"), describeRun("date", all.Ended.UTC().Format(time.DateOnly)),
		describeRun("duration", fmt.Sprintf("%.0f minutes", all.Took.Minutes())))
	if err := writePage(all.Cells, quick); err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "finished; to measure this commit again, delete %s\n", saved)
	return nil
}

func writePage(cells []page.Cell, quick bool) error {
	document, err := os.ReadFile(pagePath)
	if err != nil {
		return err
	}
	filled, err := page.Fill(string(document), cells)
	if err != nil {
		return fmt.Errorf("%s: %w", pagePath, err)
	}
	if quick {
		_, err = fmt.Print(filled)
		return err
	}
	return os.WriteFile(pagePath, []byte(filled), 0o644)
}
