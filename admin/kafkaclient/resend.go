package kafkaclient

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/internal/base/safetext"
)

// recordFetchWait is how long a broker may take to load one record from the object store.
const recordFetchWait = 10 * time.Second

// deadLetterPrefixes begin the headers in which share groups, Kafka Connect and Kafka Streams store the origin of a dead-letter record.
var deadLetterPrefixes = []string{"__dlq.errors.", "__connect.errors.", "__streams.errors."}

// Location identifies a record.
type Location struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

func (l Location) String() string {
	return fmt.Sprintf("offset %d of %s-%d", l.Offset, safetext.Name(l.Topic), l.Partition)
}

// ResendOptions select a record, and the topic to which it is written again.
type ResendOptions struct {
	Location
	// To is empty for the original topic of a dead-letter record, and otherwise for the record's own topic.
	To string
	// ToPartition is nil for the record's own partition in its own topic, and for the partition of its key in another topic.
	ToPartition *int32
	// Original requires the record that a dead-letter record refers to. Only that record has the producer's headers. Copy sends the
	// dead-letter record itself. Without either, the original's own topic gets the original, or the dead-letter record's copy if the
	// original is unavailable. Any other topic gets the dead-letter record.
	Original, Copy bool
}

// Resend is a record that is about to be written again.
type Resend struct {
	// From is the record that the user has selected, which is the original only with ResendOptions.Original.
	From Location `json:"from"`
	// Source is the record that is sent: the original of a dead-letter record, or else From.
	Source Location `json:"source"`
	// To has the partition -1 if the key chooses it, and the offset -1, until the record is written.
	To            Location    `json:"to"`
	Applied       bool        `json:"applied"`
	Record        *kgo.Record `json:"-"`
	review.Review `json:"-"`
}

// Question precedes the write.
func (r *Resend) Question() string {
	return fmt.Sprintf("Resend the record at %s to topic %s? Every group that consumes that topic will receive it.", r.Source, r.To.Topic)
}

// PlanResend reads the record, and writes nothing.
func (c *Client) PlanResend(ctx context.Context, o ResendOptions) (*Resend, error) {
	record, err := c.readRecord(ctx, o.Location)
	if err != nil {
		return nil, err
	}
	plan := &Resend{From: o.Location, Source: o.Location, Record: record}
	origin, isDeadLetter := originOf(record)
	switch {
	case o.Original && o.Copy:
		return nil, review.Noticef(review.Invalid, "choose either the original record or the copy")
	case o.Original && !isDeadLetter:
		return nil, fmt.Errorf("the record at %s is not a dead-letter record: its headers refer to no original record", o.Location)
	case !isDeadLetter:
		origin = o.Location
	default:
		if err := c.chooseSource(ctx, plan, origin, o); err != nil {
			return nil, err
		}
	}
	if o.Original {
		plan.From = origin
	}
	if err := c.warnOfTransaction(ctx, plan); err != nil {
		return nil, err
	}
	plan.To = Location{cmp.Or(o.To, origin.Topic), anyPartition, Unknown}
	var named []int32
	if o.ToPartition != nil {
		named = []int32{*o.ToPartition}
	}
	target, err := c.topicAcrossFailover(ctx, plan.To.Topic, "write", false, named...)
	if err != nil {
		return nil, err
	}
	switch {
	case o.ToPartition != nil:
		plan.To.Partition = *o.ToPartition
	case plan.To.Topic == origin.Topic && int(origin.Partition) < len(target.Partitions):
		// The record returns to its partition, because its producer may not hash keys as the Java client does.
		plan.To.Partition = origin.Partition
	case len(target.Partitions) > 1:
		c.warnOfPartitioner(ctx, plan, origin)
	}
	if c.configOf(ctx, target).hasPolicy("compact") {
		plan.Warnf(review.ReplacesValue, "topic %s is compacted, so this record replaces any newer value of its key", plan.To.Topic)
	}
	return plan, nil
}

