// Command publish measures every figure of BENCHMARKS.md on the current commit, and writes the page's tables. `make benchmarks` runs it
// in the root of a checkout.
//
// The results of finished steps are kept in bin/, so that a run which has failed or was interrupted resumes on the same commit.
// --quick tries all steps with small sizes, and prints the page instead of writing it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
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

	saved := checkpoint(filepath.Join("bin", "benchmarks-"+commit+".json"))
	if quick {
		saved += ".quick"
	}
	cells, took, err := saved.runSteps(ctx, s.steps())
	if err != nil {
		return fmt.Errorf("%w\n%s is unchanged; run the command again to repeat only the unfinished steps", err, pagePath)
	}
	cells = append(cells, describeRun("commit", "`"+commit+"`"), describeRun("date", time.Now().UTC().Format(time.DateOnly)),
		describeRun("duration", fmt.Sprintf("%.0f minutes", took.Minutes())))
	// The scripts of the clients are read during the run, so a change since its start would mix two sources.
	if atEnd, err := currentCommit(ctx); err != nil || atEnd != commit {
		return errors.Join(fmt.Errorf("the source has changed during the run, which began at %s", commit), err)
	}
	if err := writePage(cells, quick); err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "finished; to measure this commit again, delete %s\n", saved)
	return nil
}

// currentCommit returns the last commit that has changed more than Markdown files. It fails if any other file has uncommitted changes,
// because the page would then name the wrong source.
func currentCommit(ctx context.Context) (string, error) {
	if _, err := os.Stat(pagePath); err != nil {
		return "", fmt.Errorf("the working directory must be the root of a checkout: %w", err)
	}
	changes, statusErr := exec.CommandContext(ctx, "git", "status", "--porcelain", "--", ":!*.md").Output()
	commit, commitErr := exec.CommandContext(ctx, "git", "log", "-1", "--format=%h", "--", ":!*.md").Output()
	if err := errors.Join(statusErr, commitErr); err != nil {
		return "", fmt.Errorf("git: %w", err)
	}
	if len(changes) > 0 {
		return "", fmt.Errorf("the figures must come from one commit, so commit or stash these changes:\n%s", changes)
	}
	return strings.TrimSpace(string(commit)), nil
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
