package merge

import (
	"errors"
	"strings"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	// batchBytes is how large a merged batch gets.
	batchBytes = 4 << 20
	// fewest batches are merged where more may come to be merged with them: with three
	// levels of 32 into 1 a year of one commit a second ends as less than 1,000.
	fewest = 32
	// worth is how many batches one must replace on average to be worth copying them. A
	// log of more than crowded batches is merged at any price.
	worth, crowded = 8, 50_000

	planBatches = 16_384 // that one object replaces
	planLogs    = 10_000 // looked at in one transaction
)

// plan is one object to write.
type plan struct {
	runs    []run
	bytes   int64
	batches int
	more    bool // a log has more to merge than the object had room for
}

// run is consecutive batches of a log that one replaces.
type run struct {
	log   ops.LogRef
	first uint64
	bytes int64
	parts []part
	full  bool // no other batch can join them
}

// part is where the records of one batch lie, and where they go.
type part struct {
	key        string
	from, size int64
	at         int64 // in the new object
	appended   int64 // time that all records have, or none
}

const none = -1

// stays says whether the run is one batch that is left where it is, so that those behind it
// can be merged.
func (r *run) stays() bool { return r.full && len(r.parts) == 1 }

// planner looks for work from one log on.
type planner struct {
	prefix   string // of the keys of objects whose content is known
	before   int64  // when batches must have been appended
	maxBytes int64
	lost     map[string]bool // objects that cannot be read
	next     store.LogKey    // behind which to go on
	looked   int
	plan     plan
}

// errEnough ends a walk over the logs.
var errEnough = errors.New("enough")

// find fills a plan, and says whether all logs were looked at.
func (p *planner) find(tx *store.ReadTx) (ended bool, err error) {
	if tx.Meta().FeatureLevel < ops.MergesLevel {
		return true, nil
	}
	p.plan, p.looked = plan{}, 0
	if err = p.topic(tx, p.next.Topic, p.next.Partition); err == nil {
		err = tx.Topics(p.next.Topic, func(id store.TopicID, t *store.Topic) (bool, error) {
			if t.Deleted {
				return true, nil
			}
			return true, p.topic(tx, id, -1)
		})
	}
	if errors.Is(err, errEnough) {
		return false, nil
	}
	return true, err
}

// topic looks at the logs of a topic above a partition.
func (p *planner) topic(tx *store.ReadTx, id store.TopicID, after int32) error {
	return tx.LogsOfTopic(id, after, func(k store.LogKey, l *store.Log) (bool, error) {
		if p.room() == 0 || p.looked == planLogs {
			return false, errEnough
		}
		p.looked++
		if !l.Deleted {
			if err := p.log(tx, k, l); err != nil {
				return false, err
			}
		}
		p.next = k
		return true, nil
	})
}

// log adds what can be merged of a log. Where others have left it too little room it is enough:
// the next object begins with it.
func (p *planner) log(tx *store.ReadTx, k store.LogKey, l *store.Log) error {
	before, full := len(p.plan.runs), false
	for level := store.MergeLevels - 1; level >= 0; level-- {
		more, err := p.level(tx, k, l, level)
		if err != nil {
			return err
		}
		full = full || more
	}
	if full && before > 0 && len(p.plan.runs) == before {
		return errEnough
	}
	p.plan.more = p.plan.more || full
	return nil
}

// room is how many more batches the object may replace.
func (p *planner) room() int {
	if p.plan.bytes+batchBytes > p.maxBytes {
		return 0
	}
	return planBatches - p.plan.batches
}

// level adds the runs of one level of a log, if they are worth it, and says whether there was
// no room for more.
func (p *planner) level(tx *store.ReadTx, k store.LogKey, l *store.Log, n int) (more bool, err error) {
	if l.BatchesOfLevel(n) < worth {
		return false, nil
	}
	runs, more, err := p.runs(tx, k, l, n)
	if last := len(runs) - 1; last >= 0 && !runs[last].full && len(runs[last].parts) < fewest {
		runs = runs[:last]
	}
	batches := 0
	for i := range runs {
		batches += len(runs[i].parts)
	}
	if err != nil || batches < worth*len(runs) && l.Batches() <= crowded {
		return false, err
	}
	for i := range runs {
		p.add(&runs[i])
	}
	return more, nil
}

// runs parts the oldest batches of a level into runs. It ends at the first one that is too
// young, inline, or whose object others wrote, and says whether it ended for want of room.
func (p *planner) runs(tx *store.ReadTx, k store.LogKey, l *store.Log, level int) (runs []run, more bool, err error) {
	room, bytes := p.room(), p.maxBytes-p.plan.bytes
	c := tx.LevelBatches(l, level)
	for c.Next() {
		b := c.Batch()
		if level <= 1 && b.LogAppendTimestamp > p.before { // a gathering lifts young batches by one level
			break
		}
		if inline, err := tx.IsInline(b); err != nil || inline {
			return runs, false, err
		}
		if room--; room < 0 || bytes < min(b.ByteSize, batchBytes) {
			return runs, true, nil
		}
		key, err := tx.ObjectKey(b.FileID)
		if err != nil {
			return nil, false, err
		}
		if !strings.HasPrefix(key, p.prefix) {
			break
		}
		alone := b.ByteSize > batchBytes || p.lost[key]
		if last := len(runs) - 1; last < 0 || runs[last].closed(b, alone) {
			runs = append(runs, run{log: ops.LogRef{TopicID: k.Topic, Partition: k.Partition}, first: b.ID, full: alone})
		}
		at := &runs[len(runs)-1]
		at.parts = append(at.parts, part{key: key, from: b.ByteOffset, size: b.ByteSize, appended: appended(b)})
		at.bytes += b.ByteSize
		if !alone {
			bytes -= b.ByteSize
		}
	}
	return runs, false, c.Err()
}

// closed says whether a batch begins another run.
func (r *run) closed(b *store.Batch, alone bool) bool {
	r.full = r.full || alone || len(r.parts) == ops.MaxReplaced || r.bytes+b.ByteSize > batchBytes
	return r.full
}

func appended(b *store.Batch) int64 {
	if b.TimestampType == store.TimestampTypeLogAppend {
		return b.LogAppendTimestamp
	}
	return none
}

func (p *planner) add(r *run) {
	p.plan.batches += len(r.parts)
	if !r.stays() {
		for i := range r.parts {
			r.parts[i].at = p.plan.bytes
			p.plan.bytes += r.parts[i].size
		}
	}
	p.plan.runs = append(p.plan.runs, *r)
}

// request asks for the object of a plan to be committed.
func (p *plan) request(key string) *ops.MergeBatchesRequest {
	r := &ops.MergeBatchesRequest{ObjectKey: key, Format: 1, UploaderBrokerID: none, FileSize: p.bytes, Batches: make([]ops.MergeBatch, len(p.runs))}
	for i := range p.runs {
		run := &p.runs[i]
		b := ops.MergeBatch{TopicID: run.log.TopicID, Partition: run.log.Partition, FirstBatchID: int64(run.first),
			Replaced: int64(len(run.parts)), ByteOffset: run.parts[0].at, ByteSize: run.bytes}
		if run.stays() {
			b.ByteOffset = none
		}
		r.Batches[i] = b
	}
	return r
}
