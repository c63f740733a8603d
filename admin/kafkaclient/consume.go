package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
)

const (
	// idleTime is how long a consumer waits for records before it looks for the reason that none come.
	idleTime = 2 * time.Second
	// probeTimeout limits each search for that reason.
	probeTimeout = 10 * time.Second
	// writeBytes is about how much is printed at once.
	writeBytes = 32 << 10
	// fetchPartitionBytes is large, because a fetch of old records takes as long as a read of the object store.
	fetchPartitionBytes = 8 << 20
	// maxBatchMemory bounds what the records of a compressed batch grow to. It has room for the largest value that a broker accepts.
	maxBatchMemory = 512 << 20
)

// Format appends a record of a topic with so many partitions.
type Format func(line []byte, r *kgo.Record, partitions int) []byte

// ConsumeOptions say what to read.
type ConsumeOptions struct {
	Topic      string
	Partitions []int32  // empty for all; not with Group
	From       Position // with Group: where it has no commit
	Group      string
	Count      int64     // 0 for no limit
	UntilEnd   bool      // stop at the end that each partition had at the start
	Until      *Position // unless nil, the end of the range that is read; it requires UntilEnd
	// Lateness is how long after an Until that is a time a record of the range can still have been written.
	Lateness      time.Duration
	ReadCommitted bool
	Format        Format
	Warn          func(string)
}

// Consume prints records until the options or ctx end it. A group commits the records that were written to out
// in full, and no others.
func (c *Client) Consume(ctx context.Context, out io.Writer, o ConsumeOptions) error {
	r, err := c.newConsumer(ctx, out, o)
	if err == nil {
		defer r.close()
		for err == nil && !r.finished() {
			r.assignAdded(ctx)
			err = r.poll(ctx)
		}
		if err == nil && !r.counted() {
			r.warnOfUnsearchedEnd()
			err = r.correctCommits(ctx)
		}
	}
	return denied(err, "read", o.Topic, o.Group)
}

type consumer struct {
	ConsumeOptions
	client  *Client
	kafka   *kgo.Client
	out     io.Writer
	spans   map[int32]span
	starts  map[int32]int64
	printed int64
	lookAt  time.Time // when to look for added partitions

	// A broker may describe the topic while a group's coordinator is gone, so each kind of failure has its own beginning.
	metadataOutage, pollOutage outage

	decompressor *recordbatch.Decompressor

	partitionCount int // of the topic, as far as it is known; it can grow

	times timeRange
	// started has the partitions in which a record at or after the start time was read.
	started map[int32]bool

	// nextStallCheck is when an idle consumer next looks for an open transaction, unless it has reported one.
	nextStallCheck time.Time
	stallReported  bool

	// deletedBelow has, by partition, the end of the deleted offsets that were reported.
	deletedBelow map[int32]int64
	// unreadableAt has, by partition, the last offset that was reported as unreadable.
	unreadableAt map[int32]int64

	mu       sync.Mutex      // a group's callbacks change the rest
	next     map[int32]int64 // by partition that is read; -1 until the group's commit is known
	assigned bool            // next is complete
	joined   time.Time
}

func (c *Client) newConsumer(ctx context.Context, out io.Writer, o ConsumeOptions) (*consumer, error) {
	if _, err := c.topicAcrossFailover(ctx, o.Topic, "read", false, o.Partitions...); err != nil {
		return nil, err
	}
	var withUnstable map[string]map[int32]span
	if o.ReadCommitted { // first, so that records which arrive meanwhile do not pass for unstable ones
		var err error
		if withUnstable, err = c.spans(ctx, false, o.Topic); err != nil {
			return nil, err
		}
	}
	spans, err := c.spans(ctx, o.ReadCommitted, o.Topic)
	if err != nil {
		return nil, err
	}
	// A start may be behind an open transaction. As in Kafka, the end of the committed records is the last stable offset.
	startWithin := only(spans[o.Topic], o.Partitions)
	if o.ReadCommitted && o.From.kind != beforeEnd {
		startWithin = only(withUnstable[o.Topic], o.Partitions)
	}
	if doubt := o.From.overshoot(o.Topic, startWithin, time.Now()); doubt != "" {
		o.Warn(doubt)
	}
	r := &consumer{ConsumeOptions: o, client: c, out: out, spans: spans[o.Topic], next: map[int32]int64{}, lookAt: time.Now().Add(idleTime)}
	r.started = map[int32]bool{}
	r.deletedBelow = map[int32]int64{}
	r.unreadableAt = map[int32]int64{}
	if r.starts, err = c.resolve(ctx, o.Topic, startWithin, o.From, o.ReadCommitted); err != nil {
		return nil, err
	}
	if err := r.applyUntil(ctx, withUnstable[o.Topic]); err != nil {
		return nil, err
	}
	if o.UntilEnd {
		r.warnOfUnstableEnd(withUnstable[o.Topic])
	}
	r.decompressor = &recordbatch.Decompressor{MaxBytes: maxBatchMemory}
	// Transaction markers are not printed, but a partition may end in one.
	options := []kgo.Opt{kgo.KeepControlRecords(), kgo.FetchIsolationLevel(isolationLevel(o.ReadCommitted)),
		kgo.FetchMaxPartitionBytes(fetchPartitionBytes), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.WithDecompressor(r.decompressor)}
	if o.Group != "" {
		options = append(options, r.groupOptions()...)
	} else {
		options = append(options, r.assign())
	}
	r.kafka, err = c.another(options...)
	return r, err
}

