package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// BeforeGaps replaces each offset that is the end of the latest restore's offset gap by the start of that gap. A consumer gets no record
// in a gap, so a reader that waits for the record before such an offset would wait forever.
func BeforeGaps(ctx context.Context, client *kgo.Client, topic string, offsets map[int32]int64) map[int32]int64 {
	admin := kadm.NewClient(client)
	before := map[int32]int64{}
	must.Retry(ctx, "the offset gaps of "+topic, func() {
		described := must.Get(admin.Metadata(ctx, topic)).Topics[topic]
		must.Do(described.Err)
		for partition, offset := range offsets {
			before[partition] = offset
			gapEpoch := described.Partitions[partition].LeaderEpoch - 1
			if gapEpoch < 1 {
				continue
			}
			gap := epochEnd(ctx, admin, topic, partition, gapEpoch)
			start := epochEnd(ctx, admin, topic, partition, gapEpoch-1).EndOffset
			if gap.LeaderEpoch == gapEpoch && gap.EndOffset == offset && offset-start >= store.MinOffsetGap {
				before[partition] = start
			}
		}
	})
	return before
}

// RecordEnds returns the offset after the last record or marker of each partition. list is a method of kadm.Client that lists end offsets.
func RecordEnds(
	ctx context.Context, client *kgo.Client, topic string, list func(context.Context, ...string) (kadm.ListedOffsets, error),
) map[int32]int64 {
	ends := map[int32]int64{}
	must.Retry(ctx, "the end offsets of "+topic, func() {
		listed := must.Get(list(ctx, topic))
		must.Do(listed.Error())
		listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
	})
	return BeforeGaps(ctx, client, topic, ends)
}

func epochEnd(ctx context.Context, admin *kadm.Client, topic string, partition, epoch int32) kadm.OffsetForLeaderEpoch {
	var request kadm.OffsetForLeaderEpochRequest
	request.Add(topic, partition, epoch)
	end, found := must.Get(admin.OffsetForLeaderEpoch(ctx, request))[topic][partition]
	must.Hold(found && end.Err == nil, "the end of epoch %d: %v", epoch, end.Err)
	return end
}
