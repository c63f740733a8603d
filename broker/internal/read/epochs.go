package read

import (
	"context"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/ops"
)

// Fence compares the client's current leader epoch with the real one, and returns the error code. A negative epoch is not checked.
func Fence(clientEpoch, current int32) int16 {
	switch {
	case clientEpoch < 0 || clientEpoch == current:
		return 0
	case clientEpoch < current:
		return kerr.FencedLeaderEpoch.Code
	}
	return kerr.UnknownLeaderEpoch.Code
}

// found reports whether the latest query found the log.
func (c *cursor) found() bool { return c.code == 0 || c.code == kerr.OffsetOutOfRange.Code }

// currentEpoch also considers the log's epochs, which may come from the leader and be newer than this node's state.
func (c *cursor) currentEpoch(known int32) int32 { return max(known, c.epochs.Latest().Epoch) }

// epochEnd is -1, -1 for an epoch that is negative or has not begun.
func (c *cursor) epochEnd(epoch, current int32) (int32, int64) {
	switch {
	case epoch < 0 || epoch > current:
		return -1, -1
	case epoch == current:
		return epoch, c.highWatermark
	}
	return c.epochs.End(epoch, c.highWatermark)
}

// EpochLookup asks where a leader epoch ends in a log.
type EpochLookup struct {
	Log ops.LogRef
	// Current is the client's current leader epoch, and Asked the epoch whose end it wants.
	Current, Asked int32

	// The result: the newest epoch that is not above Asked, and its end offset; -1 if there is none.
	Epoch int32
	End   int64
	Code  int16
}

// EpochEnds resolves the lookups linearizably, because a client treats an end below its position as truncation.
func (r *Reader) EpochEnds(ctx context.Context, lookups []EpochLookup) {
	cursors := make([]*cursor, len(lookups))
	for i := range lookups {
		cursors[i] = &cursor{log: lookups[i].Log, offset: -1} // out of range, which returns the log's offsets and no rows
	}
	r.query(ctx, cursors, rowLimits{rows: 1})
	known := r.config.LeaderEpoch()
	for i, c := range cursors {
		l := &lookups[i]
		current := c.currentEpoch(known)
		l.Epoch = -1
		l.End = -1
		l.Code = c.code
		if !c.found() {
			continue
		}
		if l.Code = Fence(l.Current, current); l.Code == 0 {
			l.Epoch, l.End = c.epochEnd(l.Asked, current)
		}
	}
}

// checkEpochs validates the client's leader epochs, and withholds the rows if the client has missed a restore.
func (p *partition) checkEpochs(known int32) {
	p.diverging = nil
	if !p.found() {
		return
	}
	current := p.currentEpoch(known)
	if code := Fence(p.clientEpoch, current); code != 0 {
		p.fail(code)
		return
	}
	if p.lastFetchedEpoch < 0 {
		return
	}
	switch epoch, end := p.epochEnd(p.lastFetchedEpoch, current); {
	case epoch < 0 || p.offset < p.logStart:
		p.code = kerr.OffsetOutOfRange.Code
		p.rows = nil
	case epoch == current && p.awaitsCopy():
	case epoch < p.lastFetchedEpoch || end < p.fetchOffset:
		p.code = 0
		p.rows = nil
		p.diverging = &kmsg.FetchResponseTopicPartitionDivergingEpoch{Epoch: epoch, EndOffset: end}
	}
}

// currentLeaders is what a response tells a client with an old epoch or an old leader, to spare it a Metadata request (KIP-951).
type currentLeaders struct {
	cluster.Leaders
	epoch int32
}

// needsLeader reports whether the partition's error makes its client look for the leader.
func (p *partition) needsLeader() bool {
	return (p.code == kerr.FencedLeaderEpoch.Code || p.code == kerr.NotLeaderForPartition.Code) && p.topic.info != nil
}

// leadersFor is empty unless a partition needs its leader.
func (f *fetch) leadersFor(partitions []*partition) currentLeaders {
	for _, p := range partitions {
		if p.needsLeader() && f.request.IsFlexible() {
			return currentLeaders{f.client.Leaders(f.ctx), p.currentEpoch(f.reader.config.LeaderEpoch())}
		}
	}
	return currentLeaders{}
}

// The tags of a response's partition, and of the response.
const (
	tagDivergingEpoch = 0
	tagCurrentLeader  = 1
	tagNodeEndpoints  = 0
)

// endPartition writes a partition's tagged fields.
func (e *encoder) endPartition(p *partition) {
	switch {
	case p.diverging != nil && e.flexible:
		e.endWithTag(tagDivergingEpoch, append(kbin.AppendInt64(kbin.AppendInt32(nil, p.diverging.Epoch), p.diverging.EndOffset), 0))
	case p.needsLeader() && len(e.leaders.Leaders) > 0:
		leader := e.leaders.Of(p.topic.info, p.index).ID
		e.endWithTag(tagCurrentLeader, append(kbin.AppendInt32(kbin.AppendInt32(nil, leader), e.leaders.epoch), 0))
	default:
		e.endStruct()
	}
}

// endResponse writes the addresses of the leaders that partitions may have named.
func (e *encoder) endResponse() {
	if len(e.leaders.Leaders) == 0 || e.Version < firstNodeEndpoints {
		e.endStruct()
		return
	}
	value := kbin.AppendCompactArrayLen(nil, len(e.leaders.Leaders))
	for _, b := range e.leaders.Leaders {
		value = kbin.AppendInt32(kbin.AppendCompactString(kbin.AppendInt32(value, b.ID), b.Host), b.Port)
		value = append(kbin.AppendCompactNullableString(value, b.Zone()), 0)
	}
	e.endWithTag(tagNodeEndpoints, value)
}

func (e *encoder) endWithTag(tag byte, value []byte) {
	e.buf = append(kbin.AppendUvarint(append(e.buf, 1, tag), uint32(len(value))), value...)
	e.flush()
}
