package write

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/broker/internal/recordbatch"
	"github.com/cpnode/cpnode/internal/backoff"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// committer commits objects and inline buffers to the control plane, which assigns their offsets. A partition is in one commit
// at a time. The batches of an idempotent producer stay in order even if one of them fails.
type committer struct {
	writer *Writer
	ctx    context.Context
	stop   context.CancelFunc

	// mu guards outOfOrder. It is not held during a commit, but the Done of a batch may be called with it.
	mu sync.Mutex
	// outOfOrder records when a batch was first rejected for an out-of-order sequence.
	outOfOrder map[sequenceKey]time.Time
}

type producerKey struct {
	log   ops.LogRef
	id    int64
	epoch int16
}

type sequenceKey struct {
	producerKey
	sequence int32
}

func producer(b *Batch) producerKey {
	return producerKey{b.Log, b.Records.ProducerID(), b.Records.ProducerEpoch()}
}

func newCommitter(w *Writer) *committer {
	c := &committer{writer: w, outOfOrder: map[sequenceKey]time.Time{}}
	c.ctx, c.stop = context.WithCancel(context.Background())
	return c
}

// file is the subject of a commit: an uploaded object, or inline bytes.
type file struct {
	key         string
	size        int64 // before compression
	bytes       []byte
	compression string // of bytes
}

var commitBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}

// commit commits a file and completes its batches. If the inline bytes are rejected, it returns the reason and the batches
// that have no result. None of those is committed, or ever will be under this key.
func (c *committer) commit(f file, placed []placedBatch) (left []placedBatch, rejection error) {
	for retry := 0; ; retry++ {
		if placed = c.dropAbandoned(placed); len(placed) == 0 {
			return nil, nil
		}
		ctx := placed[0].session // all remaining batches share one session
		response, err := c.send(ctx, c.request(f, placed))
		if err == nil {
			if f.bytes == nil {
				c.writer.recordCommitted(placed)
			} else {
				c.writer.metrics.inline.Add(float64(f.size))
				c.writer.metrics.inlineSent.Add(float64(len(f.bytes)))
			}
			c.respond(f, placed, response)
			return nil, nil
		}
		if f.bytes != nil && isInlineRejection(err) {
			return placed, err
		}
		c.writer.warn("kafka: cannot commit records", "object", f.key, "error", err)
		// Nothing was committed, so a retry is safe and may leave out batches that have timed out meanwhile.
		if !ops.RefusedForNow(err) {
			c.failAll(placed)
			return nil, nil
		}
		_ = commitBackoff.Wait(ctx, retry)
	}
}

// dropAbandoned fails the batches that must not be committed, and returns the rest. A batch is abandoned if its session or
// deadline is over, if its producer has given up, or if an earlier batch of its producer was not committed.
func (c *committer) dropAbandoned(placed []placedBatch) []placedBatch {
	now := time.Now()
	kept := placed[:0:0]
	for _, b := range placed {
		switch {
		case b.session.Err() != nil:
			c.fail(b.Batch, kerr.NotLeaderForPartition)
		case c.writer.isBehindGap(b.Batch):
			c.writer.metrics.notCommitted.Inc()
			b.Done(errorResult(kerr.NotEnoughReplicas))
		case now.After(b.Deadline) || b.wasGivenUp(now) || c.writer.isSuperseded(b.Batch, now):
			c.fail(b.Batch, kerr.RequestTimedOut)
		default:
			kept = append(kept, b)
		}
	}
	return kept
}

func (c *committer) request(f file, placed []placedBatch) *ops.CommitFileRequest {
	uploader, registered := c.writer.config.Self()
	request := &ops.CommitFileRequest{ObjectKey: f.key, Format: 1, UploaderBrokerID: uploader, FileSize: f.size, Bytes: f.bytes,
		Compression: f.compression, Batches: make([]ops.CommitBatch, len(placed))}
	appendTime := c.appendTime()
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, b := range placed {
		request.Batches[i] = commitBatch(&b, appendTime)
		_, again := c.outOfOrder[sequenceKey{producer(b.Batch), b.Records.Sequence()}]
		request.Batches[i].BeginsProducer = registered && (again || b.FirstInLine) && !b.AddsPartition
	}
	return request
}

// send retries a commit until its outcome is known. That is safe because the control plane responds to an identical commit
// with the first result. An error means that nothing was committed, or that the outcome is still unknown.
func (c *committer) send(ctx context.Context, request *ops.CommitFileRequest) (*ops.CommitFileResponse, error) {
	unknown := false
	inline := request.Bytes != nil
	retryWindow := maxRetryWindow
	if inline {
		retryWindow = c.writer.inline.retryWindow
	}
	for began := time.Now(); ; {
		response, err := c.writer.plane.CommitFile(ctx, request)
		switch {
		case err == nil:
			return response, nil
		case errors.Is(err, &ops.Error{Code: ops.OutcomeUnknown}) || ctx.Err() != nil:
			unknown = true
		case !unknown:
			return nil, err
		case inline && isInlineRejection(err): // the first attempt may still be in flight and succeed
			if c.fence(ctx, request.ObjectKey) && elapsed(began) <= retryWindow {
				return nil, err
			}
		}
		// The key of a deleted object is forgotten after a while, and a retry would then be applied twice. So retries stop
		// long before that, or when the session ends, and the producers retry instead.
		if sleep.For(ctx, backoff.Jitter(100*time.Millisecond)) != nil || elapsed(began) > retryWindow {
			return nil, ops.Errorf(ops.OutcomeUnknown, "%v", err)
		}
	}
}