// applyUntil lowers the end of each partition to the position Until. It removes the partitions that then end earlier from withUnstable,
// because their open transactions are outside the range. Without a group, a time is no position: see timeRange.
func (r *consumer) applyUntil(ctx context.Context, withUnstable map[int32]span) error {
	if r.Until == nil {
		return nil
	}
	if r.Until.kind == atTime && r.Until.n > time.Now().UnixMilli() {
		r.Warn("the range ends in the future, so it is read only up to the current end of the topic")
	}
	// A group cannot omit a record, because its next run would not read that record either.
	if r.Group == "" {
		r.times = newTimeRange(r.From, *r.Until, r.Lateness)
		if r.Until.kind == atTime {
			return nil
		}
	}
	ends, err := r.client.resolve(ctx, r.Topic, only(r.spans, r.Partitions), *r.Until, r.ReadCommitted)
	for p, end := range ends {
		if end < r.spans[p].end {
			r.spans[p] = span{r.spans[p].start, end}
			delete(withUnstable, p)
		}
	}
	return err
}

// assign reads partitions without a group.
func (r *consumer) assign() kgo.Opt {
	offsets := map[int32]kgo.Offset{}
	for p, start := range r.starts {
		r.next[p], offsets[p] = start, kgo.NewOffset().At(start)
	}
	r.assigned = true
	return kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.Topic: offsets})
}

// assignAdded reads partitions that were added since, from their start. A group does that by itself.
func (r *consumer) assignAdded(ctx context.Context) {
	if r.Group != "" || len(r.Partitions) > 0 || r.UntilEnd || time.Now().Before(r.lookAt) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, idleTime)
	defer cancel()
	t, err := r.client.topic(ctx, r.Topic, "read", false)
	if err != nil { // whenIdle reports what stops the records; a frozen broker must not keep holding up the others
		r.lookAt = time.Now().Add(time.Minute)
		return
	}
	r.lookAt = time.Now().Add(idleTime)
	added := map[int32]kgo.Offset{}
	for _, p := range t.Partitions {
		if _, known := r.starts[p.Partition]; !known {
			r.starts[p.Partition], added[p.Partition] = 0, kgo.NewOffset().AtStart()
		}
	}
	if len(added) > 0 {
		r.kafka.AddConsumePartitions(map[string]map[int32]kgo.Offset{r.Topic: added})
	}
}

// close leaves the group, so that it can be reset at once.
func (r *consumer) close() {
	r.kafka.AllowRebalance()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if r.Group == "" || r.kafka.LeaveGroupContext(ctx) == nil { // else Close would wait for the coordinator again
		r.kafka.Close()
	}
}

func (r *consumer) counted() bool { return r.Count > 0 && r.printed >= r.Count }

func (r *consumer) finished() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	// A member without partitions may be given some by the next round of a cooperative rebalance.
	settled := r.assigned && (len(r.next) > 0 || time.Since(r.joined) > handoverTime)
	return r.counted() || r.UntilEnd && settled && len(r.unfinished()) == 0
}

// unfinished is the next offset of each partition that is not at its end. The caller holds mu.
func (r *consumer) unfinished() map[int32]int64 {
	behind := map[int32]int64{}
	for p, next := range r.next {
		if next < r.spans[p].end {
			behind[p] = next
		}
	}
	return behind
}

