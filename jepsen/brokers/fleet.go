package brokers

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/jepsen/network"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

const mostBrokers = 8

// fleet is the brokers without disks of a run. Each has a slot with fixed addresses, and proxies to the nodes.
type fleet struct {
	run        *running
	links      *network.Links
	slots      []*localcluster.Node
	up         []*localcluster.Node
	cycles     int // from 1 to 8 to 2 brokers
	started    int
	startedOld int
	stopped    map[bool]int // by whether they were killed
	isUpgraded bool         // no more brokers of the earlier release start
}

// equipFleet gives the nodes and the brokers one configuration file, made of flags and their values.
func (r *running) equipFleet(flags []string) {
	var file strings.Builder
	for pair := range slices.Chunk(slices.Concat(r.StoreFlags, flags), 2) {
		fmt.Fprintf(&file, "%s: %s\n", strings.TrimPrefix(pair[0], "--"), pair[1])
	}
	must.Do(os.WriteFile(r.Path("cpnode.yaml"), []byte(file.String()), 0o600))
	config := []string{"--config", r.Path("cpnode.yaml")}
	r.Use(r.NewCluster("."))
	r.Cluster.Flags = slices.Concat(cluster.Judged, config) // the store too is to come from the file
	f := &fleet{run: r, links: network.New(), stopped: map[bool]int{}}
	r.fleet = f
	r.mixNodes()
	for i := range mostBrokers {
		b := must.Get(r.Cluster.AddBroker(fmt.Sprint("broker-", i),
			append(slices.Clip(config), "--broker.rack", zoneOf(i), "--name", "")...))
		for j, n := range r.Nodes { // in turns, so that each node is some broker's first
			b.Endpoints[(i+j)%len(b.Endpoints)] = "http://" + must.Get(f.links.Between(b.ID, n.ID, n.HTTPAddr))
		}
		f.slots = append(f.slots, b)
	}
}

func zoneOf(slot int) string { return kafka.Zones[slot%len(kafka.Zones)] }

// start runs the broker of a slot: under its default name, as on a machine, or under a new one, as in a new pod.
func (f *fleet) start(b *localcluster.Node) {
	if slices.Contains(f.up, b) {
		return
	}
	name := &b.Flags[len(b.Flags)-1]
	*name = ""
	if f.run.Random.IntN(2) == 0 {
		*name = fmt.Sprint("pod-", f.started)
	}
	f.chooseRelease(b)
	must.Do(b.Start())
	f.up = append(f.up, b)
	f.started++
}

// growTo starts brokers all at once, and does not wait for them.
func (f *fleet) growTo(brokers int) {
	for _, slot := range f.run.Random.Perm(len(f.slots)) {
		if len(f.up) < brokers {
			f.start(f.slots[slot])
		}
	}
}

// shrinkTo ends any brokers.
func (f *fleet) shrinkTo(ctx context.Context, brokers int) {
	for len(f.up) > brokers {
		f.end(ctx, f.any())
	}
}

// keepOnly has exactly these brokers run.
func (f *fleet) keepOnly(ctx context.Context, kept []*localcluster.Node) {
	for _, b := range kept {
		f.start(b)
	}
	f.awaitReady(ctx)
	for _, b := range slices.Clone(f.up) {
		if !slices.Contains(kept, b) {
			f.end(ctx, b)
		}
	}
}

// end uses SIGTERM and SIGKILL in turns.
func (f *fleet) end(ctx context.Context, b *localcluster.Node) {
	kill := f.stopped[true] < f.stopped[false]
	f.up = slices.DeleteFunc(f.up, func(other *localcluster.Node) bool { return other == b })
	f.stopped[kill]++
	if kill {
		must.Get(b.NotReady(ctx)) // it must not have ended by itself
		f.note("broker killed", b, b.Kill)
	} else {
		f.note("broker stopped", b, func() { must.Do(b.Stop()) })
	}
	must.Sleep(ctx, f.run.between(0, time.Second))
}

func (f *fleet) any() *localcluster.Node { return f.up[f.run.Random.IntN(len(f.up))] }

// note writes down what is done to a broker.
func (f *fleet) note(kind string, b *localcluster.Node, do func()) {
	fault := nemesis.Fault{Kind: kind, Nodes: []string{b.ID}, Begin: f.run.recorder.Now()}
	do()
	fault.End = f.run.recorder.Now()
	fault.Ready = fault.End
	must.Do(nemesis.Append(f.run.Path(checker.FaultsFile), fault))
}

func (f *fleet) awaitReady(ctx context.Context) {
	for _, b := range f.up {
		must.Do(b.AwaitReady(ctx))
	}
}

// cutOff holds up what a broker sends to the nodes, what it is sent, or both, until it has noticed and something else
// is done. Its clients still reach it.
func (f *fleet) cutOff(ctx context.Context, meanwhile func()) {
	b, way := f.any(), f.run.Random.IntN(3)
	f.note("broker cut off", b, func() {
		defer f.links.Heal()
		for _, n := range f.run.Nodes {
			if way != 0 {
				f.links.Cut(b.ID, n.ID)
			}
			if way != 1 {
				f.links.Cut(n.ID, b.ID)
			}
		}
		must.Await(ctx, b.ID+" to notice that it is cut off", func() bool { return must.Get(b.NotReady(ctx)) != "" })
		meanwhile()
	})
}

// rows counts the brokers that the state has, in service or not.
func (f *fleet) rows(ctx context.Context) (rows int) {
	for _, n := range f.run.Nodes {
		rows = max(rows, int(must.Get(n.Metrics(ctx))["cpnode_brokers"]))
	}
	return rows
}

// checkRows is a violation unless the rows of the brokers that are gone go too.
func (f *fleet) checkRows(ctx context.Context) {
	rows := 0
	err := localcluster.Within(ctx, patience, "the rows of brokers to go", func() (bool, error) {
		rows = f.rows(ctx)
		return rows == len(f.up), nil
	})
	fmt.Fprintf(f.run.Out, "brokers: %d started (%d of an earlier release), %d stopped, %d killed; %d run, and the state has %d\n",
		f.started, f.startedOld, f.stopped[false], f.stopped[true], len(f.up), rows)
	if err != nil {
		f.run.clients.Failed("brokers", fmt.Sprintf("%d run, and the state has %d: %v", len(f.up), rows, err))
	}
}
