package topicadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/internal/base/words"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
)

// The estimates of one Planner share a time budget, so that neither many topics nor a slow object store can hold up a change. After
// recordBudget they count only whole batches, which needs no object store. After batchBudget no further estimate begins.
const recordBudget, batchBudget = 5 * time.Second, 15 * time.Second

var errOverBudget = errors.New("the time for estimates is used up")

// expired estimates the records of a topic that are beyond its retention.
type expired struct {
	records int64
	// inWholeBatches counts the records whose whole batch is too old. Retention deletes the other records later.
	inWholeBatches int64
	// unchecked is why the records that share a batch with newer records were not counted, or nil.
	unchecked error
}

// reviewRetention adds a loss if the new config lets retention delete more records than the present config does.
func (p *Planner) reviewRetention(ctx context.Context, c *Change, t *ops.DescribeTopicResponse) error {
	if p.estimating >= batchBudget {
		c.Warnf(review.Unchecked, "retention may delete records of topic %s, which were not counted: %v", t.TopicName, errOverBudget)
		return nil
	}
	config := map[string]string{}
	maps.Copy(config, t.Config)
	maps.Copy(config, c.changedConfig())
	now := time.Now()
	defer func() { p.estimating += time.Since(now) }()
	after, err := p.countExpired(ctx, t, config, now)
	if err != nil {
		return err
	}
	if after.unchecked != nil {
		c.Warnf(review.Unchecked, "retention may also delete records of topic %s that share a batch with newer records, "+
			"which could not be counted: %v", t.TopicName, after.unchecked)
	}
	if after.records == 0 {
		return nil
	}
	before, err := p.countExpired(ctx, t, t.Config, now)
	if err != nil || after.records <= before.records {
		return err
	}
	c.LostRecords = after.records
	sentence := fmt.Sprintf("With this change, retention permanently deletes about %s of topic %s.",
		words.Counted(after.records, "record"), t.TopicName)
	if after.records > after.inWholeBatches {
		sentence += " Retention deletes whole batches, so the deletion may come later."
	}
	c.AddLoss(review.RetentionLoss, sentence)
	return nil
}

// countExpired estimates the records that a config's retention does not keep. now is when the topic's estimate began.
func (p *Planner) countExpired(
	ctx context.Context, t *ops.DescribeTopicResponse, config map[string]string, now time.Time,
) (expired, error) {
	var e expired
	if !topicconfig.HasCleanupPolicy(config, topicconfig.PolicyDelete) {
		return e, nil
	}
	keptBatches := make([]int64, len(t.Logs))
	keptRecords := keptBatches
	if ms := topicconfig.RetentionMs.Of(config); ms >= 0 && ms < now.UnixMilli() {
		var err error
		if keptBatches, err = p.firstKeptBatches(ctx, t, now.UnixMilli()-ms); err != nil {
			return e, err
		}
		reading, cancel := context.WithDeadlineCause(ctx, now.Add(recordBudget-p.estimating), errOverBudget)
		defer cancel()
		keptRecords, e.unchecked = p.firstKeptRecords(reading, t, now.UnixMilli()-ms, keptBatches)
	}
	maxBytes := topicconfig.RetentionBytes.Of(config)
	for i, l := range t.Logs {
		records := recordsBelow(&l, keptRecords[i])
		if maxBytes >= 0 && l.ByteSize > maxBytes { // as if all records had the same size
			excess := float64(l.ByteSize-maxBytes) / float64(l.ByteSize)
			records = max(records, int64(float64(recordsBelow(&l, l.HighWatermark))*excess))
		}
		e.records += records
		e.inWholeBatches += recordsBelow(&l, keptBatches[i])
	}
	return e, nil
}

// recordsBelow counts the records that a log still has below an offset.
func recordsBelow(l *ops.LogInfo, offset int64) int64 {
	records := min(offset, l.HighWatermark) - max(l.LogStartOffset, l.DisklessStartOffset)
	if records >= l.GapOffsets { // the offset gaps are probably among the old offsets
		records -= l.GapOffsets
	}
	return max(records, 0)
}

// firstKeptBatches returns, for each log, the offset of the first batch that has a record at or after a time, or else the log's end.
func (p *Planner) firstKeptBatches(ctx context.Context, t *ops.DescribeTopicResponse, since int64) (kept []int64, _ error) {
	for logs := range slices.Chunk(t.Logs, PageRows) {
		request := &ops.ListOffsetsRequest{}
		for _, l := range logs {
			request.Requests = append(request.Requests, ops.ListOffset{TopicID: t.TopicID, Partition: l.Partition, Timestamp: since})
		}
		response, err := p.Plane.ListOffsets(ctx, request)
		if err != nil {
			return nil, err
		}
		for i, found := range response.Responses {
			kept = append(kept, offsetOrEnd(found.Offset, &logs[i]))
		}
	}
	return kept, nil
}

func offsetOrEnd(offset int64, l *ops.LogInfo) int64 {
	if offset < 0 {
		return l.HighWatermark
	}
	return offset
}

// firstKeptRecords advances the result of firstKeptBatches to the first record at or after the time. A merged batch can hold all
// records of a small topic, so the records must be read. It reads a sample of the partitions, and assumes the sample's average
// for the others. After an error it returns keptBatches.
func (p *Planner) firstKeptRecords(ctx context.Context, t *ops.DescribeTopicResponse, since int64, keptBatches []int64) ([]int64, error) {
	request := &console.FirstOffsetsRequest{Topic: t.TopicName, Since: since}
	var sample []int // indexes of logs
	for i, l := range t.Logs {
		if keptBatches[i] < l.HighWatermark && len(sample) < console.MaxSearchedPartitions {
			sample = append(sample, i)
			request.Partitions = append(request.Partitions, l.Partition)
		}
	}
	if len(sample) == 0 {
		return keptBatches, nil
	}
	if ctx.Err() != nil {
		return keptBatches, context.Cause(ctx)
	}
	found, err := p.Plane.FirstOffsets(ctx, request)
	if err != nil {
		return keptBatches, cmp.Or(context.Cause(ctx), err)
	}
	kept := slices.Clone(keptBatches)
	var advanced int64
	for n, i := range sample {
		kept[i] = offsetOrEnd(found.Offsets[n], &t.Logs[i])
		advanced += kept[i] - keptBatches[i]
	}
	for i := sample[len(sample)-1] + 1; i < len(kept); i++ {
		kept[i] += advanced / int64(len(sample))
	}
	return kept, nil
}