func (r *consumer) poll(ctx context.Context) error {
	wait, cancel := context.WithTimeout(ctx, r.patience())
	defer cancel()
	fetches := r.kafka.PollFetches(wait)
	r.decompressor.Reset() // for the fetches that run while these are printed
	defer r.kafka.AllowRebalance()
	r.noteResets(fetches)
	reached, err := r.print(ctx, fetches)
	if len(reached) > 0 {
		r.metadataOutage.end()
		r.pollOutage.end()
	}
	if err == nil && wait.Err() != nil && ctx.Err() == nil && len(reached) == 0 {
		reached, err = r.whenIdle(ctx)
	}
	if uncommitted := r.advance(ctx, reached); uncommitted != nil {
		return uncommitted
	}
	if err != nil || r.counted() {
		return err
	}
	return cmp.Or(ctx.Err(), r.fetchError(fetches))
}

// patience is short while a group's offsets are awaited, since they may be at the end already.
func (r *consumer) patience() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	waiting := !r.assigned
	for _, next := range r.next {
		waiting = waiting || next < 0
	}
	if waiting && r.UntilEnd {
		return idleTime / 20
	}
	return idleTime
}

// fetchError is the first that the client library does not recover from.
func (r *consumer) fetchError(fetches kgo.Fetches) error {
	for _, f := range fetches.Errors() {
		large, isLarge := errors.AsType[*kgo.ErrDecompressTooLarge](f.Err)
		switch {
		case errors.Is(f.Err, context.DeadlineExceeded), errors.Is(f.Err, recordbatch.ErrDeferred):
		case isLarge:
			return r.tooLarge(large)
		case errors.As(f.Err, new(*kgo.ErrDataLoss)), errors.Is(f.Err, kerr.UnknownMemberID), errors.Is(f.Err, kerr.IllegalGeneration):
			r.Warn(f.Err.Error())
		case errors.Is(f.Err, kerr.UnknownTopicID), errors.Is(f.Err, kerr.UnknownTopicOrPartition):
			return fmt.Errorf("topic %s was deleted", r.Topic)
		case errors.Is(f.Err, kerr.InconsistentGroupProtocol):
			return fmt.Errorf("group %s is of another type, or its members use another assignor; "+
				"use --share-group for a share group, or choose another group: %w", r.Group, f.Err)
		case transient(f.Err):
			if err := r.endure(&r.pollOutage, f.Err); err != nil {
				return err
			}
		default:
			return f.Err
		}
	}
	return nil
}

// tooLarge does not skip the batch, because whoever reads the output would not notice that records are missing.
func (r *consumer) tooLarge(e *kgo.ErrDecompressTooLarge) error {
	cure := fmt.Sprintf("continue after it with --partitions %d --offset %d", e.Partition, e.NextOffset)
	if r.Group != "" {
		cure = fmt.Sprintf("to continue after it, reset group %s to offset %d in that partition", r.Group, e.NextOffset)
	}
	return fmt.Errorf("the record batch at offset %d of partition %d is too large to decode within %d MiB; %s",
		e.Offset, e.Partition, maxBatchMemory>>20, cure)
}

// print returns the offset that follows the last record that it has written, by partition.
func (r *consumer) print(ctx context.Context, fetches kgo.Fetches) (map[int32]int64, error) {
	w := recordWriter{out: r.out, reached: map[int32]int64{}}
	for record := range fetches.RecordsAll() {
		if r.counted() || ctx.Err() != nil {
			break
		}
		if end := r.spans[record.Partition].end; r.UntilEnd && record.Offset >= end {
			w.mark(record.Partition, end)
			continue
		}
		if !record.Attrs.IsControl() && !r.precedesStart(record) && r.selectByTime(record) {
			r.partitionCount = max(r.partitionCount, len(r.spans), len(r.starts), int(record.Partition)+1)
			w.text = r.Format(w.text, record, r.partitionCount)
			r.printed++
		}
		w.mark(record.Partition, record.Offset+1)
		if len(w.text) >= writeBytes {
			if err := w.flush(); err != nil {
				return w.reached, err
			}
		}
	}
	return w.reached, w.flush()
}

// advance notes how far partitions were printed, and commits that for a group.
func (r *consumer) advance(ctx context.Context, reached map[int32]int64) error {
	for p, offset := range reached {
		if r.UntilEnd && offset >= r.spans[p].end {
			r.kafka.PauseFetchPartitions(map[string][]int32{r.Topic: {p}})
		}
	}
	r.mu.Lock()
	for p, offset := range reached {
		if next, read := r.next[p]; !read || r.UntilEnd && offset <= next && next >= r.spans[p].end {
			delete(reached, p) // a group that was beyond the end is not set back
			continue
		}
		r.next[p] = offset
	}
	r.mu.Unlock()
	if r.Group == "" || len(reached) == 0 {
		return nil
	}
	return r.commit(ctx, reached)
}

