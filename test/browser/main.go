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
	"path/filepath"
	"strings"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/test/command"
	"github.com/cpnode/cpnode/test/must"
)

func main() { command.Main("browser", run) }

func run(ctx context.Context, args []string, _ io.Writer) (err error) {
	defer must.Catch(&err)
	flags := flag.NewFlagSet("browser", flag.ExitOnError)
	binary := flags.String("binary", "bin/cpnode", "the cpnode to run")
	pictures := flags.String("pictures", "bin/page", "where the pictures go")
	must.Do(flags.Parse(args))
	dir := must.Get(os.MkdirTemp("", "cpnode-page-"))
	if err := must.Try(func() { tell(ctx, newStage(*binary, dir), *pictures) }); err != nil {
		return fmt.Errorf("%w; the logs of the nodes are in %s", err, dir)
	}
	return os.RemoveAll(dir)
}

// tell runs the story, whose standard output is its cues, and closes the stage.
func tell(ctx context.Context, s *stage, pictures string) {
	defer s.close()
	ctx, stop := context.WithCancel(ctx)
	defer stop() // the clients work until then
	root := must.Get(cluster.ModuleRoot(ctx))
	chromium, err := exec.LookPath("chromium")
	must.Hold(err == nil, "install Chromium: %w", err)
	story := exec.CommandContext(ctx, "node", filepath.Join(root, "test", "browser", "story.js"), chromium, pictures)
	story.Stderr = os.Stderr
	cues, answers := must.Get(story.StdoutPipe()), must.Get(story.StdinPipe())
	must.Do(story.Start())
	must.Do(errors.Join(must.Try(func() { follow(ctx, s, cues, answers) }), answers.Close(), story.Wait()))
}

// follow answers each cue with a line of JSON.
func follow(ctx context.Context, s *stage, cues io.Reader, answers io.Writer) {
	lines := bufio.NewScanner(cues)
	for lines.Scan() {
		cue, argument, _ := strings.Cut(lines.Text(), " ")
		must.In(cue, func() { must.Do(json.NewEncoder(answers).Encode(s.act(ctx, cue, argument))) })
	}
	must.Do(lines.Err())
}
