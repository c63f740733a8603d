// Command bench measures three cpnode brokers on a bucket that is as slow as S3, and prints a
// Markdown table of figures, targets and requests.
//
//	go run ./bench [--kafka SCRIPT] [--only NAME,...] [--quick] [--profile DIR]
//
// Each work gets a new cluster and a new bucket; works.go lists them. A missed target is a
// result. A lost or misplaced record is an error, and the exit status is 1.
//
// SCRIPT runs Apache Kafka. `SCRIPT start DIR PORT 3` takes six ports from PORT on, prints the
// brokers' addresses and leaves their process ids in DIR/*.pid. `SCRIPT stop DIR` ends them.
// `SCRIPT tool CLASS ARGS...` runs one of Kafka's programs.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/localcluster"
	"github.com/cpnode/cpnode/test/command"
)

func main() {
	debug.SetGCPercent(400) // the clients share the machine with the brokers
	command.Main("bench", benchmark)
}

// options are what the command line says.
type options struct {
	kafka    string // script that runs Apache Kafka
	binary   string // of cpnode
	works    []work
	quick    bool
	duration time.Duration // of a measured phase; 0: the work's own
	profiles string        // directory
	objects  string        // directory
	keep     bool
	flags    []string // of cpnode serve
}

func benchmark(ctx context.Context, args []string, out io.Writer) error {
	o, err := parse(args)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "cpnode-bench-")
	if err != nil {
		return err
	}
	if o.keep {
		defer fmt.Fprintln(os.Stderr, "logs are in", dir)
	} else {
		defer os.RemoveAll(dir)
	}
	binary := filepath.Join(dir, "cpnode")
	if err := localcluster.Provide(ctx, o.binary, binary); err != nil {
		return fmt.Errorf("providing cpnode: %w", err)
	}
	defer os.RemoveAll(binary)
	o.binary = binary
	results := &table{quick: o.quick}
	for _, w := range o.works {
		if ctx.Err() != nil {
			break
		}
		r := &run{options: o, work: w, dir: filepath.Join(dir, w.name), table: results}
		if failed := r.execute(ctx); failed != nil { // the other works are measured all the same
			reason, _, _ := strings.Cut(failed.Error(), "\n")
			r.report("failed", strings.ReplaceAll(reason, "|", "/"), target{missed: true})
			err = errors.Join(err, fmt.Errorf("%s: %w", w.name, failed))
		}
	}
	return errors.Join(err, results.print(out), ctx.Err())
}

func parse(args []string) (o options, err error) {
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.StringVar(&o.kafka, "kafka", "", "`script` that runs Apache Kafka and its tools")
	flags.StringVar(&o.binary, "cpnode", "", "`binary` to run; built from this module when not given")
	only := flags.String("only", "", "`works` to run, with commas\ndefault: "+workNames(false)+"\nothers: "+workNames(true))
	flags.BoolVar(&o.quick, "quick", false, "small sizes: a smoke run, whose figures mean little")
	flags.DurationVar(&o.duration, "for", 0, "length of each timed phase, instead of the work's own")
	flags.StringVar(&o.profiles, "profile", "", "`directory` for CPU and heap profiles of each broker in each measured phase")
	flags.StringVar(&o.objects, "objects", objectsDirectory(), "`directory` for the bucket's objects, up to 12 GB")
	flags.BoolVar(&o.keep, "keep", false, "keep the brokers' logs")
	serve := flags.String("serve", "", "further `flags` of cpnode serve, with spaces")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	switch {
	case flags.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q: select works with --only", flags.Arg(0))
	case o.duration != 0 && o.duration < time.Second:
		return o, errors.New("--for must be at least 1s")
	}
	o.flags = strings.Fields(*serve)
	o.works, err = selectWorks(*only)
	return o, err
}

func selectWorks(only string) (selected []work, _ error) {
	if only == "" {
		return slices.DeleteFunc(slices.Clone(works), func(w work) bool { return w.extra }), nil
	}
	for name := range strings.SplitSeq(only, ",") {
		i := slices.IndexFunc(works, func(w work) bool { return w.name == name })
		if i < 0 {
			return nil, fmt.Errorf("--only: unknown work %q; choose from %s, %s", name, workNames(false), workNames(true))
		}
		if slices.ContainsFunc(selected, func(w work) bool { return w.name == name }) {
			return nil, fmt.Errorf("--only: %q is named twice", name)
		}
		selected = append(selected, works[i])
	}
	return selected, nil
}

func workNames(extra bool) string {
	var names []string
	for _, w := range works {
		if w.extra == extra {
			names = append(names, w.name)
		}
	}
	return strings.Join(names, ", ")
}
