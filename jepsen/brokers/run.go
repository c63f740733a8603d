package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/localcluster"
	"github.com/cpnode/cpnode/internal/loopback"
	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/page"
	"github.com/cpnode/cpnode/jepsen/runtimes"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/must"
)

// running is one test: three brokers, their clients, and what is done to them.
type running struct {
	options
	out      io.Writer
	random   *rand.Rand
	cluster  *localcluster.Cluster
	control  *api.Client // of the control plane
	recorder *history.Recorder
	clients  *kafka.Clients
	admin    *kafka.Admin
	runtimes runtimes.Installed
	fleet    *fleet // nil where the nodes are the brokers

	foreigners []*foreign
	topics     []string // that are read at the end
}

// run records a run in its directory, and judges it.
func run(ctx context.Context, o options, out io.Writer) error {
	r := &running{options: o, out: out, random: rand.New(rand.NewPCG(o.seed, 0))}
	fmt.Fprintf(out, "test %s, seed %d, under %s\n", o.test, o.seed, o.dir)
	if err := localcluster.Provide(ctx, o.binary, r.path(checker.BinaryFile), "-tags", cluster.FaultsTag); err != nil {
		return err
	}
	_, err := page.Judge(ctx, o.dir, o.seed, r.record(ctx), out)
	return err
}

func (r *running) path(name string) string { return filepath.Join(r.dir, name) }

// record runs the test, from the first start of the nodes until they have stopped. No process is left.
func (r *running) record(ctx context.Context) (err error) {
	defer must.Catch(&err)
	r.equip()
	defer r.cluster.Close()
	must.Do(r.cluster.Start(ctx))
	if r.fleet != nil {
		defer r.fleet.links.Close()
		r.fleet.growTo(1)
		r.fleet.awaitReady(ctx)
	}
	r.control = must.Get(r.cluster.Client())
	defer r.control.Close()
	r.recorder = must.Get(history.Create(r.path(checker.HistoryFile)))
	defer func() { err = errors.Join(err, r.recorder.Close()) }()
	must.Do(os.WriteFile(r.path(checker.FaultsFile), nil, 0o600))
	r.clients = kafka.New(r.recorder, r.kafkaAddrs(), tests[r.test].options...)
	r.admin = must.Get(r.clients.Admin())
	defer r.admin.Close()
	if r.test != quickTest {
		r.runtimes = runtimes.Provide(ctx, "brokers", r.path("java"), r.out)
	}
	defer func() {
		for _, f := range r.foreigners {
			f.kill()
		}
	}()
	tests[r.test].run(r, ctx)
	r.readAll(ctx)
	r.stop(ctx)
	return nil
}

// stop ends the nodes, whose files must be clean.
func (r *running) stop(ctx context.Context) {
	if r.fleet != nil {
		for _, b := range r.fleet.up {
			must.Do(b.Stop())
		}
	}
	must.Do(r.cluster.Stop())
	for _, n := range r.cluster.Nodes {
		found := must.Get(r.cluster.Check(ctx, n))
		if !found.Clean {
			r.clients.Failed("node "+n.ID, "cpnode check finds damage")
		}
	}
}

// equip makes the nodes. Unless the test has a fleet, each is a broker in a zone of its own. All have the same
// directory for objects.
func (r *running) equip() {
	r.cluster = must.Get(localcluster.New(r.path(checker.BinaryFile), r.dir, "a", "b", "c"))
	r.cluster.Flags = cluster.Judged
	must.Do(cluster.Interpose(r.cluster))
	objects := r.path("records")
	must.Do(os.Mkdir(objects, 0o700))
	flags := append([]string{"--object.store.type", objectstore.TypeDirectory, "--object.store.directory", objects}, tests[r.test].flags...)
	if tests[r.test].fleet {
		r.equipFleet(flags)
		return
	}
	for _, n := range r.cluster.Nodes {
		cluster.AllowDelays(n)
		n.KafkaAddr = must.Get(loopback.FreeAddr())
		n.Flags = slices.Concat(n.Flags, []string{"--broker.rack", n.ID}, flags)
	}
}

// kafkaAddrs are where brokers listen, when they run.
func (r *running) kafkaAddrs() (addrs []string) {
	if r.fleet == nil {
		return r.cluster.KafkaAddrs()
	}
	for _, b := range r.fleet.slots {
		addrs = append(addrs, b.KafkaAddr)
	}
	return addrs
}

func (r *running) bootstrapList() string { return strings.Join(r.kafkaAddrs(), ",") }

// more says whether there is time for another round of faults.
func (r *running) more() bool { return time.Duration(r.recorder.Now()) < r.length }

// createTopic makes a topic that is read by everybody at the end.
func (r *running) createTopic(ctx context.Context, topic history.Topic) {
	r.topics = append(r.topics, topic.Name)
	must.Do(r.admin.EnsureTopic(ctx, topic))
}

// readAll reads what every broker has.
func (r *running) readAll(ctx context.Context) {
	must.Get(r.cluster.Settle(ctx))
	brokers := r.cluster.Nodes
	if r.fleet != nil {
		brokers = r.fleet.up
	}
	for _, n := range brokers {
		for _, topic := range r.topics {
			must.Do(r.clients.ReadAll(ctx, n.ID, n.KafkaAddr, topic))
		}
	}
}