// warnOfPartitioner adds a warning if the Java client would not have written the record's key to its partition in the source topic.
func (c *Client) warnOfPartitioner(ctx context.Context, plan *Resend, origin Location) {
	if !hasProducerKey(plan.Record, origin) {
		return
	}
	source, err := c.topic(ctx, origin.Topic, "describe", false)
	if err != nil || len(source.Partitions) == 0 { // the source of a dead-letter record may be deleted or hidden
		return
	}
	hashed := kgo.StickyKeyPartitioner(nil).ForTopic(origin.Topic).Partition(plan.Record, len(source.Partitions))
	if hashed != int(origin.Partition) {
		plan.Warnf(review.OtherPartitioner, "the key is in partition %d of topic %s, but Java's murmur2 hash gives %d, "+
			"so its producer may use another partitioner, such as librdkafka's; murmur2 chooses the partition in topic %s, "+
			"unless you specify the target partition", origin.Partition, safetext.Name(origin.Topic), hashed, plan.To.Topic)
	}
}

// warnOfTransaction adds a warning unless the plan's record is committed, because the resent record is outside any transaction.
func (c *Client) warnOfTransaction(ctx context.Context, plan *Resend) error {
	if !plan.Record.Attrs.IsTransactional() {
		return nil
	}
	state, err := acrossFailover(ctx, func() (string, error) { return c.uncommittedState(ctx, plan.Source) })
	if state != "" {
		plan.Warnf(review.Uncommitted,
			"the record at %s belongs to %s, but read_committed consumers will receive the resent record", plan.Source, state)
	}
	return err
}

// uncommittedState describes the transaction of a record that a read_committed consumer does not receive. Otherwise it is empty.
func (c *Client) uncommittedState(ctx context.Context, at Location) (string, error) {
	stable, err := c.spans(ctx, true, at.Topic)
	if err != nil {
		return "", err
	}
	if at.Offset >= stable[at.Topic][at.Partition].end { // the open transaction may also be an earlier one
		return "a transaction that may be open or aborted", nil
	}
	t, err := c.topic(ctx, at.Topic, "read", false, at.Partition)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == at.Partition })
	if i < 0 {
		return "", kerr.LeaderNotAvailable
	}
	reader := partitionReader{client: c, topic: t, partition: t.Partitions[i], wait: recordFetchWait, committed: true}
	records, next, err := reader.fetch(ctx, at.Offset)
	switch {
	case err != nil:
		return "", denied(err, "read", at.Topic, "")
	case len(records) > 0 && records[0].Offset == at.Offset:
		return "", nil
	case next <= at.Offset:
		return "", fmt.Errorf("the broker did not return the record at %s in time; try again", at)
	}
	return "an aborted transaction", nil
}

// chooseSource selects the original of a plan's dead-letter record, or the dead-letter record itself. It falls back to the dead-letter
// record only if that has a copy, and if a retry would not find the original either.
func (c *Client) chooseSource(ctx context.Context, plan *Resend, origin Location, o ResendOptions) error {
	returnsToOrigin := cmp.Or(o.To, origin.Topic) == origin.Topic
	if o.Original || (returnsToOrigin && !o.Copy) {
		err := c.useOriginal(ctx, plan, origin)
		isFinal := errors.Is(err, ErrNoTopic) || errors.As(err, new(*DeniedError)) ||
			review.HasCode(err, review.OriginalUnavailable, review.OriginalDiffers, review.OriginalIsNewer)
		if o.Original || !isFinal {
			return err
		}
		if len(plan.Record.Value) == 0 && !hasProducerKey(plan.Record, origin) {
			return fmt.Errorf("the dead-letter record has no copy to send instead of the original: %w", err)
		}
		plan.Warnf(review.OriginalUnavailable, "the dead-letter record is sent instead of the original, "+
			"and may not have the producer's headers: %v", err)
	}
	if len(plan.Record.Value) == 0 {
		plan.Warn(review.NoCopy,
			"this dead-letter record has no value, so it may not be a copy: consumers receive an empty record or a tombstone")
	}
	return nil
}

// useOriginal replaces the dead-letter record of a plan with the record that it refers to.
func (c *Client) useOriginal(ctx context.Context, plan *Resend, origin Location) error {
	original, err := c.readRecord(ctx, origin)
	if err != nil {
		return fmt.Errorf("the original record: %w", err)
	}
	if err := checkOriginal(plan.Record, original, origin); err != nil {
		return err
	}
	plan.Source = origin
	plan.Record = original
	return nil
}

