package copier

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	// objectBytes ends an object early. It is a little below fetchBytes, so that one full response makes one.
	objectBytes = 7 << 20
	// rowBytes ends a row. A consumer's first fetch downloads a whole one.
	rowBytes = 1 << 20
)

// object is the chunks of one commit.
type object struct {
	chunks       []*chunk // one for each partition
	byPartition  map[*partition]*chunk
	bytes, items int

	request  ops.CommitCopyRequest
	uploaded chan error
}

func newObject() *object {
	return &object{byPartition: map[*partition]*chunk{}, uploaded: make(chan error, 1)}
}

// add joins the chunks of a partition, so that they share a row.
func (o *object) add(next *chunk) {
	o.items += next.items()
	o.bytes += next.bytes
	c := o.byPartition[next.partition]
	if c == nil {
		o.chunks = append(o.chunks, next)
		o.byPartition[next.partition] = next
		return
	}
	o.items--
	c.partition.pending.Add(-1)
	c.batches = append(c.batches, next.batches...)
	c.bytes += next.bytes
	c.logStart = max(c.logStart, next.logStart)
	c.stop = cmp.Or(c.stop, next.stop)

	to := &c.commit
	from := &next.commit
	to.SourceLeaderEpoch = max(to.SourceLeaderEpoch, from.SourceLeaderEpoch)
	to.CaughtUp = to.CaughtUp || from.CaughtUp
	to.DirectWrite = to.DirectWrite || from.DirectWrite
	to.Transactions = append(to.Transactions, from.Transactions...)
	to.ProducerStates = append(to.ProducerStates, from.ProducerStates...)
}

// build returns the object's content, and fills its request but for the key.
func (o *object) build() (content []byte, atTail bool) {
	slices.SortStableFunc(o.chunks, func(a, b *chunk) int { return a.partition.log.Compare(b.partition.log) })
	content = make([]byte, 0, o.bytes)
	atTail = true
	for _, c := range o.chunks {
		if c.needsCommit() {
			content = c.appendRows(content)
			atTail = atTail && c.commit.CaughtUp
			c.commit.ProducerStates = latestStates(c.commit.ProducerStates)
			o.request.Partitions = append(o.request.Partitions, c.commit)
		}
	}
	o.request.FileSize = int64(len(content))
	return content, atTail
}

// appendRows releases the batches, and with them the responses that they lie in. A row without records has the
// timestamp 0, as after compaction: with NoTimestamp, lookups by time would stop there.
func (c *chunk) appendRows(content []byte) []byte {
	var row *ops.CopiedRow
	var latest int64
	next := c.commit.BaseOffset
	for _, b := range c.batches {
		if row == nil || row.ByteSize >= rowBytes {
			c.commit.Rows = append(c.commit.Rows, ops.CopiedRow{ByteOffset: int64(len(content))})
			row = &c.commit.Rows[len(c.commit.Rows)-1]
			latest = recordbatch.NoTimestamp
		}
		next += int64(b.LastDelta()) + 1
		row.LastOffset = next - 1
		row.ByteSize += int64(len(b))
		if b.Count() > 0 { // Kafka leaves an emptied batch the time of its records
			latest = max(latest, b.MaxTimestamp())
			row.MaxTimestamp = latest
		}
		content = append(content, b...)
	}
	c.batches = nil
	return content
}

// latestStates keeps the last states of each producer, as many as the control plane remembers.
func latestStates(states []ops.ProducerState) []ops.ProducerState {
	following := map[int64]int{}
	for _, s := range states {
		following[s.ProducerID]++
	}
	return slices.DeleteFunc(states, func(s ops.ProducerState) bool {
		following[s.ProducerID]--
		return following[s.ProducerID] >= store.MaxProducerEntries
	})
}
