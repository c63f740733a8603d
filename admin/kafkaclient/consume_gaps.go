package kafkaclient

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A copy or an export with a hole must not pass for complete.

// noteResets looks for partitions in which the reader was out of range. The client library goes on at the log start without a word.
func (r *consumer) noteResets(fetches kgo.Fetches) {
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		r.mu.Lock()
		defer r.mu.Unlock()
		next, isRead := r.next[p.Partition]
		if !isRead || next < 0 || len(p.Records) == 0 {
			return
		}
		first := p.Records[0].Offset
		if first >= next || next <= p.HighWatermark {
			r.warnOfDeleted(p.Partition, next, min(p.LogStartOffset, first))
			return
		}
		r.next[p.Partition] = first // or a group would keep its commit, and later skip the records below it
		r.Warn(fmt.Sprintf("offset %d is beyond the end of partition %d, so it is read from offset %d", next, p.Partition, first))
	})
}

// warnOfDeleted names the offsets [from, to) once.
func (r *consumer) warnOfDeleted(partition int32, from, to int64) {
	from = max(from, r.deletedBelow[partition])
	if r.UntilEnd {
		to = min(to, r.spans[partition].end)
	}
	if from >= to {
		return
	}
	r.deletedBelow[partition] = to
	r.Warn(fmt.Sprintf("offsets %d to %d of partition %d were deleted before they were read", from, to-1, partition))
}

// warnOfUnreadable reports an offset that the broker cannot read, once. The client library retries such a fetch silently.
func (r *consumer) warnOfUnreadable(partition int32, offset int64) {
	if reported, ok := r.unreadableAt[partition]; ok && reported == offset {
		return
	}
	r.unreadableAt[partition] = offset
	r.Warn(fmt.Sprintf("the broker cannot read offset %d of partition %d (KAFKA_STORAGE_ERROR); still trying: "+
		"cpnode cluster status shows the cause", offset, partition))
}

// warnOfUnstableEnd is for a reader of committed records that stops at the end, which is then the oldest open transaction.
func (r *consumer) warnOfUnstableEnd(all map[int32]span) {
	if behind := r.unstableOffsets(r.spans, all); behind > 0 {
		r.Warn(fmt.Sprintf("%d offsets of topic %s are behind an open transaction, and are not read; cpnode txn list shows it",
			behind, r.Topic))
	}
}

// unstableOffsets counts the offsets between the last stable offset and the end of each selected partition.
func (r *consumer) unstableOffsets(stable, all map[int32]span) (count int64) {
	for partition, s := range only(stable, r.Partitions) {
		count += max(all[partition].end-s.end, 0)
	}
	return count
}

const stallCheckInterval = 15 * time.Second

// warnOfStall reports, once, that an idle consumer without an end is waiting for an open transaction.
func (r *consumer) warnOfStall(ctx context.Context) {
	if !r.ReadCommitted || r.stallReported || time.Now().Before(r.nextStallCheck) {
		return
	}
	r.nextStallCheck = time.Now().Add(stallCheckInterval)
	ctx, cancel := context.WithTimeout(ctx, idleTime)
	defer cancel()
	// The ends are listed first, so that records which arrive between the two requests do not count as unstable.
	all, allErr := r.client.spans(ctx, false, r.Topic)
	stable, stableErr := r.client.spans(ctx, true, r.Topic)
	if allErr != nil || stableErr != nil { // whenIdle reports an outage
		return
	}
	if behind := r.unstableOffsets(stable[r.Topic], all[r.Topic]); behind > 0 {
		r.stallReported = true
		r.Warn(fmt.Sprintf("%d offsets of topic %s are behind an open transaction, and are read when it ends; cpnode txn list shows it",
			behind, r.Topic))
	}
}

// correctCommits ends a group's run to the end. A commit beyond the end counts as finished there, perhaps before any record has
// shown that it is out of range, and the group would later skip all records below it.
func (r *consumer) correctCommits(ctx context.Context) error {
	r.mu.Lock()
	ahead := maps.Clone(r.next)
	r.mu.Unlock()
	maps.DeleteFunc(ahead, func(partition int32, next int64) bool { return next <= r.spans[partition].end })
	if r.Group == "" || len(ahead) == 0 {
		return nil
	}
	spans, err := r.client.spans(ctx, false, r.Topic) // another member may have read records that came after the start
	if err != nil {
		return err
	}
	starts := map[int32]int64{}
	for partition, next := range ahead {
		if now, known := spans[r.Topic][partition]; known && next > now.end {
			starts[partition] = now.start
			r.Warn(fmt.Sprintf("offset %d is beyond the end of partition %d, so group %s is set to offset %d",
				next, partition, r.Group, now.start))
		}
	}
	if len(starts) == 0 {
		return nil
	}
	return r.commit(ctx, starts)
}
