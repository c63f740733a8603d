package kafka

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/history"
)

// Topics of a load. Besides, there are some that come and go.
const (
	lasting = "lasting" // records go by deletes alone
	brief   = "brief"   // records go by their time alone
)

const (
	session     = 15 * time.Second // of members: longer than that of brokers
	retainFor   = 15 * time.Second
	changeEvery = 3 * time.Second // the administrator does something
	passFor     = 8 * time.Second // a topic comes and goes
	askFor      = 5 * time.Second // an administrator waits for an answer
	patience    = 2 * time.Minute // what has to happen at the end
	firstParts  = 3
	mostParts   = 6
)

// seats are places in groups that members take, leave, and take again.
var seats = []Membership{
	static: {Group: "readers", Name: "static", Topic: lasting, Zone: Zones[2], Session: session, Static: true},
	{Group: "readers", Name: "first", Topic: lasting, Zone: Zones[1], Session: session},
	{Group: "readers", Name: "second", Topic: lasting, Zone: Zones[2], Session: session},
	{Group: "brief-readers", Name: "only", Topic: brief, Zone: Zones[0], Session: session},
}

const static = 0 // the seat that is taken again at the end

// Load is clients of every kind, which work until Stop.
type Load struct {
	clients *Clients
	admin   *Admin
	brokers []Broker
	writers []*Writer
	tailers []*tailer
	damager *damager // nil without AddDamage
	topics  []string // that a consumer reads at the end

	working context.Context
	end     context.CancelFunc
	over    sync.WaitGroup

	mu   sync.Mutex
	errs []error // of what goes on by itself
}

// Start makes the topics, and has the clients work.
func (c *Clients) Start(ctx context.Context, brokers []Broker) (*Load, error) {
	admin, err := c.Admin()
	if err != nil {
		return nil, err
	}
	l := &Load{clients: c, admin: admin, brokers: brokers, topics: []string{lasting, brief, bulk, newcomers}}
	l.working, l.end = context.WithCancel(ctx)
	c.closers.add(func() {
		l.end()
		l.over.Wait()
	})
	if err := l.start(ctx); err != nil {
		l.failed(err)
		return nil, l.Stop(ctx)
	}
	return l, nil
}

func (l *Load) start(ctx context.Context) error {
	for _, topic := range []history.Topic{{Name: lasting, Partitions: firstParts}, {Name: brief, Partitions: 1}} {
		if err := l.admin.EnsureTopic(ctx, topic); err != nil {
			return err
		}
	}
	for _, w := range []Writing{
		{Name: "in-order", Topic: lasting, Zone: Zones[0], Every: 150 * time.Millisecond, Mixed: true},
		{Name: "too", Topic: lasting, Zone: Zones[0], Every: 300 * time.Millisecond, Lossy: true},
		{Name: "plain", Topic: lasting, Zone: Zones[1], Every: 500 * time.Millisecond, Plain: true, Mixed: true},
		{Name: "brief", Topic: brief, Zone: Zones[2], Every: 300 * time.Millisecond, Mixed: true},
	} {
		if err := l.write(l.clients, w); err != nil {
			return err
		}
	}
	for _, seat := range seats {
		l.over.Go(func() { l.sit(seat) })
	}
	if err := l.retain(ctx); err != nil {
		return err
	}
	topic, err := l.admin.ensureRef(ctx, history.Topic{Name: newcomers, Partitions: 1})
	if err != nil {
		return err
	}
	l.over.Go(func() { l.sendAsNewcomers(topic) })
	l.over.Go(l.change)
	l.over.Go(l.pass)
	l.over.Go(l.mark)
	return l.startBulk(ctx)
}

func (l *Load) write(clients *Clients, what Writing) error {
	w, err := clients.Write(what)
	if err == nil {
		l.writers = append(l.writers, w)
	}
	return err
}

// wait waits about so long; false when the load ends.
func (l *Load) wait(d time.Duration) bool {
	return sleep.For(l.working, d/2+rand.N(d)) == nil
}

func (l *Load) failed(err error) {
	if err != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.errs = append(l.errs, err)
	}
}

// retain has the records of one topic go by their time.
func (l *Load) retain(ctx context.Context) error {
	return insist(ctx, "retention of "+brief, nil, func(ctx context.Context) error {
		return l.admin.AlterTopic(ctx, history.Topic{Name: brief, RetentionMs: retainFor.Milliseconds()})
	})
}

// sit has a member join, leave, and come back.
func (l *Load) sit(seat Membership) {
	for {
		m, err := l.clients.Join(seat)
		if err != nil {
			l.failed(err)
			return
		}
		goesOn := l.wait(20 * time.Second)
		m.Leave()
		if !goesOn || !l.wait(3*time.Second) {
			return
		}
	}
}

