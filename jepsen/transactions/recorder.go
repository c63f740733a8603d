package transactions

import (
	"maps"
	"sync"
	"time"

	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/jepsen/transactions/verify"
)

// now is the time of a history.
func now() int64 { return time.Now().UnixMicro() }

// recorder collects a history from many goroutines.
type recorder struct {
	mu      sync.Mutex
	history verify.History
	counts  counts
}

func newRecorder() *recorder {
	return &recorder{history: verify.History{Acks: map[string]int64{}, Offsets: map[string]map[int32]int64{}}, counts: counts{}}
}

func (r *recorder) record(change func(*verify.History)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.history)
}

func (r *recorder) committing(c verify.Commit) {
	r.record(func(h *verify.History) { h.Commits = append(h.Commits, c) })
}

func (r *recorder) committed(txn string, at int64) {
	r.record(func(h *verify.History) { h.Acks[txn] = at })
}

// fenced records that the producer of an id lost its epoch between begin and now.
func (r *recorder) fenced(id string, begin int64) {
	fence := verify.Fence{ID: id, Begin: begin, End: now()}
	r.record(func(h *verify.History) { h.Fences = append(h.Fences, fence) })
}

func (r *recorder) count(what string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts[what]++
}

func (r *recorder) snapshot() counts {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.counts)
}

type counts = report.Counts

// What is counted, besides the requests that the proxy holds back. The first four follow the name of a copier.
const (
	commits     = " commits"
	aborts      = " aborts"
	failures    = " errors"
	exits       = " exits"
	sharedRows  = "merges into one row"
	liveReads   = "reads by a consumer"
	randomReads = "reads at random offsets"

	outlivedBatches = "batches that outlived their transaction"
)

// vacuous returns an error if so little happened that the absence of violations means nothing.
func vacuous(c counts, copiers []copier) error {
	least := counts{liveReads: 10, randomReads: 10, heldEndV1: 1, heldEndV2: 1, heldProduce: 1, heldOffsets: 1, outlivedBatches: 2}
	for _, copier := range copiers {
		least[copier.id+commits], least[copier.id+aborts] = 10, 2
	}
	return c.Require(least)
}
