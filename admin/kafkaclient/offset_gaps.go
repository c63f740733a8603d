package kafkaclient

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/leaderepoch"
	"github.com/cpnode/cpnode/store"
)

// The Kafka protocol does not report the offset gaps of restores. Each gap has a leader epoch of its own, so the client finds the gaps in
// the history of epochs, and needs no HTTP address.

// leaderEpochs returns the history of leader epochs of each partition of a topic. A cluster that was never restored gets no request.
func (c *Client) leaderEpochs(ctx context.Context, topic *kmsg.MetadataResponseTopic) (map[int32]store.LeaderEpochs, error) {
	pending := map[int32]int32{} // by partition, the epoch whose start is looked up next
	for _, p := range topic.Partitions {
		if isRestoreEpoch(p.LeaderEpoch) {
			pending[p.Partition] = p.LeaderEpoch
		}
	}
	histories := map[int32]store.LeaderEpochs{}
	for len(pending) > 0 {
		ends, err := acrossFailover(ctx, func() (map[int32]kadm.OffsetForLeaderEpoch, error) {
			return c.previousEpochs(ctx, *topic.Topic, pending)
		})
		if err != nil {
			return nil, fmt.Errorf("looking up the offset gaps of topic %s: %w", *topic.Topic, err)
		}
		earlier := map[int32]int32{}
		for p, epoch := range pending {
			previous, ok := ends[p]
			if !ok || previous.EndOffset < 0 || previous.LeaderEpoch >= epoch {
				continue
			}
			histories[p] = slices.Insert(histories[p], 0, store.EpochStart{Epoch: epoch, StartOffset: previous.EndOffset})
			if isRestoreEpoch(previous.LeaderEpoch) {
				earlier[p] = previous.LeaderEpoch
			}
		}
		pending = earlier
	}
	return histories, nil
}

// isRestoreEpoch distinguishes the epochs of restores, which follow the clock, from Apache Kafka's epochs, which count elections.
func isRestoreEpoch(epoch int32) bool { return leaderepoch.BeganAt(epoch) >= 0 }

// previousEpochs returns for each partition the epoch before the given epoch, with its end offset. It fails if any partition does.
func (c *Client) previousEpochs(ctx context.Context, topic string, epochs map[int32]int32) (map[int32]kadm.OffsetForLeaderEpoch, error) {
	var request kadm.OffsetForLeaderEpochRequest
	for p, epoch := range epochs {
		request.Add(topic, p, epoch-1)
	}
	response, err := c.admin.OffsetForLeaderEpoch(ctx, request)
	for _, end := range response[topic] {
		err = cmp.Or(err, end.Err)
	}
	return response[topic], err
}

// shift returns the offset that is n records after offset, or before it if n is negative. The result stays within s.
func (r *partitionReader) shift(ctx context.Context, epochs store.LeaderEpochs, s span, offset, n int64) (int64, error) {
	if n < 0 {
		return s.clamp(epochs.OffsetBefore(offset, -max(n, -offset))), nil
	}
	for _, gap := range epochs.Gaps() {
		from := max(offset, gap.From)
		if gap.To <= offset || n < from-offset {
			continue
		}
		// The epochs alone must not decide that records are skipped. Only a fetch proves that the range has no records.
		records, err := acrossFailover(ctx, func() ([]*kgo.Record, error) {
			records, _, err := r.fetch(ctx, from)
			return records, err
		})
		if err != nil {
			return 0, fmt.Errorf("reading offset %d of %s-%d: %w", from, *r.topic.Topic, r.partition.Partition, err)
		}
		if len(records) == 0 || records[0].Offset >= gap.To {
			n -= from - offset
			offset = gap.To
		}
	}
	return s.clamp(offset + min(n, s.end-offset)), nil
}

// excludeGaps subtracts the offset gaps from the lag and from the change.
func (c *OffsetChange) excludeGaps(epochs store.LeaderEpochs) {
	c.LagRecords -= epochs.GapOffsets(c.NewOffset, c.NewOffset+c.LagRecords)
	c.crossedGaps = epochs.GapOffsets(c.Offset, c.NewOffset) - epochs.GapOffsets(c.NewOffset, c.Offset)
}

// excludeGapsOfCopy calls excludeGaps for the changes of PlanCopy.
func (c *Client) excludeGapsOfCopy(ctx context.Context, changes []OffsetChange) error {
	byTopic := map[string]map[int32]store.LeaderEpochs{}
	for i, change := range changes {
		if byTopic[change.Topic] == nil {
			topic, err := c.topicAcrossFailover(ctx, change.Topic, "read", false)
			if err != nil {
				return err
			}
			if byTopic[change.Topic], err = c.leaderEpochs(ctx, topic); err != nil {
				return err
			}
		}
		changes[i].excludeGaps(byTopic[change.Topic][change.Partition])
	}
	return nil
}
