package auditlog

import (
	"hash/maphash"
	"maps"
	"slices"
	"sync"

	"github.com/cpnode/cpnode/access"
)

const (
	// maxSeriesOfClient is how many distinct events of one class a client can log in an interval.
	maxSeriesOfClient = 1000
	// maxSeriesOfClass bounds the memory for all clients together.
	maxSeriesOfClass = 20_000
)

// repeats deduplicates events. Equal events form a series. The first event of a series is written immediately, and later events are counted
// until the interval ends. A series ends after an interval without a repetition.
type repeats struct {
	seed maphash.Seed

	mu      sync.Mutex
	classes map[class]*tally
}

// class groups the events that share limits. Separate limits ensure that failed authentications, which any client can cause, cannot crowd
// out the events of known users.
type class struct {
	kind   access.AuditKind
	failed bool
}

// client identifies the origin of an event. After a failed authentication, user is empty, because the client could claim a different name
// each time.
type client struct{ user, address string }

// tally holds the series of one class.
type tally struct {
	series   map[uint64]*series // by the hash of the event, which may be large
	ofClient map[client]int     // the number of series of each client
	dropped  map[client]int     // events dropped at a limit; the zero client counts the excess over maxSeriesOfClass
}

type series struct {
	client client
	latest line // Count is the number of events since the last written line
}

func newRepeats() *repeats { return &repeats{seed: maphash.MakeSeed(), classes: map[class]*tally{}} }

// admit reports whether an event starts a new series (a run of equal events), and should be written. Otherwise the event is counted as
// repeated or dropped.
func (r *repeats) admit(e access.AuditEvent) bool {
	details := cut(e.Details, maxTextBytes)
	// Routine events count as equal if only their details differ.
	if e.Routine && e.Kind != access.AuditLogin { // an authentication with different groups has different permissions
		e.Details = ""
	}
	hash := maphash.Comparable(r.seed, e)
	of := class{e.Kind, e.Outcome != access.AuditOK}
	from := client{e.User, e.Address}
	// After a failed authentication, the client could claim a different user name each time, so only the address identifies the client.
	if of == (class{access.AuditLogin, true}) {
		from.user = ""
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.classes[of]
	if t == nil {
		t = &tally{series: map[uint64]*series{}, ofClient: map[client]int{}, dropped: map[client]int{}}
		r.classes[of] = t
	}
	switch s := t.series[hash]; {
	case s != nil:
		s.latest.Count++
		s.latest.Details = details
	case t.ofClient[from] >= maxSeriesOfClient:
		t.dropped[from]++
	case len(t.series) >= maxSeriesOfClass:
		t.dropped[client{}]++
	default:
		e.Details = details
		e.Resource = cut(e.Resource, maxTextBytes)
		t.series[hash] = &series{client: from, latest: lineOf(&e)}
		t.ofClient[from]++
		return true
	}
	return false
}

// endInterval returns a line for each series of equal events that was repeated in this interval, and for each client whose events were
// dropped.
func (r *repeats) endInterval() (repeated, dropped []line) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for of, t := range r.classes {
		repeated = slices.AppendSeq(repeated, t.takeRepeated)
		for from, count := range t.dropped {
			dropped = append(dropped, line{
				Event: eventDropped, User: from.user, Address: from.address, Action: string(of.kind), Count: count,
				Outcome: "too many different events",
			})
		}
		clear(t.dropped)
	}
	return repeated, dropped
}

// takeRepeated yields a summary line for each series (a run of equal events) that was repeated in this interval, and resets the series'
// count. A series without a repetition has ended, and is deleted.
func (t *tally) takeRepeated(yield func(line) bool) {
	for hash, s := range t.series {
		if s.latest.Count == 0 {
			delete(t.series, hash)
			t.ofClient[s.client]--
			continue
		}
		if !yield(s.latest) {
			return
		}
		s.latest.Count = 0
	}
	maps.DeleteFunc(t.ofClient, func(_ client, series int) bool { return series == 0 })
}
