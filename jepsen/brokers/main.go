// Command brokers tests the Kafka port of three real processes under faults, with clients that
// others wrote.
//
//	go run ./jepsen/brokers --test leaders|coordinator|objects|small|scaling|scaling-quick [--for 10m] [--seed N] [--old BINARY] DIR
//
// leaders: producers of Java, librdkafka and franz-go write while the puts of one broker take 2 s, it
// is fenced and comes back, and the raft leader is killed; then again when nobody remembers them.
// coordinator: the broker that coordinates a group is cut off from the others, and later killed.
// objects: consumers change brokers while one is 5 s behind, and objects vanish under them.
// small: records go inline and by the bucket while commits come late, topics are cut and deleted during a
// gathering, and leaders are killed between its put and its entry.
// scaling: the nodes have no Kafka port, and brokers without disks go from 1 to 8 to 2 by SIGTERM and SIGKILL, and are
// cut off from the nodes, which have faults too. scaling-quick is one round of it with fewer clients.
// With --old, two of the nodes run that earlier release for half of the time, and half of the brokers that start do.
//
// DIR must not exist yet. It is left with history, faults, logs and data, and can be judged again by
// go run ./jepsen/check DIR. The exit code is 1 when anything is wrong.
package main

import (
	"context"
	"flag"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/test/command"
	"github.com/cpnode/cpnode/test/must"
)

func main() { command.Main("brokers", start) }

// test works until r.more says that the time is over, and ends its clients.
type test struct {
	run     func(*running, context.Context)
	flags   []string  // of the nodes
	options []kgo.Opt // of franz-go, beyond its defaults
	fleet   bool      // the brokers are not the nodes
}

// byTheBucket is for tests of slow puts and vanishing objects, which small records would not meet.
var byTheBucket = []string{"--produce.inline.max.bytes", "0"}

// eager clients find a broker that has come or gone within a round.
var eager = []kgo.Opt{kgo.MetadataMinAge(100 * time.Millisecond), kgo.MetadataMaxAge(500 * time.Millisecond)}

const quickTest = "scaling-quick"

var tests = map[string]test{
	"leaders":     {run: (*running).leaders, flags: byTheBucket, options: eager},
	"coordinator": {run: (*running).coordinator},
	"objects":     {run: (*running).objects, flags: slices.Concat(vanishing, byTheBucket)},
	"small":       {run: (*running).small, flags: slices.Concat(vanishing, kafka.BothWays)},
	"scaling":     {run: (*running).scaling, flags: scalingFlags, options: eager, fleet: true},
	quickTest:     {run: (*running).scalingQuick, flags: scalingFlags, options: eager, fleet: true},
}

// options are what the command line says.
type options struct {
	dir    string
	test   string
	length time.Duration
	seed   uint64
	binary string // of cpnode; empty: built from this module
	old    string // binary of an earlier release; empty: one version runs
}

func parse(args []string) (o options) {
	names := strings.Join(slices.Sorted(maps.Keys(tests)), ", ")
	flags := flag.NewFlagSet("brokers", flag.ContinueOnError)
	flags.StringVar(&o.test, "test", "", "what to test: "+names)
	flags.DurationVar(&o.length, "for", 10*time.Minute, "how long faults go on; each test takes at least one round of them")
	flags.Uint64Var(&o.seed, "seed", rand.Uint64N(1e9), "what chooses nodes and times")
	flags.StringVar(&o.binary, "cpnode", "", "binary to run, of a build with the tag faults; built from this module when not given")
	flags.StringVar(&o.old, "old", "", "binary of an earlier release, which some nodes and brokers of a scaling test run")
	must.Do(flags.Parse(args))
	must.Hold(tests[o.test].run != nil, "test must be one of %s", names)
	must.Hold(o.old == "" || tests[o.test].fleet, "old needs the test scaling or %s", quickTest)
	o.dir = must.Get(command.NewDir(flags))
	return o
}

func start(ctx context.Context, args []string, out io.Writer) (err error) {
	defer must.Catch(&err)
	return run(ctx, parse(args), out)
}
