// Command browser tests the page as an operator meets it: three processes, Kafka clients at work,
// and headless Chromium. story.js looks at the page, and calls for what is to happen to the cluster;
// this program makes it happen. `make page` runs it.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/cpnode/cpnode/jepsen/cluster"
)

func main() {
	binary := flag.String("binary", "bin/cpnode", "the cpnode to run")
	pictures := flag.String("pictures", "bin/page", "where the pictures go")
	flag.Parse()
	if err := run(*binary, *pictures); err != nil {
		fmt.Fprintln(os.Stderr, "browser:", err)
		os.Exit(1)
	}
}

func run(binary, pictures string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "cpnode-page-")
	if err != nil {
		return err
	}
	s, err := newStage(binary, dir)
	if err == nil {
		err = tell(ctx, s, pictures)
		stop()
		s.close()
	}
	if err != nil {
		return fmt.Errorf("%w; the logs of the nodes are in %s", err, dir)
	}
	return os.RemoveAll(dir)
}

// tell runs the story, whose standard output is its cues.
func tell(ctx context.Context, s *stage, pictures string) error {
	root, err := cluster.ModuleRoot(ctx)
	if err != nil {
		return err
	}
	chromium, err := exec.LookPath("chromium")
	if err != nil {
		return fmt.Errorf("install Chromium: %w", err)
	}
	story := exec.CommandContext(ctx, "node", filepath.Join(root, "jepsen", "browser", "story.js"), chromium, pictures)
	story.Stderr = os.Stderr
	cues, outErr := story.StdoutPipe()
	answers, inErr := story.StdinPipe()
	if err := errors.Join(outErr, inErr); err != nil {
		return err
	}
	if err := story.Start(); err != nil {
		return err
	}
	return errors.Join(follow(ctx, s, cues, answers), answers.Close(), story.Wait())
}

// follow answers each cue with a line of JSON.
func follow(ctx context.Context, s *stage, cues io.Reader, answers io.Writer) error {
	lines := bufio.NewScanner(cues)
	for lines.Scan() {
		cue, argument, _ := strings.Cut(lines.Text(), " ")
		answer, err := s.act(ctx, cue, argument)
		if err != nil {
			return fmt.Errorf("%s: %w", cue, err)
		}
		if err := json.NewEncoder(answers).Encode(answer); err != nil {
			return err
		}
	}
	return lines.Err()
}
