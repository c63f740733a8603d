// Command switching tests the switch of a topic from classic to diskless storage under faults, on three brokers that
// embed the control plane: see README.md. They are not cpnode processes, so it is no workload of the fault runner.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/command"
	"github.com/cpnode/cpnode/test/framework/must"
)

// main starts and observes three brokers, unless its first argument makes it one of them.
func main() {
	store.ChildMain()
	brokerMain()
	command.Main("switching", run)
}

// brokerMain runs a broker and exits, if this process was started as one.
func brokerMain() {
	if len(os.Args) == 4 && os.Args[1] == serveVerb {
		command.End("broker", serveUntilTold(os.Args[2], os.Args[3]))
		os.Exit(0)
	}
}

// serveUntilTold runs a broker until it is signalled, or its parent exits.
func serveUntilTold(dir, broker string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // it ends with the parent
		os.Exit(1)
	}()
	id, err := strconv.ParseInt(broker, 10, 32)
	if err != nil {
		return err
	}
	return serve(ctx, dir, int32(id), os.Stderr)
}

// options select the scenarios of a run.
type options struct {
	once           bool
	kill           []string // points
	wiped, rebuilt bool
	seeds, seed    uint64
	restartAfter   time.Duration
	session        time.Duration
	noRemoteBytes  bool
	dir            string
	timeout        time.Duration
}

func parse(args []string, output io.Writer) (o options, err error) {
	defer must.Catch(&err)
	flags := flag.NewFlagSet("switching", flag.ContinueOnError)
	flags.SetOutput(output)
	flags.BoolVar(&o.once, "once", false, "switch one topic, and overwrite every local copy of its prefix")
	kill := flags.String("kill", "", "kill the leader at these points, one topic each: all, or some of "+strings.Join(killPoints, ","))
	flags.BoolVar(&o.wiped, "wiped", false, "wipe one follower, then all, before the seal, and kill the leader")
	flags.BoolVar(&o.rebuilt, "rebuilt", false, "wipe one follower before the seal, and kill leaders until it leads")
	flags.Uint64Var(&o.seeds, "seeds", 1, "repeat with this many seeds, on a new cluster each")
	flags.Uint64Var(&o.seed, "seed", 1, "the first of them")
	flags.DurationVar(&o.restartAfter, "restart-after", 5*time.Second, "how long a killed broker stays down")
	flags.DurationVar(&o.session, "session", 3*time.Second, "the silence after which a broker is fenced")
	remote := flags.String("remote", "directory", "\"none\": remote storage keeps no bytes, and the run must fail")
	flags.StringVar(&o.dir, "dir", "", "keep the clusters in this new directory (default: a temporary one)")
	flags.DurationVar(&o.timeout, "timeout", 5*time.Minute, "of one seed")
	must.Do(flags.Parse(args))
	o.noRemoteBytes = *remote == "none"
	switch *kill {
	case "":
	case "all":
		o.kill = killPoints
	default:
		o.kill = strings.Split(*kill, ",")
	}
	for _, point := range o.kill {
		must.Hold(slices.Contains(killPoints, point), "--kill: there is no point %q", point)
	}
	must.Hold(flags.NArg() == 0, "there are no arguments, only flags")
	must.Hold(o.once || o.wiped || o.rebuilt || len(o.kill) > 0, "give --once, --kill, --wiped or --rebuilt")
	must.Hold(*remote == "none" || *remote == "directory", "--remote: %q must be directory or none", *remote)
	return o, nil
}

func run(ctx context.Context, args []string, output io.Writer) (err error) {
	defer must.Catch(&err)
	o := must.Get(parse(args, output))
	dir := o.dir
	if dir == "" {
		dir = must.Get(os.MkdirTemp("", "cpnode-broker-"))
		defer os.RemoveAll(dir)
	}
	for seed := o.seed; seed < o.seed+o.seeds; seed++ {
		must.In(fmt.Sprint("seed ", seed), func() { runSeed(ctx, fmt.Sprintf("%s/seed-%d", dir, seed), seed, o, output) })
	}
	return nil
}

// runSeed runs the selected scenarios on a new cluster.
func runSeed(ctx context.Context, dir string, seed uint64, o options, output io.Writer) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	l := newLayout(3, o.session)
	l.NoRemoteBytes = o.noRemoteBytes
	c := newCluster(dir, l, output)
	defer c.close()
	for _, a := range l.Brokers {
		c.start(a.ID)
	}
	c.say("seed %d: three brokers started", seed)
	if o.noRemoteBytes {
		c.say("remote storage keeps no bytes: the run must fail where it reads them")
	}
	c.stories(ctx, o, rand.New(rand.NewPCG(seed, 0)))
	c.say("all is well")
}

func (c *cluster) stories(ctx context.Context, o options, random *rand.Rand) {
	if o.once {
		c.once(ctx)
		c.writtenForEver(ctx)
	}
	for _, point := range o.kill {
		c.killAt(ctx, point, random, o.restartAfter)
	}
	if o.wiped {
		c.oneWiped(ctx)
		c.allWiped(ctx)
	}
	if o.rebuilt {
		c.rebuilt(ctx)
	}
}
