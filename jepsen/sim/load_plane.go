package sim

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/workload"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// owners are the clients with topics of their own.
const owners = 4

// pause is what they rest between operations, on average, and brokers.
const pause = 300 * time.Millisecond

const (
	keepFor = 30 * time.Second // retention.ms of the topic whose records go by time alone
	// wrongBy is how much too early a batch may go, since nodes take clocks for right that
	// differ by up to clock.max.skew.ms: the leader's from a majority's, and theirs from time.
	wrongBy = 20 * time.Second
)

// operationsFor is how many operations the clients of one history are meant to make.
const operationsFor = 1500

const (
	quietWithin = 5 * time.Minute
	// restFor is longer than what workers have under way, and than the session of a broker.
	restFor = 20 * time.Second
)

// planeLoad is the clients of the control plane.
type planeLoad struct {
	*run
	clients *workload.Workload
	giveUp  context.CancelFunc
}

func (l *planeLoad) start(ctx context.Context) {
	config := workload.Config{
		Readers: workload.ReadersPerNode * len(l.nodes), Seed: l.scenario.Seed, Operations: operationsFor, Duration: Length,
		Owners: owners, Keep: keepFor, Objects: l.objects, Brokers: true, Pause: pause,
	}
	for _, n := range l.nodes {
		config.Nodes = append(config.Nodes, workload.Endpoint{ID: n.name, Call: n.call})
	}
	l.clients = must.Get(workload.New(config, l.recorder))
	within(ctx, beginWithin, "no topic can be made", func() { must.Do(l.clients.Create(ctx)) })
	l.upgrade(ctx)
	must.Do(await(ctx, settleWithin, func() { l.settled(ctx) }))
	ctx, l.giveUp = context.WithCancel(ctx)
	l.clients.Start(ctx)
}

func (l *planeLoad) abandon() {
	if l.giveUp != nil {
		l.giveUp()
		l.clients.Stop()
	}
}

func (l *planeLoad) finish(ctx context.Context) {
	l.clients.Stop()
	l.giveUp()
	l.result.Pruned, l.result.Blocked = l.clients.Tiered()
	within(ctx, quietWithin, "the cluster does not come to rest", func() { l.quiet(ctx) })
	l.rest()
	must.Sleep(ctx, restFor)
	var index uint64
	// An entry of the nodes' own may just have come.
	within(ctx, settleWithin, "the nodes do not stay where they are", func() { index = l.settled(ctx) })
	must.Do(l.clients.ReadAll(ctx, index))
	l.checkObjects(ctx, l.objects.wasDeleted)
}

// quiet fails unless nothing is left to do: every deleted log is purged, every object
// that nothing refers to is deleted, and all nodes hold the same.
func (l *planeLoad) quiet(ctx context.Context) {
	m, due := l.nodes[0].leftovers(ctx)
	must.Hold(m.Totals.DeletedLogs == 0 && due == 0, "%d deleted logs are not purged, %d files not forgotten", m.Totals.DeletedLogs, due)
	l.settled(ctx)
}

func (*planeLoad) judge(records []*history.Record) (*checker.Verdict, error) {
	config := checker.DefaultConfig()
	config.Excused = []ops.Code{ops.StorageFull, ops.NodeCorrupt}
	config.ClocksDiffer = wrongBy
	return checker.CheckHistory(records, config)
}
