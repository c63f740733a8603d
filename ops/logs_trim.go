package ops

import (
	"cmp"
	"math"

	"github.com/cpnode/cpnode/store"
)

// firstBatch is the oldest retained batch of a log.
func firstBatch(tx *store.ReadTx, l *store.Log) (store.Batch, bool, error) {
	c := tx.Batches(l, 0)
	if !c.Next() {
		return store.Batch{}, false, c.Err()
	}
	return *c.Batch(), true, nil
}

// firstOffset is the base offset of the oldest retained batch, the high
// watermark when there is none.
func firstOffset(tx *store.ReadTx, l *store.Log) (int64, error) {
	b, ok, err := firstBatch(tx, l)
	if err != nil || !ok {
		return l.HighWatermark, err
	}
	return b.BaseOffset, nil
}

// budget is a client's cap, of which 0 means none.
func budget(limit int64) int64 { return cmp.Or(limit, math.MaxInt64) }

// trimmed is the result of an entry that cuts one log from the front.
type trimmed struct {
	exists   bool // the log was there
	outside  bool // what was asked cannot be of this log
	blocked  bool // see keeper
	logStart int64
	batches  int64
	bytes    int64
	more     bool // batches that should go are left
}

// problem is why the log was left as it is, None when it is not.
func (t *trimmed) problem() Code {
	switch {
	case !t.exists:
		return UnknownTopicOrPartition
	case t.outside:
		return OffsetOutOfRange
	}
	return None
}

// trimming is what the Steps that cut one log have in common.
type trimming struct {
	rows  int64   // of an entry
	left  int64   // of the client's cap
	total trimmed // the last result, with the batches and bytes of all
}

// Took goes on while batches should go and the client's cap allows.
func (s *trimming) Took(result any) bool {
	t := result.(trimmed)
	s.left -= t.batches
	s.add(t)
	return !t.more || s.left <= 0
}

func (s *trimming) add(t trimmed) {
	t.batches = t.batches + s.total.batches
	t.bytes = t.bytes + s.total.bytes
	s.total = t
}

// cutOff is the clock at which the first part of an operation began: what is
// computed from "now" goes by it in all parts.
type cutOff struct {
	ms    int64
	fixed bool

	request   int64 // the proposer's own clock, which may be behind the state's
	requested bool  // it is known
}

// RequestClock takes the proposer's clock.
func (c *cutOff) RequestClock(ms int64) {
	if !c.requested {
		c.request = ms
		c.requested = true
	}
}

func (c *cutOff) asOf(nowMs int64) int64 {
	if !c.fixed {
		c.ms = nowMs
		c.fixed = true
	}
	return c.ms
}
