package workload

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// firstInTurn is the first id of the brokers that work in turn.
const firstInTurn = 100

// tiers is an ensemble whose members insist, and work one after the other. So it knows what
// remote storage truly holds of its topic, of which brokers know but the offsets that are listed
// there. It writes down which records go that nobody has any more.
type tiers struct {
	*ensemble
	topic store.TopicID // that it looked at last
	logs  [switchedLogs]tiered
	files int

	pruned  int // batches that are in remote storage alone
	blocked int // times that nothing was done until remote storage is clean
}

// tiered is a partition as it truly is in remote storage and in the state.
type tiered struct {
	copied int64 // remote storage has the log's own records below this offset
	stray  int64 // it lists other records below this one, which have the log's offsets; 0: none
	end    int64 // of the diskless log, 0 before its first batch
	left   []kept
}

// kept is an acknowledged diskless batch that nobody has found gone.
type kept struct{ base, end int64 }

// highest is the last offset that remote storage lists.
func (t *tiered) highest() int64 { return max(t.copied, t.stray) - 1 }

func newTiers(w *Workload) *tiers {
	t := &tiers{ensemble: newEnsemble(w, firstInTurn)}
	t.tiers, t.operator.insists = t, true
	for _, b := range t.brokers {
		b.insists = true
	}
	return t
}

// run works until the run ends.
func (t *tiers) run(ctx context.Context) {
	for t.operator.rests(ctx) {
		for _, b := range t.brokers {
			b.step(ctx)
		}
		t.use(ctx)
		if t.operator.chance(0.5) { // a topic is used for a while
			t.operate(ctx)
		}
	}
}

// leave deletes the topic that there was.
func (t *tiers) leave(ctx context.Context) {
	if topic, ok := t.latest(); ok {
		send(ctx, &t.operator, api.ControlPlane.DeleteTopics, &ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{topic}})
	}
	t.topics, t.logs = nil, [switchedLogs]tiered{}
}

// upload copies a prefix, and returns what is listed then. Where other records are listed,
// copying goes on behind those.
func (t *tiers) upload(p *ops.DescribedPartition) (highest int64) {
	l := &t.logs[p.Partition]
	if l.stray == 0 {
		l.copied = max(l.copied, p.ClassicToDisklessStartOffset)
	}
	return l.highest()
}

// replaced is for partitions that took a leader from outside the ISR: it lacks records which
// the one before had copied.
func (t *tiers) replaced(before, after *ops.DescribePartitionsResponse) {
	if before == nil || after == nil {
		return
	}
	for i, p := range after.Responses {
		if p.Leader >= 0 && !slices.Contains(before.Responses[i].ISR, p.Leader) {
			t.logs[i] = tiered{copied: lowestSeal / 2, stray: highestSeal + between(t.operator.random, 1, 10)}
		}
	}
}

// sealed is for a seal without the leader: remote storage lists what is above it.
func (t *tiers) sealed(q *ops.OverrideSwitchRequest, answer *ops.OverrideSwitchResponse) {
	t.expect(answer.Error == ops.None, "seal partition %d at %d: %s %s", q.Partition, q.SealOffset, answer.Error, answer.Message)
	l := &t.logs[q.Partition]
	if answer.Error == ops.None && q.SealOffset < q.LogEndOffset {
		l.copied, l.stray = q.SealOffset, max(l.stray, q.LogEndOffset)
	}
}

// clean deletes what remote storage has of other records.
func (t *tiers) clean(p int32) {
	t.blocked++
	t.logs[p].stray = 0
}

// use writes to the partitions that are sealed, prunes them by what remote storage lists,
// and looks at what is left.
func (t *tiers) use(ctx context.Context) {
	answer := t.describe(ctx, &t.operator)
	if answer == nil {
		return
	}
	var sealed []ops.DescribedPartition
	for _, p := range answer.Responses {
		l := &t.logs[p.Partition]
		t.topic = p.TopicID
		t.expect(p.Error == ops.None, "partition %d: %s", p.Partition, p.Error)
		t.expect(!p.ClassicPrefixInRemoteStorage || l.copied >= p.ClassicToDisklessStartOffset,
			"partition %d: its prefix below %d may leave the local disks, and remote storage has the log's own records below %d only",
			p.Partition, p.ClassicToDisklessStartOffset, l.copied)
		if p.ClassicToDisklessStartOffset >= 0 {
			sealed = append(sealed, p)
		}
	}
	if len(sealed) == 0 {
		return
	}
	t.produce(ctx, sealed)
	if t.operator.chance(0.5) {
		t.copy(sealed)
		t.prune(ctx, sealed)
	}
	t.count(ctx, sealed)
}

