package share

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/read"
)

// The values of a ShareFetch's ShareAcquireMode.
const (
	batchOptimized = 0
	recordLimit    = 1
)

// allowance is what a fetch may still acquire.
type allowance struct {
	records, bytes int64
	// exact stops at records even inside a batch.
	exact bool
	// rangeSize is the length at which a range of acquired records ends with its batch.
	rangeSize int64
	// used is false until a batch is taken. As in Kafka, the first is sent whatever its size.
	used bool
}

// acquisition is what a fetch got of one partition.
type acquisition struct {
	batches     [][]byte
	bytes       int
	ranges      []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord
	records     int64
	holderEpoch int64
}

// acquirer chooses the records of one partition for one fetch.
type acquirer struct {
	*partition
	acquisition
	allowance *allowance
	lock      delivery
	room      int64           // in the window, up to the lock limit
	batch     *read.FeedBatch // that was taken last
	// retries is how many more records may join those that have failed repeatedly; noLimit if it has none of them.
	retries int64
}

// acquire locks the lowest available offsets for a member, as far as they are buffered.
func (p *partition) acquire(m *member, a *allowance) acquisition {
	now := time.Now()
	lock := delivery{state: acquired, owner: m, since: now, expires: now.Add(p.group.settings.LockDuration)}
	q := acquirer{partition: p, allowance: a, lock: lock, room: p.maxLocks() - p.window.size(), retries: noLimit}
	for offset, more := p.window.start, true; more; {
		offset, more = q.take(p.window.nextAvailable(offset))
	}
	q.notePortion()
	p.window.normalize()
	p.buffer.prune(&p.window)
	if q.records == 0 {
		return acquisition{}
	}
	if q.retries != noLimit { // no other partition may add to the response
		a.records = 0
	}
	p.skipUndeliverable()
	p.expireAt(lock.expires)
	if p.group.holder.isOverBudget() {
		p.buffer.clear()
	}
	m.locked[p.log] = struct{}{}
	p.group.holder.metrics.acquired.Add(float64(q.records))
	q.acquisition.holderEpoch = p.holderEpoch
	return q.acquisition
}

// take acquires the part of an available run that lies in one batch, and returns the offset after it.
func (q *acquirer) take(r run) (next int64, more bool) {
	batch := q.buffer.at(r.first)
	if batch == nil {
		return 0, false
	}
	next, hasRecords := batch.Stretch(r.first)
	next = min(next, r.next)
	if !hasRecords {
		q.window.set(r.first, next, delivery{state: skipped})
		q.group.holder.writer.enqueue(q.partition)
		return next, true
	}
	records := min(next-r.first, q.limit(&r, batch))
	if records <= 0 {
		return 0, false
	}
	if r.next == noLimit {
		q.room -= records
	}
	q.lock.count = r.count + 1
	q.lock.portion = r.portion
	q.window.set(r.first, r.first+records, q.lock)
	q.add(batch, r.first, records)
	return r.first + records, true
}

// limit is how many records of a run and a batch may be acquired.
func (q *acquirer) limit(r *run, batch *read.FeedBatch) int64 {
	a := q.allowance
	isNew := r.next == noLimit
	if batch != q.batch && (a.records <= 0 || (isNew && q.room <= 0) || (a.used && int64(len(batch.Bytes)) > a.bytes)) {
		return 0
	}
	limit := q.retryLimit(r)
	switch {
	case isNew && a.exact:
		return min(limit, a.records, q.room)
	case isNew:
		return min(limit, q.room+maxWindow-q.maxLocks())
	case a.exact:
		return min(limit, a.records)
	}
	return limit
}

func (q *acquirer) add(batch *read.FeedBatch, first, records int64) {
	a := q.allowance
	last := len(q.ranges) - 1
	joins := last >= 0 && q.ranges[last].LastOffset+1 == first && q.ranges[last].DeliveryCount == q.lock.count
	if joins && (batch == q.batch || a.exact || first-q.ranges[last].FirstOffset < a.rangeSize) {
		q.ranges[last].LastOffset += records
	} else {
		q.ranges = append(q.ranges, kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{
			FirstOffset: first, LastOffset: first + records - 1, DeliveryCount: q.lock.count,
		})
	}
	if batch != q.batch {
		q.batch = batch
		q.batches = append(q.batches, batch.Bytes)
		q.bytes += len(batch.Bytes)
		a.bytes -= int64(len(batch.Bytes))
		a.used = true
	}
	if q.retries != noLimit {
		q.retries -= records
	}
	q.records += records
	a.records -= records
}

// notePortion remembers with how many others a record was delivered the first time.
func (q *acquirer) notePortion() {
	for _, r := range q.ranges {
		if r.DeliveryCount == 1 {
			q.lock.count = 1
			q.lock.portion = int32(r.LastOffset + 1 - r.FirstOffset)
			q.window.set(r.FirstOffset, r.LastOffset+1, q.lock)
		}
	}
}
