package kafka

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/history"
)

const (
	// tailWait is the max.wait of a session: a lost wake-up costs all of it.
	tailWait = 30 * time.Second
	// A session has stalled when stallLooks fetches in a row, lookEvery apart, were given records that it waits for.
	stallLooks, lookEvery = 16, 500 * time.Millisecond
	retryAfter            = 100 * time.Millisecond
)

// tailer follows all partitions of a topic at one broker, in a fetch session that lasts as long as its connection.
//
// A second connection asks the same broker for what the session has not delivered. Only its answers count towards a
// stall, not time, so a broker that is paused, behind, or short of CPU raises no alarm.
type tailer struct {
	topic            topicRef
	session, control *direct
	end              context.CancelFunc
	over             sync.WaitGroup

	mu       sync.Mutex
	next     map[int32]int64
	sessions int // begun so far
	stalled  bool
}

func (c *Clients) tail(ctx context.Context, b Broker, topic topicRef) (*tailer, error) {
	both, err := c.directs([]Broker{b, b})
	if err != nil {
		closeAll(both)
		return nil, err
	}
	t := &tailer{topic: topic, session: both[0], control: both[1], next: map[int32]int64{}}
	for p := range topic.partitions {
		t.next[p] = 0
	}
	ctx, t.end = context.WithCancel(ctx)
	t.over.Go(func() {
		for id := c.Number(); sleep.For(ctx, retryAfter) == nil; {
			t.follow(ctx, id)
		}
	})
	t.over.Go(func() { t.watch(ctx) })
	return t, nil
}

// follow is one session, until a fetch fails. Each request names only the partitions that have moved.
func (t *tailer) follow(ctx context.Context, id int) {
	clients := t.session.clients
	t.mu.Lock()
	t.sessions++
	next := maps.Clone(t.next)
	t.mu.Unlock()
	moved := maps.Clone(next)
	for session, epoch := int32(0), int32(0); epoch == 0 || session != 0; epoch++ {
		request, begin := t.topic.fetchRequest(moved, tailWait), clients.recorder.Now()
		request.SessionID, request.SessionEpoch = session, epoch
		given, partitions, err := t.session.fetch(ctx, t.topic, request, next)
		if err != nil {
			return
		}
		clear(moved)
		for _, p := range partitions {
			if len(p.Records) > 0 {
				moved[p.Partition] = clients.polled(id, begin, p, history.Poll{From: next[p.Partition]})
			}
		}
		maps.Copy(next, moved)
		t.mu.Lock()
		maps.Copy(t.next, moved)
		t.mu.Unlock()
		session = given
		if len(moved) == 0 {
			_ = sleep.For(ctx, retryAfter) // errors are answered at once
		}
	}
}

// position is where a session waits.
type position struct {
	session   int
	partition int32
	offset    int64
}

func (t *tailer) positions() map[position]int {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := map[position]int{}
	for p, offset := range t.next {
		all[position{t.sessions, p, offset}] = 0
	}
	return all
}

// watch reports the first stall.
func (t *tailer) watch(ctx context.Context) {
	var before map[position]int // how often in a row there were records
	for sleep.For(ctx, lookEvery) == nil {
		now, unmoved := t.positions(), map[int32]int64{}
		for at := range now {
			if _, same := before[at]; same {
				unmoved[at.partition] = at.offset
			}
		}
		available := t.available(ctx, unmoved)
		for at := range now {
			if !available[at.partition] {
				continue
			}
			if now[at] = before[at] + 1; now[at] == stallLooks {
				t.control.violated(history.KafkaStalled, t.topic.name, at.partition,
					"a session with a max.wait of %s waits for offset %d, which %d other fetches were given meanwhile",
					tailWait, at.offset, stallLooks)
				t.mu.Lock()
				t.stalled = true
				t.mu.Unlock()
				return
			}
		}
		before = now
	}
}

// available says which partitions the broker serves records of, from these offsets on.
func (t *tailer) available(ctx context.Context, offsets map[int32]int64) map[int32]bool {
	found := map[int32]bool{}
	if len(offsets) == 0 {
		return found
	}
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	_, partitions, _ := t.control.fetch(ctx, t.topic, t.topic.fetchRequest(offsets, 0), offsets) // no answer, no records
	for _, p := range partitions {
		found[p.Partition] = len(p.Records) > 0
	}
	return found
}

// progress says whether all records below these offsets were delivered, and whether a stall was reported.
func (t *tailer) progress(ends map[int32]int64) (reached, stalled bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for p, end := range ends {
		if t.next[p] < end {
			return false, t.stalled
		}
	}
	return true, t.stalled
}

func (t *tailer) stop() {
	t.end()
	t.over.Wait()
	closeAll([]*direct{t.session, t.control})
}
