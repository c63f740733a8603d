// Command browser tests the web UI with three cpnode processes, running Kafka clients and headless Chromium. A story is a script that
// inspects the UI and requests changes to its own cluster, which this program carries out. `make page` runs it.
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
	"regexp"
	"strings"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/test/framework/command"
	"github.com/cpnode/cpnode/test/framework/must"
)

// scene is the cluster of one story.
type scene interface {
	// act carries out a cue of the story, and returns the value that the story receives as JSON.
	act(ctx context.Context, cue, argument string) any
	close()
}

// stories are the scripts in this directory, each with the cluster that it needs.
var stories = []struct {
	script   string
	newScene func(binary, dir string) scene
}{
	{"story.js", func(binary, dir string) scene { return newStage(binary, dir) }},
	{"plans.js", func(binary, dir string) scene { return newStage(binary, dir) }},
	{"search.js", newSearchScene},
	{"figures.js", func(binary, dir string) scene { return newFiguresStage(binary, dir) }},
}

func main() { command.Main("browser", run) }

func run(ctx context.Context, args []string, _ io.Writer) (err error) {
	defer must.Catch(&err)
	flags := flag.NewFlagSet("browser", flag.ExitOnError)
	binary := flags.String("binary", "bin/cpnode", "the cpnode to run")
	pictures := flags.String("pictures", "bin/page", "where the pictures go")
	must.Do(flags.Parse(args))
	selected := must.Get(regexp.Compile(os.Getenv("STORIES")))
	told := 0
	for _, story := range stories {
		if !selected.MatchString(story.script) {
			continue
		}
		dir := must.Get(os.MkdirTemp("", "cpnode-page-"))
		if err := must.Try(func() { tell(ctx, story.script, story.newScene(*binary, dir), *pictures) }); err != nil {
			return fmt.Errorf("%s: %w; the logs of the nodes are in %s", story.script, err, dir)
		}
		must.Do(os.RemoveAll(dir))
		told++
	}
	must.Hold(told > 0, "STORIES=%s matches no script", selected)
	return nil
}

// tell runs a script, which writes its commands to standard output, and then stops the cluster.
func tell(ctx context.Context, script string, s scene, pictures string) {
	defer s.close()
	ctx, stop := context.WithCancel(ctx)
	defer stop() // the clients run until it ends
	root := must.Get(cluster.ModuleRoot(ctx))
	chromium, err := exec.LookPath("chromium")
	must.Hold(err == nil, "install Chromium: %w", err)
	story := exec.CommandContext(ctx, "node", filepath.Join(root, "test", "e2e", "browser", script), chromium, pictures)
	story.Stderr = os.Stderr
	cues, answers := must.Get(story.StdoutPipe()), must.Get(story.StdinPipe())
	must.Do(story.Start())
	must.Do(errors.Join(must.Try(func() { follow(ctx, s, cues, answers) }), answers.Close(), story.Wait()))
}

// follow responds to each command with a line of JSON.
func follow(ctx context.Context, s scene, cues io.Reader, answers io.Writer) {
	lines := bufio.NewScanner(cues)
	for lines.Scan() {
		cue, argument, _ := strings.Cut(lines.Text(), " ")
		must.In(cue, func() { must.Do(json.NewEncoder(answers).Encode(s.act(ctx, cue, argument))) })
	}
	must.Do(lines.Err())
}
