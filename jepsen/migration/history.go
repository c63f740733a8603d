package migration

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
)

// What the checks find.
const (
	Lost           = "an acknowledged record is lost"
	Moved          = "an acknowledged record has another offset"
	Disordered     = "an idempotent record is doubled or out of order"
	EndTooLow      = "the end offset is below an acknowledged write"
	AbortedRead    = "an aborted record was read"
	Skipped        = "the group skipped a record"
	ProducerFailed = "a producer got an error"
	SidesDiffer    = "the copy differs from its source"
	SealedOpen     = "the copy was sealed with a transaction open"
	EpochKept      = "a copied offset has a leader epoch"
	Overwritten    = "the offsets of a moved group were overwritten"
	NotContinued   = "a group does not continue at the offset of the source"
	Rewound        = "a revert has rewound a group at the source"
	NotStopped     = "the copy went on after a truncation"
	FenceLeft      = "a fence is left behind"
	SecretShown    = "the source's password is shown"
)

// The writers at the source. All others are idempotent, and write to cpnode.
const (
	committedWriter = "committed"
	abortedWriter   = "aborted"
	forgottenWriter = "forgotten" // it is not idempotent
)

const partitions = 3

// record has the value "WRITER NUMBER". A writer's numbers rise in each partition.
type record struct {
	Partition int32
	Offset    int64
	Value     string
	Timestamp int64 `json:",omitempty"`
}

func (r record) parse() (writer string, number int) {
	writer, digits, _ := strings.Cut(r.Value, " ")
	number, _ = strconv.Atoi(digits)
	return writer, number
}

// history is what the clients of one migration saw. It is safe for concurrent use.
type history struct {
	Acknowledged []record
	Consumed     map[string]bool // by the group
	Violations   []string

	mu     sync.Mutex
	writes map[string]int    // by writer
	ends   [partitions]int64 // after the highest acknowledged offset
	kinds  map[string]int    // of violations
}

func newHistory() *history {
	return &history{Consumed: map[string]bool{}, writes: map[string]int{}, kinds: map[string]int{}}
}

// locked runs fn while no client adds to the history.
func (h *history) locked(fn func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	fn()
}

func (h *history) acknowledge(r record) {
	writer, _ := r.parse()
	h.locked(func() {
		h.Acknowledged = append(h.Acknowledged, r)
		h.ends[r.Partition] = max(h.ends[r.Partition], r.Offset+1)
		h.writes[writer]++
	})
}

func (h *history) writesOf(writer string) (n int) {
	h.locked(func() { n = h.writes[writer] })
	return n
}

func (h *history) consume(r record) {
	if writer, _ := r.parse(); writer == abortedWriter {
		h.violation(AbortedRead, r)
	}
	h.locked(func() { h.Consumed[r.Value] = true })
}

// violation keeps a few of each kind.
func (h *history) violation(kind string, evidence any) {
	h.locked(func() {
		h.kinds[kind]++
		if h.kinds[kind] <= 3 {
			h.Violations = append(h.Violations, fmt.Sprintf("%s: %+v", kind, evidence))
		}
	})
}

// check holds the committed records of a topic, in order of offset, against the history of clients that have stopped.
// A revert gives new offsets to the records from the seals on.
func (h *history) check(log []record, keepsOffset func(record) bool) {
	type stream struct {
		writer    string
		partition int32
	}
	latest, stored, values := map[stream]int{}, map[record]bool{}, map[string]bool{}
	for _, r := range log {
		writer, number := r.parse()
		before, seen := latest[stream{writer, r.Partition}]
		switch {
		case writer == abortedWriter:
			h.violation(AbortedRead, r)
		case seen && number <= before && writer != forgottenWriter:
			h.violation(Disordered, r)
		case !h.Consumed[r.Value]:
			h.violation(Skipped, r)
		}
		r.Timestamp = 0
		latest[stream{writer, r.Partition}], stored[r], values[r.Value] = number, true, true
	}
	for _, r := range h.Acknowledged {
		if !values[r.Value] {
			h.violation(Lost, r)
		} else if !stored[r] && keepsOffset(r) {
			h.violation(Moved, r)
		}
	}
}

// compare reports the first difference between two logs.
func (h *history) compare(source, copied []record) {
	for i := range max(len(source), len(copied)) {
		if i >= len(source) || i >= len(copied) || source[i] != copied[i] {
			h.violation(SidesDiffer, fmt.Sprint(source[i:min(i+1, len(source))], " against ", copied[i:min(i+1, len(copied))]))
			return
		}
	}
}
