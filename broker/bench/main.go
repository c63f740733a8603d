// Command bench measures three cpnode brokers and three of Apache Kafka in turn, by the same
// client program, and prints one table.
//
//	go run ./broker/bench --kafka SCRIPT [--only produce,consume] [--rounds 3] [--for 10s]
//
// SCRIPT runs Apache Kafka: `SCRIPT start DIR PORT 3` prints the brokers' addresses and leaves
// their process ids in DIR/*.pid, `SCRIPT stop DIR` ends them. Without it cpnode is measured alone.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/jepsen/command"
)

func main() { command.Main("bench", run) }

// options are what the command line says.
type options struct {
	kafka  string // script that runs Apache Kafka
	binary string // of cpnode; empty: built from this module
	only   []string
	rounds int
	length time.Duration // of one measurement
}

func (o *options) wants(work string) bool {
	if len(o.only) == 0 {
		return !strings.HasPrefix(work, long)
	}
	return slices.Contains(o.only, work)
}

func run(ctx context.Context, args []string, out io.Writer) error {
	o, err := parse(args)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "kafka-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	peers, err := start(ctx, o, dir)
	defer func() {
		for _, p := range peers {
			p.stop()
		}
	}()
	if err != nil {
		return err
	}
	t := &table{}
	var failed error
	for _, w := range works {
		if !o.wants(w.name) {
			continue
		}
		for round := range o.rounds {
			for _, p := range inTurn(peers, round) {
				if err := errors.Join(w.measure(ctx, p, o.length, t.of(w, p)), p.dropTopics(ctx)); err != nil {
					// The rest is measured all the same: it took long to come here.
					failed = errors.Join(failed, fmt.Errorf("%s of %s, round %d: %w", w.name, p.name, round+1, err))
				}
				if ctx.Err() != nil {
					return errors.Join(failed, t.print(out))
				}
			}
		}
		fmt.Fprintln(os.Stderr, "measured:", w.name)
	}
	return errors.Join(failed, t.print(out))
}

// inTurn is the peers, each second time the other way round: who comes later finds a warmer
// machine and a fuller disk.
func inTurn(peers []*peer, round int) []*peer {
	if round%2 == 1 {
		peers = slices.Clone(peers)
		slices.Reverse(peers)
	}
	return peers
}

func parse(args []string) (o options, err error) {
	var names []string
	for _, w := range works {
		names = append(names, w.name)
	}
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.StringVar(&o.kafka, "kafka", "", "script that starts and stops Apache Kafka")
	flags.StringVar(&o.binary, "cpnode", "", "binary to run; built from this module when not given")
	only := flags.String("only", "", "what to measure, with commas, of "+strings.Join(names, ",")+"; empty: all that is not long")
	flags.IntVar(&o.rounds, "rounds", 3, "how often each is measured; the table has the median")
	flags.DurationVar(&o.length, "for", 10*time.Second, "how long one measurement takes")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if flags.NArg() > 0 || o.rounds < 1 || o.length < time.Second {
		return o, errors.New("there are only flags; rounds must be at least 1, for at least 1s")
	}
	if *only != "" {
		o.only = strings.Split(*only, ",")
	}
	for _, name := range o.only {
		if !slices.Contains(names, name) {
			return o, fmt.Errorf("only: nothing is called %q; there are %s", name, strings.Join(names, ", "))
		}
	}
	return o, nil
}
