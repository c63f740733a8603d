package read

import (
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

// Compaction and restores cover offsets without records with empty batches. Responses leave them out: given only those,
// librdkafka doubles its fetch size until it reports an error, and kafkajs does not move. One is sent where nothing
// readable follows, since Kafka Streams and Connect wait until their position has reached the end.

// maxGapLookups bounds the lookups of a fetch that finds only empty batches. The next fetch continues where it ended.
const maxGapLookups = 16

// gap is the latest run of empty batches that a partition has met. No fetch reads it again.
type gap struct {
	log   ops.LogRef
	epoch int32 // a restore may give the offsets to other records
	from  int64
	last  placedBatch
	sent  bool
}

func (b placedBatch) empty() bool { return len(b.Batch) == recordbatch.HeaderBytes && b.Count() == 0 }

// mayBeEmpty is true for every row that has only empty batches, and for few others.
func (r row) mayBeEmpty() bool {
	return r.BatchMaxTimestamp <= 0 && r.ByteSize%recordbatch.HeaderBytes == 0
}

// noteGap records an empty batch that was read at the offset from.
func (p *partition) noteGap(b placedBatch, from int64, epoch int32) {
	if p.gap == nil || p.gap.last.next() != from {
		p.gap = &gap{log: p.log, epoch: epoch, from: min(b.offset, from)}
	}
	b.Batch = slices.Clone(b.Batch)
	p.gap.last = b
	p.gap.sent = false
}

// skipGap puts the cursor at the fetch offset, or after the gap that contains it.
func (p *partition) skipGap(epoch int32) {
	if p.gap != nil && (p.gap.log != p.log || p.gap.epoch != epoch || p.fetchOffset >= p.gap.last.next()) {
		p.gap = nil
	}
	if p.offset = p.fetchOffset; p.gap != nil && p.offset >= p.gap.from {
		p.offset = p.gap.last.next()
	}
}

// endsInGap reports whether a response that has reached next needs an empty batch to move the client to the end of the log.
func (p *partition) endsInGap(next int64) bool {
	return p.gap != nil && p.code == 0 && p.diverging == nil && next == p.gap.last.next() && next >= p.end()
}

// collect reads and chooses the record batches of the response. It looks up more rows while it finds only empty batches.
func (f *fetch) collect() (sent int64, behind bool) {
	for lookups, began := 1, time.Now(); ; lookups++ {
		f.read()
		sent, behind = f.fill()
		if sent > 0 || lookups == maxGapLookups || time.Since(began) > storeWait ||
			slices.ContainsFunc(f.session.active, func(p *partition) bool { return p.code != 0 || p.diverging != nil }) {
			return sent, behind
		}
		inGap := filter(f.session.active, func(p *partition) bool {
			return p.gap != nil && p.gap.from <= p.offset && p.offset < p.gap.last.next()
		})
		if len(inGap) == 0 {
			return sent, behind
		}
		f.lookUpRows(inGap)
	}
}
