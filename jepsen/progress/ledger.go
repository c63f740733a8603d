package progress

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/jepsen/progress/verify"
)

// ledger records what the clients report. A record is known by its topic and its number, and lies in partition
// number % partitions. Its methods may be called from any goroutine.
type ledger struct {
	now func() time.Duration

	mu     sync.Mutex
	topics map[string]*topicLedger
}

// topicLedger is for a topic's one producer and one consumer.
type topicLedger struct {
	library     string
	route       verify.Route
	acked, read map[int]time.Duration // when that first happened, by number
}

func newLedger(now func() time.Duration) *ledger {
	return &ledger{now: now, topics: map[string]*topicLedger{}}
}

func topicName(library string, route verify.Route) string { return library + "-" + string(route) }

// addTopic returns the topic's name.
func (l *ledger) addTopic(library string, route verify.Route) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	name := topicName(library, route)
	l.topics[name] = &topicLedger{library, route, map[int]time.Duration{}, map[int]time.Duration{}}
	return name
}

// The events that clients report.
const (
	eventAcked = "acked"
	eventRead  = "read"
)

func (l *ledger) note(event, topic string, number int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.topics[topic]
	if t == nil || event != eventAcked && event != eventRead {
		return fmt.Errorf("unknown event %q or topic %q", event, topic)
	}
	times := t.acked
	if event == eventRead {
		times = t.read
	}
	if _, repeated := times[number]; !repeated {
		times[number] = l.now()
	}
	return nil
}

// streams has the steps after a time.
func (l *ledger) streams(after time.Duration) (all []verify.Stream) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(l.topics)) {
		t := l.topics[name]
		all = slices.Concat(all, t.streams(t.acked, false, after), t.streams(t.read, true, after))
	}
	return all
}

func (t *topicLedger) streams(times map[int]time.Duration, consumer bool, after time.Duration) (all []verify.Stream) {
	steps := make([][]time.Duration, partitions)
	for number, at := range times {
		if at > after {
			steps[number%partitions] = append(steps[number%partitions], at)
		}
	}
	for p := range steps {
		slices.Sort(steps[p])
		all = append(all, verify.Stream{Library: t.library, Consumer: consumer, Route: t.route, Partition: p, Steps: steps[p]})
	}
	return all
}

// idle names a stream without a step after a time, or is empty.
func (l *ledger) idle(after time.Duration) string {
	for _, s := range l.streams(after) {
		if len(s.Steps) == 0 {
			return fmt.Sprintf("%s, partition %d", s.Client(), s.Partition)
		}
	}
	return ""
}

// unread describes, for each topic, the records that were acknowledged within a span and that the group has not read.
func (l *ledger) unread(acked verify.Span) (all []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(l.topics)) {
		t := l.topics[name]
		var missing []int
		for number, at := range t.acked {
			if _, read := t.read[number]; !read && at >= acked.Begin && at <= acked.End {
				missing = append(missing, number)
			}
		}
		if len(missing) > 0 {
			all = append(all, fmt.Sprintf("group %s has not read %d records, from %d on", name, len(missing), slices.Min(missing)))
		}
	}
	return all
}

// acknowledged returns the numbers of each topic's acknowledged records.
func (l *ledger) acknowledged() map[string]map[int]time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := map[string]map[int]time.Duration{}
	for name, t := range l.topics {
		all[name] = maps.Clone(t.acked)
	}
	return all
}
