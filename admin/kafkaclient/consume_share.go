package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/safetext"
)

// shareFetchRecords bounds the records that one fetch locks, so that other members get their share.
const shareFetchRecords = 100

// maxShareFetches bounds the brokers from which a member fetches concurrently.
const maxShareFetches = 256

// Acknowledgements are the ways in which a member of a share group ends a delivery, by Kafka's names.
var Acknowledgements = map[string]kgo.AckStatus{"accept": kgo.AckAccept, "release": kgo.AckRelease, "reject": kgo.AckReject}

// ConsumeShared prints records as a member of the share group o.Group, until o.Count or ctx ends it. It acknowledges each record with
// status after the record is printed, and releases the others. Positions, partitions and the isolation level do not apply.
func (c *Client) ConsumeShared(ctx context.Context, out io.Writer, o ConsumeOptions, status kgo.AckStatus) error {
	t, err := c.topicAcrossFailover(ctx, o.Topic, "read", false)
	if err != nil {
		return err
	}
	g, err := c.groupFor(ctx, "read", o.Group)
	if err != nil && !errors.Is(err, ErrNoGroup) {
		return err
	}
	if err == nil && g.Type != ShareType {
		return fmt.Errorf("group %s is not a share group", safetext.Name(o.Group))
	}
	r := &shareConsumer{ConsumeOptions: o, client: c, topicID: t.TopicID, out: out, status: status, partitions: len(t.Partitions)}
	limit := min(cmp.Or(o.Count, shareFetchRecords), shareFetchRecords)
	r.kafka, err = c.another(kgo.ShareGroup(o.Group), kgo.ConsumeTopics(o.Topic), kgo.MaxConcurrentFetches(concurrentShareFetches(o.Count)),
		kgo.ShareMaxRecords(int32(limit)), kgo.ShareMaxRecordsStrict(), kgo.ShareAckCallback(r.onAcknowledged))
	if err != nil {
		return err
	}
	defer r.kafka.Close()
	for err == nil && (o.Count == 0 || r.printed < o.Count) {
		err = r.poll(ctx)
	}
	return denied(err, "read", o.Topic, o.Group)
}

// concurrentShareFetches returns the client library's limit for a member that prints count records, or any number if count is 0.
// With the limit 0, the library fetches from one broker at a time and only on demand. That locks no surplus records, but each fetch waits
// for the long polls of the idle brokers, so it suits only a count that one fetch can satisfy.
func concurrentShareFetches(count int64) int {
	if count > 0 && count <= shareFetchRecords {
		return 0
	}
	return maxShareFetches
}

type shareConsumer struct {
	ConsumeOptions
	client     *Client
	topicID    [16]byte
	kafka      *kgo.Client
	out        io.Writer
	status     kgo.AckStatus
	partitions int
	printed    int64
	// failedAck is the first acknowledgement error since the last poll.
	failedAck atomic.Pointer[error]
}

func (r *shareConsumer) onAcknowledged(_ *kgo.Client, results kgo.ShareAckResults) {
	if err := results.Error(); err != nil {
		r.failedAck.CompareAndSwap(nil, &err)
	}
}

// poll prints and acknowledges one fetch. It marks every record, because the client library accepts unmarked records.
func (r *shareConsumer) poll(ctx context.Context) (err error) {
	wait, stopWaiting := context.WithTimeout(ctx, idleTime)
	defer stopWaiting()
	fetches := r.kafka.PollRecords(wait, int(max(0, r.Count-r.printed))) // 0 is no limit
	for record := range fetches.RecordsAll() {
		if err == nil {
			_, err = r.out.Write(r.Format(nil, record, r.partitions))
		}
		if err != nil {
			record.Ack(kgo.AckRelease)
			continue
		}
		record.Ack(r.status)
		r.printed++
	}
	flushing, cancel := afterInterrupt(ctx)
	defer cancel()
	flushErr := r.kafka.FlushAcks(flushing)
	if failure := r.failedAck.Swap(nil); failure != nil {
		flushErr = *failure
	}
	if flushErr != nil {
		r.Warn(fmt.Sprintf("some printed records were not acknowledged, and will be delivered again: %v", flushErr))
	}
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	for _, failure := range fetches.Errors() {
		switch {
		case errors.Is(failure.Err, context.DeadlineExceeded):
		case errors.Is(failure.Err, kerr.UnknownTopicOrPartition):
			return fmt.Errorf("topic %s was deleted", r.Topic)
		case !transient(failure.Err):
			return failure.Err
		}
	}
	if fetches.NumRecords() == 0 {
		return r.checkTopic(ctx)
	}
	return nil
}

// checkTopic returns an error if the topic was deleted. The coordinator only revokes its partitions, so no fetch reports that.
func (r *shareConsumer) checkTopic(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, idleTime)
	defer cancel()
	t, err := r.client.topic(ctx, r.Topic, "read", false)
	isRecreated := err == nil && t.TopicID != r.topicID
	if isRecreated || errors.Is(err, ErrNoTopic) {
		return fmt.Errorf("topic %s was deleted", r.Topic)
	}
	return nil // after another error, the next idle poll checks again
}