// elapsed also counts the time for which the machine slept, which the monotonic clock does not.
func elapsed(since time.Time) time.Duration {
	return max(time.Since(since), time.Since(since.Round(0)))
}

// maxRetryWindow is the longest time for which a commit is retried. It is half of the default of forgotten.key.retention.ms, for
// which the key of a deleted object stays fenced.
const maxRetryWindow = 5 * time.Minute

// appendTime is the timestamp with which LogAppendTime batches are committed, and which a duplicate gets in its response. With
// NoTimestamp the state uses the time of the log entry. Below that feature level this broker's clock is the best estimate.
func (c *committer) appendTime() int64 {
	if c.writer.inline.hasLevel(ops.AppendTimeLevel) {
		return recordbatch.NoTimestamp
	}
	return time.Now().UnixMilli()
}

func commitBatch(b *placedBatch, appendTime int64) ops.CommitBatch {
	r := b.Records
	batch := ops.PlainBatch(b.Log.TopicID, b.Log.Partition, int64(r.Count())).At(b.at, int64(len(r))).Stamped(r.MaxTimestamp())
	if b.AppendTime {
		batch.TimestampType = store.TimestampTypeLogAppend
		batch.BatchMaxTimestamp = appendTime
	}
	if r.ProducerID() >= 0 {
		batch = batch.From(r.ProducerID(), r.ProducerEpoch(), r.Sequence())
	}
	batch.TransactionalID = b.TransactionalID
	batch.AddsPartition = b.AddsPartition
	batch.ChecksNumber = b.ChecksNumber
	batch.TransactionNumber = b.TransactionNumber
	return batch
}

// shareOf returns a batch's share of the inline bytes of a commit, rounded up.
func (f file) shareOf(b *Batch) int {
	return int((int64(len(b.Records))*int64(len(f.bytes)) + f.size - 1) / f.size)
}

func (c *committer) respond(f file, placed []placedBatch, response *ops.CommitFileResponse) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, b := range placed {
		a := &response.Batches[i]
		switch {
		case a.Error == ops.None:
			delete(c.outOfOrder, sequenceKey{producer(b.Batch), b.Records.Sequence()})
			c.writer.metrics.produced.Add(float64(len(b.Records)))
			appended := int64(-1)
			if b.AppendTime {
				appended = a.LogAppendTime
			}
			b.Done(Result{
				BaseOffset: a.AssignedBaseOffset, LogStartOffset: a.LogStartOffset, LogAppendTime: appended,
				LoggedBytes: f.shareOf(b.Batch), Duplicate: a.Duplicate,
				Differs: a.Duplicate && !b.AppendTime && a.LogAppendTime != b.Records.MaxTimestamp(),
			})
		case a.Error == ops.OutOfOrderSequence && b.FirstInLine:
			c.writer.metrics.notCommitted.Inc()
			b.Done(errorResult(kerr.UnknownProducerID))
		case a.Error == ops.OutOfOrderSequence && c.isFirstOutOfOrder(b.Batch):
			c.fail(b.Batch, kerr.NotEnoughReplicas)
		default:
			c.fail(b.Batch, kerr.TypedErrorForCode(errcode.Of(a.Error)))
		}
	}
}

// isFirstOutOfOrder reports whether a batch is rejected for its sequence for the first time, in which case the error is made
// retriable. A client that has changed brokers may still have the preceding batches in flight at the old one, and retries this
// one when they have completed. On that retry a real gap is reported, and a producer that the state does not know starts at
// this sequence.
func (c *committer) isFirstOutOfOrder(b *Batch) bool {
	at := sequenceKey{producer(b), b.Records.Sequence()}
	now := time.Now()
	if refusedAt, again := c.outOfOrder[at]; again && now.Sub(refusedAt) < outOfOrderTTL {
		return false
	}
	if len(c.outOfOrder) >= maxOutOfOrder {
		clear(c.outOfOrder)
	}
	c.outOfOrder[at] = now
	return true
}

const (
	outOfOrderTTL = 2 * time.Minute
	maxOutOfOrder = 100_000
)

// fail completes a batch with an error. It also blocks the producer's later batches, which would leave a sequence gap.
func (c *committer) fail(b *Batch, e *kerr.Error) {
	if b.Records.ProducerID() >= 0 {
		c.writer.markGap(b)
	}
	c.writer.metrics.notCommitted.Inc()
	b.Done(errorResult(e))
}

// failAll completes batches with a retriable error.
func (c *committer) failAll(placed []placedBatch) {
	for _, b := range placed {
		c.fail(b.Batch, kerr.RequestTimedOut)
	}
}
