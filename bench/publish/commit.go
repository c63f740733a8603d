package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/cpnode/cpnode/bench/internal/page"
)

var errSourceChanged = errors.New("the source has changed during the run")

// onCommit returns a step that fails if the checkout is no longer at the commit. Steps read the scripts of the clients from the checkout,
// so such a result must not be saved under the commit's name.
func (s step) onCommit(commit string, readCommit func(context.Context) (string, error)) step {
	return step{s.name, func(ctx context.Context) ([]page.Cell, error) {
		cells, failed := s.measure(ctx)
		if current, err := readCommit(ctx); err != nil || current != commit {
			return nil, errors.Join(fmt.Errorf("%w, which began at %s", errSourceChanged, commit), err)
		}
		return cells, failed
	}}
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
