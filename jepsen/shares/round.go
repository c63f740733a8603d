package shares

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/jepsen/shares/verify"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// What a round counts.
const (
	delivered   = "records delivered"
	redelivered = "of them again"
	confirmed   = "confirmed"
	refused     = "acknowledgements refused"
	rowsSeen    = "rows seen"
)

// patience allows for an election, a broker's session and several locks.
const patience = 40 * time.Second

// scale is the size of a round's load.
type scale struct {
	members               int
	plainPartitions       int32
	pollEvery, writeEvery time.Duration
}

var fullScale = scale{members: 6, plainPartitions: 4, pollEvery: 20 * time.Millisecond, writeEvery: 100 * time.Millisecond}

// round has topics, a group and a history of its own.
type round struct {
	*running
	scale
	name       string // of the group, and the prefix of the topics
	partitions []partition
	scripts    int

	stopWriters, stopMembers func()

	mu      sync.Mutex
	history verify.History
	latest  map[string]int64 // when the last fetch that got records of a partition began
	counts  report.Counts
}

func (r *round) locked(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

func (r *round) violate(kind, format string, args ...any) {
	r.locked(func() { r.history.Seen.Add(kind, format, args...) })
	must.Fail("a violation was seen")
}

func (t *running) newRound(name string, s scale) *round {
	r := &round{running: t, scale: s, name: name, latest: map[string]int64{}, counts: report.Counts{}}
	r.history = verify.History{DeliveryLimit: deliveryLimit, Rows: map[string][]ops.SharePartitionState{}, Seen: report.Violations{}}
	return r
}

// runRound checks the history even if a step fails, since a violation is the likely cause.
func (t *running) runRound(ctx context.Context, number int) report.Counts {
	r := t.newRound(fmt.Sprint("r", number), fullScale)
	err := must.Try(func() { r.work(ctx) })
	r.Conclude(&r.history, verify.Check(&r.history).Lines(), err)
	must.Do(r.counts.Require(report.Counts{delivered: 100, redelivered: 5, confirmed: 50, rowsSeen: 20}))
	return r.counts
}

func (r *round) work(ctx context.Context) {
	r.createTopics(ctx)
	r.configureGroup(ctx, r.name)
	r.startClients(ctx)
	defer r.stopClients()
	r.settle(ctx)
	r.InjectRound(ctx, r)
	r.finish(ctx)
}

// finish lets the members take all that was written.
func (r *round) finish(ctx context.Context) {
	r.stopWriters()
	r.awaitNoLag(ctx)
	r.stopMembers()
	r.readLogs(ctx)
	r.deleteTopics(ctx)
}

// together runs clients until the function that it returns is called.
func together(ctx context.Context, clients ...func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, client := range clients {
		running.Go(func() { client(ctx) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}

func (r *round) startClients(ctx context.Context) {
	clients := []func(context.Context){r.observe}
	for i := range r.members {
		clients = append(clients, func(ctx context.Context) { r.runMembers(ctx, i) })
	}
	r.stopMembers, r.stopWriters = together(ctx, clients...), together(ctx, r.write, r.writeTransactions)
}

func (r *round) stopClients() {
	r.stopWriters()
	r.stopMembers()
}

// observe notes each stored row that differs from the one before.
func (r *round) observe(ctx context.Context) {
	request := &ops.GetSharePartitionsRequest{WithRuns: true}
	for _, p := range r.partitions {
		request.Partitions = append(request.Partitions, ops.SharePartition{GroupID: r.name, TopicID: p.id, Partition: p.index})
	}
	for sleep.For(ctx, r.pollEvery) == nil {
		found, err := r.Control.GetSharePartitions(ctx, request)
		if err != nil {
			continue
		}
		r.mu.Lock()
		for i, row := range found.Partitions {
			name := r.partitions[i].String()
			rows := r.history.Rows[name]
			if row.Error == ops.None && (len(rows) == 0 || !reflect.DeepEqual(row, rows[len(rows)-1])) {
				r.history.Rows[name] = append(rows, row)
				r.counts[rowsSeen]++
			}
		}
		r.mu.Unlock()
	}
}

// settle waits until every partition delivers.
func (r *round) settle(ctx context.Context) {
	since, latest := r.Now(), map[string]int64{}
	r.awaitOrStall(ctx, func() (problem string) {
		r.locked(func() { maps.Copy(latest, r.latest) })
		for _, p := range r.partitions {
			if latest[p.String()] < since {
				problem = "no member gets records of " + p.String()
			}
		}
		return problem
	})
}

func (r *round) awaitNoLag(ctx context.Context) {
	r.awaitOrStall(ctx, func() string {
		rows, err := r.Control.ListSharePartitions(ctx, &ops.ListSharePartitionsRequest{GroupID: r.name, Limit: int64(len(r.partitions))})
		if err != nil {
			return err.Error()
		}
		for _, row := range rows.Partitions {
			if row.Lag != 0 {
				return fmt.Sprintf("the lag does not reach 0: %+v", row)
			}
		}
		return ""
	})
}

func (r *round) awaitOrStall(ctx context.Context, check func() (problem string)) {
	var problem string
	err := localcluster.Within(ctx, patience, "delivery", func() (bool, error) {
		problem = check()
		return problem == "", nil
	})
	if err != nil && ctx.Err() == nil {
		r.violate(verify.Stalled, "%s", problem)
	}
	must.Do(err)
}