// whenIdle finds out why no records come, which the client library does not tell: it retries for ever.
func (r *consumer) whenIdle(ctx context.Context) (map[int32]int64, error) {
	t, err := r.client.topic(ctx, r.Topic, "read", false)
	switch {
	case errors.Is(err, ErrNoTopic):
		return nil, fmt.Errorf("topic %s was deleted", r.Topic)
	case err != nil && ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		return nil, r.endure(&r.metadataOutage, err)
	}
	r.metadataOutage.end()
	if r.UntilEnd {
		return r.skipGaps(ctx, t)
	}
	r.probePartitions(ctx, t)
	r.warnOfStall(ctx)
	return nil, ctx.Err()
}

// probePartitions warns of unreadable or deleted records at which a consumer without an end is waiting. The probe covers the records that
// existed when the consumer started, and has a timeout so that a frozen broker does not delay the records of other partitions.
func (r *consumer) probePartitions(ctx context.Context, t *kmsg.MetadataResponseTopic) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	r.mu.Lock()
	behind := r.unfinished()
	r.mu.Unlock()
	for _, p := range t.Partitions {
		next, isBehind := behind[p.Partition]
		if !isBehind || next < 0 {
			continue
		}
		// firstVisible prints the warnings. One blocked or slow partition is enough to explain the wait.
		if end := r.spans[p.Partition].end; r.firstVisible(ctx, t, p, next, end) < end {
			return
		}
	}
}

// endure warns of the first failure of an outage, and returns nil if the consumer should go on. One that stops at the end is
// often part of a script, so it waits only for what a retry can mend, and only as long as a failover takes.
func (r *consumer) endure(o *outage, err error) error {
	isFirst := o.note()
	isHopeless := !transient(err) || o.outlastsFailover()
	if r.UntilEnd && isHopeless {
		return err
	}
	if isFirst {
		r.Warn(err.Error() + "; still trying")
	}
	return nil
}

// skipGaps finds the partitions that have no record left before their end: the last ones were aborted, compacted or deleted.
func (r *consumer) skipGaps(ctx context.Context, t *kmsg.MetadataResponseTopic) (map[int32]int64, error) {
	r.mu.Lock()
	behind := r.unfinished()
	r.mu.Unlock()
	reached := map[int32]int64{}
	for _, p := range t.Partitions {
		next, ok := behind[p.Partition]
		if !ok || next < 0 {
			continue
		}
		end := r.spans[p.Partition].end
		if r.firstVisible(ctx, t, p, next, end) < end {
			break // the fetches are just slow
		}
		reached[p.Partition] = end
	}
	return reached, ctx.Err()
}

// firstVisible is the offset of the first record from next on that a consumer gets, as far as it can be told.
func (r *consumer) firstVisible(
	ctx context.Context, t *kmsg.MetadataResponseTopic, p kmsg.MetadataResponseTopicPartition, next, end int64,
) int64 {
	reader := partitionReader{client: r.client, topic: t, partition: p, committed: r.ReadCommitted}
	for next < end {
		records, after, err := reader.fetch(ctx, next)
		if len(records) > 0 {
			return records[0].Offset
		}
		if errors.Is(err, kerr.OffsetOutOfRange) {
			spans, _ := r.client.spans(ctx, false, r.Topic) // without them, the next round tries again
			after = spans[r.Topic][p.Partition].start
			r.warnOfDeleted(p.Partition, next, after)
		}
		if errors.Is(err, kerr.KafkaStorageError) {
			r.warnOfUnreadable(p.Partition, next)
		}
		if after <= next {
			break
		}
		next = after
	}
	return next
}

// recordWriter knows which records a write that failed halfway has printed.
type recordWriter struct {
	out     io.Writer
	text    []byte
	marks   []recordEnd
	reached map[int32]int64
}

// recordEnd says that a partition is printed up to next once so many bytes are written.
type recordEnd struct {
	bytes     int
	partition int32
	next      int64
}

func (w *recordWriter) mark(partition int32, next int64) {
	w.marks = append(w.marks, recordEnd{len(w.text), partition, next})
}

func (w *recordWriter) flush() (err error) {
	written := 0
	if len(w.text) > 0 {
		written, err = w.out.Write(w.text)
	}
	for _, m := range w.marks {
		if m.bytes <= written {
			w.reached[m.partition] = m.next
		}
	}
	w.text, w.marks = w.text[:0], w.marks[:0]
	return err
}
