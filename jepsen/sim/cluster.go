package sim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/sim/simbucket"
	"github.com/cpnode/cpnode/jepsen/sim/simnet"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/fakeglue"
	"github.com/cpnode/cpnode/test/framework/must"
)

// cluster is the machines of one run.
type cluster struct {
	scenario *Scenario
	dir      string
	network  *simnet.Network
	bucket   *simbucket.Bucket // of a cluster with brokers
	copied   *simbucket.Bucket // is the target of its mirror
	objects  *objects          // of one without
	glue     *fakeglue.Glue
	nodes    []*machine
	began    time.Time
	verbose  bool
	living   sync.WaitGroup
	busy     context.Context    // of the workers
	rest     context.CancelFunc // ends it

	mu       sync.Mutex
	machines []*machine // the nodes, and then the brokers without disks
	random   *rand.Rand // of the workers
	result   *Result
	// lost is the id of the cluster that has lost all disks. No process starts while isRebuilding.
	lost         string
	isRebuilding bool
	// repair is how the nodes that start from now on find and repair corrupt objects.
	repair repairMode
}

func newCluster(s *Scenario, dir string, verbose bool) *cluster {
	c := &cluster{
		scenario: s, dir: dir, network: simnet.New(s.Seed), bucket: simbucket.New("records", s.Seed), objects: newObjects(),
		began: time.Now(), verbose: verbose, random: rand.New(rand.NewPCG(s.Seed, 2)), result: NewResult(),
	}
	c.copied = simbucket.New("copy", s.Seed+1)
	c.glue = fakeglue.New()
	c.glue.OnChange = c.checkGlueUpdate
	c.busy, c.rest = context.WithCancel(context.Background())
	for range s.Nodes + s.Diskless {
		c.addMachine()
	}
	c.nodes = c.machines[:s.Nodes]
	return c
}

// addMachine returns a machine whose supervisor does not run yet.
func (c *cluster) addMachine() *machine {
	c.mu.Lock()
	defer c.mu.Unlock()
	number := len(c.machines)
	m := &machine{
		cluster: c, name: machineName(number), ip: netip.AddrFrom4([4]byte{127, 0, 0, byte(1 + number)}),
		zone: kafka.Zones[number%len(kafka.Zones)], isNode: number < c.scenario.Nodes,
		disk:   newDisk(filepath.Join(c.dir, machineName(number))),
		random: rand.New(rand.NewPCG(c.scenario.Seed, uint64(1000+number))), orders: make(chan order),
	}
	m.bucket.Store(c.bucket.NewPath())
	c.machines = append(c.machines, m)
	return m
}

func (c *cluster) allMachines() []*machine {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.machines)
}

func names(machines []*machine) (all []string) {
	for _, m := range machines {
		all = append(all, m.name)
	}
	return all
}

// inUse are the machines that are not retired.
func (c *cluster) inUse() []*machine {
	return slices.DeleteFunc(c.allMachines(), func(m *machine) bool { return m.retired.Load() })
}

// start runs all machines until ctx ends; living is who to wait for.
func (c *cluster) start(ctx context.Context) {
	for _, m := range c.allMachines() {
		c.living.Go(func() { m.supervise(ctx) })
	}
}

// maxFailures bounds those of one run, since one violation often causes many.
const maxFailures = 10

// fail notes what must not be, once: a process that cannot start would fail every second.
func (c *cluster) fail(format string, args ...any) {
	failure := fmt.Sprintf(format, args...)
	c.mu.Lock()
	isNew := !slices.Contains(c.result.Failures, failure) && len(c.result.Failures) < maxFailures
	if isNew {
		c.result.Failures = append(c.result.Failures, failure)
	}
	c.mu.Unlock()
	if isNew {
		c.say("%s", failure)
	}
}

func (c *cluster) hasFailed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.result.Failures) > 0
}

func (c *cluster) logger(machine string) *slog.Logger {
	if !c.verbose {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, nil)).With("machine", machine)
}

// maxDiary bounds the diary of one run.
const maxDiary = 200

// say writes a line into the diary, for who reads of a failure.
func (c *cluster) say(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.result.Diary) < maxDiary {
		c.result.Diary = append(c.result.Diary, fmt.Sprintf("%9.3fs  %s", time.Since(c.began).Seconds(), fmt.Sprintf(format, args...)))
	}
}

// chance draws from [0, 1).
func (c *cluster) chance() float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.random.Float64()
}

func (c *cluster) count(kind Kind, done bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if done {
		c.result.Faults[kind]++
	} else {
		c.result.Skipped[kind]++
	}
}

func (c *cluster) countOperations(counted map[string]int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, count := range counted {
		c.result.Operations[name] += count
	}
}

// leader is the node that leads, nil when there is none or it cannot be told.
func (c *cluster) leader() *machine {
	for _, n := range c.nodes {
		if p := n.running(); p != nil && p.node.Status().Role == "leader" && p.node.Ready() == nil {
			return n
		}
	}
	return nil
}

// look is how often a wait looks again.
const look = 100 * time.Millisecond

// await repeats a step until it does not fail, for a while; its error is the last failure.
func await(ctx context.Context, limit time.Duration, step func()) error {
	end := time.Now().Add(limit)
	for {
		err := must.Try(step)
		if err == nil || ctx.Err() != nil || time.Now().After(end) {
			return errors.Join(err, ctx.Err())
		}
		sleep.For(ctx, look)
	}
}

// allReady fails unless every machine in use serves, and a node leads.
func (c *cluster) allReady() {
	for _, m := range c.inUse() {
		m.ready()
	}
	must.Hold(c.leader() != nil, "nobody leads")
}

// allRunning fails unless every machine in use has a process that is not stopping.
func (c *cluster) allRunning() {
	for _, m := range c.inUse() {
		must.Hold(!m.up().stopping.Load(), "%s is stopping", m.name)
	}
}

// othersReady says whether all nodes but one serve.
func (c *cluster) othersReady(but *machine) bool {
	return !slices.ContainsFunc(c.nodes, func(n *machine) bool { return n != but && must.Try(n.ready) != nil })
}

// settled is the index at which all nodes must be.
func (c *cluster) settled(ctx context.Context) uint64 {
	index := c.nodes[0].head(ctx).AppliedIndex
	for _, n := range c.nodes[1:] {
		at := n.head(ctx).AppliedIndex
		must.Hold(at == index, "node %s is at entry %d, node %s at %d", n.name, at, c.nodes[0].name, index)
	}
	return index
}

// head is the head of a node's state, with all that it has answered when it leads.
func (m *machine) head(ctx context.Context) (head store.Meta) {
	must.Do(m.up().view(ctx, func(tx *store.ReadTx) error {
		head = tx.Meta()
		return nil
	}))
	return head
}

// leftovers is the head of a node's state, and how many files are due to be forgotten: those
// that were marked while clocks were ahead are not, for days.
func (m *machine) leftovers(ctx context.Context) (head store.Meta, due int) {
	must.Do(m.up().view(ctx, func(tx *store.ReadTx) error {
		head = tx.Meta()
		return tx.DeletingFiles(time.Now().Add(time.Hour).UnixMilli(), func(*store.File) bool { due++; return true })
	}))
	return head, due
}