func (t *tiers) produce(ctx context.Context, sealed []ops.DescribedPartition) {
	t.files++
	q := &ops.CommitFileRequest{ObjectKey: fmt.Sprintf("tiered/%06d", t.files), Format: 1, UploaderBrokerID: firstInTurn}
	for _, p := range sealed {
		b := ops.PlainBatch(t.topic, p.Partition, between(t.operator.random, 1, 5)).At(q.FileSize, 100)
		q.Batches = append(q.Batches, b)
		q.FileSize += b.ByteSize
	}
	answer := send(ctx, &t.operator, api.ControlPlane.CommitFile, q)
	if answer == nil {
		return
	}
	for i, a := range answer.Batches {
		l := &t.logs[a.Partition]
		if l.end == 0 {
			l.end = sealed[i].ClassicToDisklessStartOffset
		}
		t.expect(a.Error == ops.None && a.AssignedBaseOffset == l.end, "partition %d: %s at offset %d, the log ended at %d",
			a.Partition, a.Error, a.AssignedBaseOffset, l.end)
		next := l.end + q.Batches[i].LastOffset + 1
		l.left, l.end = append(l.left, kept{l.end, next}), next
	}
}

// copy takes diskless batches into remote storage, which goes on behind what is listed
// there: nothing is copied while that is something else.
func (t *tiers) copy(sealed []ops.DescribedPartition) {
	for _, p := range sealed {
		if l := &t.logs[p.Partition]; l.stray == 0 && p.ClassicPrefixInRemoteStorage && len(l.left) > 0 {
			l.copied = max(l.copied, l.left[t.operator.random.IntN(len(l.left))].end)
		}
	}
}

// prune says what remote storage lists. Where that may be other records than the log's, an
// operator deletes those sooner or later.
func (t *tiers) prune(ctx context.Context, sealed []ops.DescribedPartition) {
	q := &ops.PruneDisklessLogsRequest{}
	for _, p := range sealed {
		q.Requests = append(q.Requests,
			ops.PruneLog{TopicID: t.topic, Partition: p.Partition, HighestRemoteOffset: t.logs[p.Partition].highest()})
	}
	answer := send(ctx, &t.operator, api.ControlPlane.PruneDisklessLogs, q)
	if answer == nil {
		return
	}
	for _, a := range answer.Responses {
		l := &t.logs[a.Partition]
		t.expect(a.Error == ops.None || a.Error == ops.OffsetOutOfRange && l.highest() >= l.end, "prune partition %d: %s",
			a.Partition, a.Error)
		if a.Blocked && t.operator.chance(0.3) {
			t.ensemble.clean(ctx, t.topic, a.Partition)
		}
	}
}

// count finds the batches that are gone: remote storage must have them.
func (t *tiers) count(ctx context.Context, sealed []ops.DescribedPartition) {
	where, q := &ops.GetLogInfoRequest{}, &ops.FindBatchesRequest{FetchMaxBytes: math.MaxInt32}
	for _, p := range sealed {
		where.Requests = append(where.Requests, ops.LogRef{TopicID: t.topic, Partition: p.Partition})
	}
	info := send(ctx, &t.operator, api.ControlPlane.GetLogInfo, where)
	if info == nil {
		return
	}
	for i, l := range info.Responses {
		q.Requests = append(q.Requests, findFrom(where.Requests[i], max(l.LogStartOffset, sealed[i].ClassicToDisklessStartOffset)))
	}
	found := send(ctx, &t.operator, api.ControlPlane.FindBatches, q)
	if found == nil {
		return
	}
	for _, f := range found.Responses {
		l := &t.logs[f.Partition]
		t.expect(f.Error == ops.None && f.HighWatermark == l.end, "partition %d: %s, it ends at %d, and ended at %d",
			f.Partition, f.Error, f.HighWatermark, l.end)
		l.left = slices.DeleteFunc(l.left, func(k kept) bool {
			if slices.ContainsFunc(f.Batches, func(b ops.FoundBatch) bool { return b.BaseOffset == k.base }) {
				return false
			}
			t.expect(k.end <= l.copied,
				"partition %d: the batch at offset %d is gone, and remote storage has the log's own records below %d only",
				f.Partition, k.base, l.copied)
			t.pruned++
			return true
		})
	}
}