// checkOriginal returns an error if the record at origin cannot be the record that a dead-letter record refers to. The headers have
// only the name of the topic, and a recreated topic reuses the offsets.
func checkOriginal(deadLetter, found *kgo.Record, origin Location) error {
	hasValue := len(deadLetter.Value) > 0
	keyDiffers := hasProducerKey(deadLetter, origin) && !bytes.Equal(deadLetter.Key, found.Key)
	valueDiffers := hasValue && !bytes.Equal(deadLetter.Value, found.Value)
	const format = "the record at %s %s, so it is not the original: the topic was probably deleted and created again"
	var mismatch review.Notice
	switch {
	case keyDiffers || valueDiffers:
		mismatch = review.Noticef(review.OriginalDiffers, format, origin, "differs from the dead-letter record's copy")
	case !hasValue && found.Timestamp.After(deadLetter.Timestamp): // an equal value is better evidence than a producer's clock
		mismatch = review.Noticef(review.OriginalIsNewer, format, origin, "is newer than the dead-letter record")
	default:
		return nil
	}
	return mismatch
}

// hasProducerKey reports whether a record has a key from its producer. In a compacted dead-letter topic, a broker generates a missing key.
func hasProducerKey(r *kgo.Record, origin Location) bool {
	return r.Key != nil && !bytes.HasPrefix(r.Key, fmt.Appendf(nil, "%s/%d/%d/", origin.Topic, origin.Partition, origin.Offset))
}

// originOf returns the location in the headers of a dead-letter record. A record that has failed repeatedly has several, and the last
// one counts.
func originOf(r *kgo.Record) (origin Location, found bool) {
	last := func(key string) string {
		for _, h := range slices.Backward(r.Headers) {
			if h.Key == key {
				return string(h.Value)
			}
		}
		return ""
	}
	for _, prefix := range deadLetterPrefixes {
		topic := last(prefix + "topic")
		partition, partitionErr := strconv.ParseUint(last(prefix+"partition"), 10, 31)
		offset, offsetErr := strconv.ParseUint(last(prefix+"offset"), 10, 63)
		if topic != "" && cmp.Or(partitionErr, offsetErr) == nil {
			return Location{topic, int32(partition), int64(offset)}, true
		}
	}
	return Location{}, false
}

// readRecord fetches the record at exactly one offset.
func (c *Client) readRecord(ctx context.Context, at Location) (*kgo.Record, error) {
	missing := review.Noticef(review.OriginalUnavailable, "there is no record at %s: it was deleted, or was never written", at)
	return acrossFailover(ctx, func() (*kgo.Record, error) {
		t, err := c.topic(ctx, at.Topic, "read", false)
		if err != nil {
			return nil, err
		}
		if at.Partition < 0 || int(at.Partition) >= len(t.Partitions) {
			return nil, review.Noticef(review.OriginalUnavailable, noPartition, at.Topic, at.Partition, len(t.Partitions)-1)
		}
		spans, err := c.spans(ctx, false, at.Topic)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == at.Partition })
		if s := spans[at.Topic][at.Partition]; i < 0 || at.Offset < s.start || at.Offset >= s.end {
			return nil, missing
		}
		reader := partitionReader{client: c, topic: t, partition: t.Partitions[i], wait: recordFetchWait, markers: true}
		records, next, err := reader.fetch(ctx, at.Offset)
		switch {
		case errors.Is(err, kerr.OffsetOutOfRange):
			return nil, missing
		case err != nil:
			return nil, denied(err, "read", at.Topic, "")
		case len(records) > 0 && records[0].Offset == at.Offset:
			if records[0].Attrs.IsControl() {
				return nil, review.Noticef(review.OriginalUnavailable, "%s is a transaction marker, which cannot be resent", at)
			}
			return records[0], nil
		case next <= at.Offset:
			return nil, fmt.Errorf("the broker did not return the record at %s in time; try again", at)
		}
		return nil, missing
	})
}

// ApplyResend writes the record's key, value and headers with the current time, and completes plan.To.
func (c *Client) ApplyResend(ctx context.Context, plan *Resend, timeout time.Duration) error {
	o := ProduceOptions{Topic: plan.To.Topic, Partition: &plan.To.Partition, Timeout: timeout,
		Warn: func(string) {}} // its warnings are about the lines of a file
	record := &kgo.Record{Key: plan.Record.Key, Value: plan.Record.Value, Headers: plan.Record.Headers}
	written, err := c.produce(ctx, o, func(_ *Input, send func(int64, *kgo.Record) bool) error {
		send(noLine, record)
		return nil
	})
	if err != nil || written.Records == 0 {
		return cmp.Or(err, errors.New("the record was not sent"))
	}
	plan.To.Partition = written.Partitions[0].Partition
	plan.To.Offset = written.Partitions[0].FirstOffset
	plan.Applied = true
	return nil
}
