package topicadmin

import (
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
// recordBudget they use only the batches in the state, which needs no object store. After batchBudget they use only the logs' offsets.
const recordBudget, batchBudget = 5 * time.Second, 15 * time.Second

// expired estimates the records of a topic that are beyond its retention.
type expired struct {
	// least and most differ only if some records could not be counted. whyUncounted then has the reason.
	least, most  int64
	whyUncounted string
	// inWholeBatches counts the records whose whole batch is too old. Retention deletes the other records later.
	inWholeBatches int64
}

// cutoff locates the first record of a log that retention.ms keeps.
type cutoff struct {
	// batch and timestamp are the first offset and the largest timestamp of the record's batch.
	batch, timestamp int64
	// The record's offset is at least low, and at most high.
	low, high int64
}

// estimate counts the expired records of one topic.
type estimate struct {
	plane UserPlane
	topic *ops.DescribeTopicResponse
	now   time.Time
	// spent is the part of the time budget that earlier topics have used.
	spent time.Duration
	// shortensAge is false if only retention.bytes keeps less. The ages of single records then do not matter.
	shortensAge bool
}

// reviewRetention adds a loss if the new config lets retention delete more records than the present config does, or might do so. Records
// that could not be counted are a loss too, because a check that could not look must not pass.
func (p *Planner) reviewRetention(ctx context.Context, c *Change, t *ops.DescribeTopicResponse) error {
	config := map[string]string{}
	maps.Copy(config, t.Config)
	maps.Copy(config, c.changedConfig())
	lowers := func(key string) bool { return keepsLess(key, Setting(t.Config, key), Setting(config, key)) }
	e := &estimate{plane: p.Plane, topic: t, now: time.Now(), spent: p.estimating}
	e.shortensAge = lowers(topicconfig.RetentionMs.Name) || !topicconfig.HasCleanupPolicy(t.Config, topicconfig.PolicyDelete)
	if !e.shortensAge && !lowers(topicconfig.RetentionBytes.Name) {
		return nil
	}
	defer func() { p.estimating += time.Since(e.now) }()
	after, err := e.countExpired(ctx, config)
	if err != nil || after.most == 0 {
		return err
	}
	before, err := e.countExpired(ctx, t.Config)
	if err != nil || after.most <= before.least {
		return err
	}
	c.LostRecords = after.most
	c.AddLoss(review.RetentionLoss, after.describe(t.TopicName))
	return nil
}

func (e expired) describe(topic string) string {
	most := words.Counted(e.most, "record") + " of topic " + topic
	uncounted := " Some records were not counted, because " + e.whyUncounted + "."
	switch {
	case e.least == 0:
		return "With this change, retention may permanently delete up to " + most + "." + uncounted
	case e.least < e.most:
		return fmt.Sprintf("With this change, retention permanently deletes at least %s, and up to %s.%s",
			words.Counted(e.least, "record"), most, uncounted)
	}
	sentence := "With this change, retention permanently deletes about " + most + "."
	if e.most > e.inWholeBatches {
		sentence += " Retention deletes whole batches, so the deletion may come later."
	}
	return sentence
}

// countExpired estimates the records that a config's retention does not keep.
func (e *estimate) countExpired(ctx context.Context, config map[string]string) (sum expired, err error) {
	if !topicconfig.HasCleanupPolicy(config, topicconfig.PolicyDelete) {
		return sum, nil
	}
	cutoffs := make([]cutoff, len(e.topic.Logs))
	if ms := topicconfig.RetentionMs.Of(config); ms >= 0 && ms < e.now.UnixMilli() {
		if sum.whyUncounted, err = e.findCutoffs(ctx, cutoffs, e.now.UnixMilli()-ms); err != nil {
			return sum, err
		}
	}
	maxBytes := topicconfig.RetentionBytes.Of(config)
	for i, l := range e.topic.Logs {
		var bySize int64
		if maxBytes >= 0 && l.ByteSize > maxBytes { // as if all records had the same size
			excess := float64(l.ByteSize-maxBytes) / float64(l.ByteSize)
			bySize = int64(float64(recordsBelow(&l, l.HighWatermark)) * excess)
		}
		sum.least += max(bySize, recordsBelow(&l, cutoffs[i].low))
		sum.most += max(bySize, recordsBelow(&l, cutoffs[i].low), recordsBelow(&l, cutoffs[i].high))
		sum.inWholeBatches += recordsBelow(&l, cutoffs[i].batch)
	}
	return sum, nil
}

// recordsBelow counts the records that a log still has below an offset.
func recordsBelow(l *ops.LogInfo, offset int64) int64 {
	records := min(offset, l.HighWatermark) - max(l.LogStartOffset, l.DisklessStartOffset)
	if records >= l.GapOffsets { // the offset gaps are probably among the old offsets
		records -= l.GapOffsets
	}
	return max(records, 0)
}

// findCutoffs fills in, for each log, the cutoff of the first record at or after a time. whyInexact is empty if it has found all offsets.
func (e *estimate) findCutoffs(ctx context.Context, cutoffs []cutoff, since int64) (whyInexact string, _ error) {
	if e.spent >= batchBudget {
		for i, l := range e.topic.Logs {
			if e.shortensAge {
				cutoffs[i].high = l.HighWatermark
			}
		}
		return "the time for estimates was used up", nil
	}
	batches, err := e.firstBatches(ctx, func(int) int64 { return since })
	if err != nil {
		return "", err
	}
	for i, b := range batches {
		cutoffs[i] = cutoff{batch: b.Offset, timestamp: b.Timestamp, low: b.Offset, high: b.Offset}
	}
	if !e.shortensAge {
		return "", nil
	}
	// The state has only the largest timestamp of each batch. The batch at the cutoff ends before the first newer batch, and at least one
	// of its records is kept.
	newer, err := e.firstBatches(ctx, func(i int) int64 { return max(cutoffs[i].timestamp+1, since) })
	if err != nil {
		return "", err
	}
	for i, b := range newer {
		cutoffs[i].high = max(cutoffs[i].low, b.Offset-1)
	}
	return e.readCutoffs(ctx, cutoffs, since), ctx.Err()
}

// firstBatches returns, for each log, the first batch that has a record at or after a time, or else the log's end.
func (e *estimate) firstBatches(ctx context.Context, sinceOfLog func(int) int64) (batches []ops.ListedOffset, _ error) {
	for logs := range slices.Chunk(e.topic.Logs, PageRows) {
		request := &ops.ListOffsetsRequest{}
		for i, l := range logs {
			since := sinceOfLog(len(batches) + i)
			request.Requests = append(request.Requests, ops.ListOffset{TopicID: e.topic.TopicID, Partition: l.Partition, Timestamp: since})
		}
		response, err := e.plane.ListOffsets(ctx, request)
		if err != nil {
			return nil, err
		}
		for i, found := range response.Responses {
			found.Offset = offsetOrEnd(found.Offset, &logs[i])
			batches = append(batches, found)
		}
	}
	return batches, nil
}

func offsetOrEnd(offset int64, l *ops.LogInfo) int64 {
	if offset < 0 {
		return l.HighWatermark
	}
	return offset
}

// readCutoffs makes the cutoffs exact while the time budget lasts, and returns why it has stopped early. A merged batch can hold all
// records of a small topic, so the records must be read. Each request takes partitions from the whole topic, because old records often
// are in neighboring partitions.
func (e *estimate) readCutoffs(ctx context.Context, cutoffs []cutoff, since int64) (whyStopped string) {
	ctx, cancel := context.WithDeadline(ctx, e.now.Add(recordBudget-e.spent))
	defer cancel()
	var inexact []int // indexes of logs
	for i, c := range cutoffs {
		if c.low < c.high {
			inexact = append(inexact, i)
		}
	}
	requests := (len(inexact) + console.MaxSearchedPartitions - 1) / console.MaxSearchedPartitions
	for first := range requests {
		if ctx.Err() != nil {
			return whyUnread(ctx, ctx.Err())
		}
		request := &console.FirstOffsetsRequest{Topic: e.topic.TopicName, Since: since}
		for n := first; n < len(inexact); n += requests {
			request.Partitions = append(request.Partitions, e.topic.Logs[inexact[n]].Partition)
		}
		found, err := e.plane.FirstOffsets(ctx, request)
		if err != nil {
			return whyUnread(ctx, err)
		}
		for n, offset := range found.Offsets {
			i := inexact[first+n*requests]
			cutoffs[i].low = offsetOrEnd(offset, &e.topic.Logs[i])
			cutoffs[i].high = cutoffs[i].low
		}
	}
	return ""
}

// whyUnread explains a failure of FirstOffsets, whose own message may have a code or a private route.
func whyUnread(ctx context.Context, err error) string {
	switch {
	case ctx.Err() != nil:
		return "the object store did not return them in time"
	case ops.HasCode(err, ops.UnknownOperation):
		return "the node runs an earlier release"
	case ops.HasCode(err, ops.Unauthorized):
		return "that requires the permission describe on the topic"
	case errors.As(err, new(*ops.Error)):
		return "the node could not read them from the object store"
	}
	return "the node did not respond"
}
