package checker

import (
	"time"

	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/ops"
)

// clocksDiffer is Config.ClocksDiffer of runs of processes: a node leads whose clock is 3 s off,
// before or after one whose clock is 3 s off the other way.
const clocksDiffer = 7 * time.Second

// note keeps when an object was first to be committed: its batches may be there since.
func (o *owned) note(r *history.Record) error {
	if r.Op != "commit-file" {
		return nil
	}
	return decoded(r, func(q *ops.CommitFileRequest, _ *ops.CommitFileResponse) {
		if _, again := o.sent[q.ObjectKey]; !again {
			o.sent[q.ObjectKey] = r.Invoke
		}
	})
}

// advance takes in a log start, which is never set back. Where only time removes records, it
// must have been theirs by the history's clock, which nobody sets.
func (o *owned) advance(line int, r *history.Record, at ops.LogRef, start int64) {
	l, keep := o.log(at.TopicID, at.Partition), o.topics[at.TopicID].keep
	l.start = max(l.start, start)
	if keep == 0 {
		return
	}
	for ; l.expired < len(l.batches) && l.batches[l.expired].last < l.start; l.expired++ {
		b := &l.batches[l.expired]
		if age := time.Duration(r.Return - b.sent); age < keep-o.config.ClocksDiffer {
			o.v.fail(CheckRetention, []int{b.line, line},
				"the batch at offset %d of partition %d is gone after %s, and was to be kept for %s",
				b.base, at.Partition, round(age), keep)
		}
		o.v.Expired++
	}
}
