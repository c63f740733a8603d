// Command jepsen runs a cluster of real processes under faults and load, records all
// that its clients saw, and judges it.
//
//	go run ./jepsen --faults all --for 5m DIR
//
// DIR must not exist yet; it is left with the history, the faults, the nodes' logs and
// data, the binary, and the verdict: as text, as JSON and as a page with a plot. It can
// be judged again with `go run ./jepsen/check DIR`. The exit code is 1 when anything is
// wrong, or could not be decided.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/test/command"
	"github.com/cpnode/cpnode/test/must"
)

func main() { command.Main("jepsen", start) }

// options are what the command line says.
type options struct {
	dir        string
	binary     string // of cpnode; empty: built from this module
	kinds      []nemesis.Kind
	count      int           // of faults, unless length is given
	length     time.Duration // faults go on for so long
	operations int
	nodes      int
	seed       uint64
	objects    bool // clients with objects in a store, which the nodes delete
	brokers    bool // brokers that switch topics over
	kafka      bool // nodes serve Kafka's clients, and there are some
	damage     bool // of their stored records, some are damaged
	careless   bool // one of them sends what it should not
}

// operationsPerSecond are recorded when it is not said how many in all.
const operationsPerSecond = 50

func start(ctx context.Context, args []string, out io.Writer) (err error) {
	defer must.Catch(&err)
	_, err = run(ctx, parse(args), out)
	return err
}

func parse(args []string) (o options) {
	flags := flag.NewFlagSet("jepsen", flag.ContinueOnError)
	all, _ := nemesis.Select("all")
	kinds := flags.String("faults", "kill,pause", "kinds of faults, or all: "+strings.Join(nemesis.Names(all), ", "))
	flags.IntVar(&o.count, "count", 200, "how many faults, without --for")
	flags.DurationVar(&o.length, "for", 0, "how long faults go on")
	flags.IntVar(&o.operations, "ops", 0, fmt.Sprintf("operations to record at least; 0: %d a second", operationsPerSecond))
	flags.IntVar(&o.nodes, "nodes", 3, "nodes of the cluster")
	flags.BoolVar(&o.objects, "objects", true, "with clients that have topics and objects of their own, which the nodes delete")
	flags.BoolVar(&o.brokers, "brokers", true, "with brokers that switch topics over")
	flags.BoolVar(&o.kafka, "kafka", true, "with producers, consumer groups and administrators that speak Kafka's protocol")
	flags.BoolVar(&o.damage, "damage", true, "with --kafka: flip bits in stored objects, truncate and lose them, beside merging")
	flags.BoolVar(&o.careless, "careless", true, "with --kafka: a client that sends invalid batches and text, and leaves requests unfinished")
	flags.Uint64Var(&o.seed, "seed", rand.Uint64N(1e9), "what chooses faults and operations; their times differ all the same")
	flags.StringVar(&o.binary, "cpnode", "", "binary to run; built from this module when not given")
	must.Do(flags.Parse(args))
	must.Hold(o.count >= 0 && o.operations >= 0 && o.length >= 0 && o.nodes >= 3 && o.nodes <= 7, "count, for and ops must be at least 0, nodes 3 to 7")
	o.kinds = must.Get(nemesis.Select(*kinds))
	o.dir = must.Get(command.NewDir(flags))
	return o
}

// duration is about how long the faults take.
func (o *options) duration() time.Duration {
	return cmp.Or(o.length, nemesis.Periods(max(1, o.count), o.kinds))
}

// recorded is how many operations are recorded at least.
func (o *options) recorded() int {
	return cmp.Or(o.operations, max(1, int(o.duration().Seconds()*operationsPerSecond)))
}