// change is an administrator. What has no answer is not repeated: it is in the history.
func (l *Load) change() {
	for partitions := int32(firstParts); l.wait(changeEvery); {
		ctx, cancel := context.WithTimeout(l.working, askFor)
		if rand.IntN(20) == 0 && partitions < mostParts {
			partitions++
			_ = l.admin.AlterTopic(ctx, history.Topic{Name: lasting, Partitions: partitions})
		} else if starts, ends, err := l.admin.Ends(ctx, lasting); err == nil {
			p := 1 + rand.Int32N(int32(len(starts))-1) // the first keeps its records, so that they are merged and read again
			_ = l.admin.DeleteRecords(ctx, lasting, p, starts[p]+rand.Int64N(ends[p]-starts[p]+1))
		}
		cancel()
	}
}

// mark commits offsets, and reads each back before the next. A commit that a fault loses shows here, while members
// mostly write over it before anybody looks.
func (l *Load) mark() {
	const group, every = "marks", 200 * time.Millisecond
	for offset := int64(1); l.wait(every); offset++ {
		ctx, cancel := context.WithTimeout(l.working, patience)
		_ = l.admin.Commit(ctx, group, brief, offset) // both are in the history
		_ = until(ctx, "the offset of "+group, func() (bool, error) { return l.admin.Committed(ctx, group, brief) == nil, nil })
		cancel()
	}
}

// pass makes topics that are written to, and deletes them.
func (l *Load) pass() {
	for i := 1; l.wait(passFor); i++ {
		topic := history.Topic{Name: fmt.Sprint("passing-", i), Partitions: 1}
		if err := l.admin.EnsureTopic(l.working, topic); err != nil {
			continue
		}
		w, err := l.clients.Write(Writing{Name: topic.Name, Topic: topic.Name, Every: 500 * time.Millisecond})
		if err != nil {
			l.failed(err)
			return
		}
		l.wait(passFor)
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		l.failed(w.Stop(ctx))
		l.failed(insist(ctx, topic.Name+" to be deleted", kerr.UnknownTopicOrPartition, func(ctx context.Context) error {
			return l.admin.DeleteTopic(ctx, topic.Name)
		}))
		cancel()
	}
}

// Stop ends the clients, when no fault is left. Its error is what could not be done in time: each
// record is acknowledged, each session and each group reads to the end, and what is kept for a time goes.
func (l *Load) Stop(ctx context.Context) error {
	l.end()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	defer l.admin.Close()
	for _, t := range l.tailers {
		defer t.stop()
	}
	for _, w := range l.writers {
		if err := w.Stop(ctx); err != nil {
			l.failed(fmt.Errorf("records of writer %s were not acknowledged in %s: %w", w.Name, patience, err))
		}
	}
	if len(l.tailers) > 0 {
		l.failed(l.probeSessions(ctx))
	}
	l.over.Wait()
	if len(l.errs) > 0 {
		return errors.Join(l.errs...)
	}
	err := errors.Join(l.readToEnd(ctx), l.awaitGone(ctx))
	if l.damager != nil {
		err = errors.Join(err, l.damager.awaitMerged(ctx))
	}
	return err
}

// readToEnd has the static member come back, until its group has read all.
func (l *Load) readToEnd(ctx context.Context) error {
	seat := seats[static]
	m, err := l.clients.Join(seat)
	if err != nil {
		return err
	}
	defer m.Leave()
	return l.admin.AwaitCommitted(ctx, seat.Group, seat.Topic)
}

// awaitGone waits until retention has removed what it is to remove.
func (l *Load) awaitGone(ctx context.Context) error {
	return until(ctx, "the records of "+brief+" to go", func() (bool, error) {
		starts, ends, err := l.admin.Ends(ctx, brief)
		return err == nil && starts[0] == ends[0], err
	})
}

// insist repeats a change until it succeeds, or fails with already: an attempt without an answer has made it.
func insist(ctx context.Context, what string, already error, change func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return until(ctx, what, func() (bool, error) {
		asking, answered := context.WithTimeout(ctx, askFor)
		defer answered()
		err := change(asking)
		return err == nil || errors.Is(err, already), err
	})
}

// until asks again and again until ok or ctx ends.
func until(ctx context.Context, what string, ok func() (bool, error)) error {
	for {
		done, err := ok()
		if done {
			return nil
		}
		if sleep.For(ctx, 100*time.Millisecond) != nil {
			return errors.Join(fmt.Errorf("waited %s for %s", patience, what), err)
		}
	}
}

// ReadAll reads every topic that is left from every broker.
func (l *Load) ReadAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience+time.Duration(l.clients.recorder.Now())/4) // the logs grow with the run
	defer cancel()
	var reads errgroup.Group
	for _, b := range l.brokers {
		for _, topic := range l.topics {
			reads.Go(func() error { return l.clients.ReadAll(ctx, b.Node, b.Addr, topic) })
		}
		if l.damager != nil {
			reads.Go(func() error { return l.damager.readAll(ctx, b) })
		}
	}
	return reads.Wait()
}
