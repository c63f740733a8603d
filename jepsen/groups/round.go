package groups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/jepsen/groups/verify"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// What a round counts.
const (
	grants   = "partitions granted"
	lost     = "answers lost"
	taken    = "commits taken"
	refused  = "commits refused"
	removals = "members removed"
	records  = "records read"
)

// round has topics, groups and a history of its own.
type round struct {
	*running
	name    string // of the group, and the prefix of the topics
	clients sync.WaitGroup

	mu      sync.Mutex
	topics  []*topic // all that there ever were
	members []*member
	started int
	history verify.History
	counts  report.Counts
}

func (r *round) locked(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

func (r *round) count(what string, n int) { r.locked(func() { r.counts[what] += n }) }

func (t *running) newRound(name string) *round {
	r := &round{running: t, name: name, counts: report.Counts{}}
	r.history = verify.History{Read: map[string][]int64{}, Ends: map[string]int64{}, Seen: report.Violations{}}
	return r
}

// runRound checks the history even if a step fails, since a violation is the likely cause.
func (t *running) runRound(ctx context.Context, number int) report.Counts {
	r := t.newRound(fmt.Sprint("r", number))
	err := must.Try(func() { r.work(ctx) })
	r.Conclude(&r.history, verify.Check(&r.history).Lines(), err)
	must.Do(r.counts.Require(report.Counts{grants: 20, taken: 5, records: 20}))
	return r.counts
}

// work runs the steps in random order.
func (r *round) work(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	defer r.clients.Wait()
	defer stop()
	r.createTopics(ctx)
	finish := r.startReaders(ctx)
	for _, kind := range kinds {
		r.join(ctx, kind)
	}
	r.settle(ctx)
	r.InjectRound(ctx, r)
	finish()
}

// settlePatience allows for an election, a broker's session and several of members.
const settlePatience = 60 * time.Second

// settle waits until each partition that somebody subscribes to has one owner, and nothing has moved for a few heartbeats.
// It returns the owners.
func (r *round) settle(ctx context.Context) (owners map[string]string) {
	var problem string
	since := r.Now()
	err := localcluster.Within(ctx, settlePatience, "the group to settle", func() (bool, error) {
		before := owners
		if owners, problem = r.owners(); problem != "" || !maps.Equal(before, owners) {
			since = r.Now()
		}
		must.Sleep(ctx, 50*time.Millisecond)
		return r.allHeard(since + int64(3*interval)), r.violated()
	})
	if err != nil && ctx.Err() == nil && r.violated() == nil {
		r.locked(func() { r.history.Seen.Add(verify.NoOwner, "%s", problem) })
	}
	must.Do(err)
	return owners
}

// violated ends a round that a member has found a violation in.
func (r *round) violated() (err error) {
	r.locked(func() {
		if len(r.history.Seen) > 0 {
			err = errors.New("a violation was seen")
		}
	})
	return err
}

func (r *round) allHeard(since int64) (all bool) {
	r.locked(func() { all = !slices.ContainsFunc(r.members, func(m *member) bool { return m.heard < since }) })
	return all
}

// owners returns the members by partition, and why the group is not settled.
func (r *round) owners() (owners map[string]string, problem string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	owners = map[string]string{}
	for _, m := range r.members {
		for p := range m.holds {
			owners[p.String()] = m.name
			if !p.topic.lives {
				problem = fmt.Sprint(m.name, " holds ", p, " of a deleted topic")
			}
		}
	}
	for _, t := range r.topics {
		wanted := t.lives && slices.ContainsFunc(r.members, func(m *member) bool { return m.subscribes(t) })
		for number := range t.partitions {
			if p := (partition{t, number}); wanted && owners[p.String()] == "" {
				problem = p.String()
			}
		}
	}
	return owners, problem
}
