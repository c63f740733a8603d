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

// committer asks the control plane for the offsets of objects and buffers. A partition is in one commit at a time. It
// keeps the batches of idempotent producers in their order, though one of them may fail.
type committer struct {
	writer *Writer
	ctx    context.Context
	stop   context.CancelFunc

	mu sync.Mutex
	// early are batches that did not follow what the state holds, refused once.
	early map[sequenceOf]time.Time
}

type producerOf struct {
	log   ops.LogRef
	id    int64
	epoch int16
}

type sequenceOf struct {
	producerOf
	sequence int32
}

func producer(b *Batch) producerOf {
	return producerOf{b.Log, b.Records.ProducerID(), b.Records.ProducerEpoch()}
}

func newCommitter(w *Writer) *committer {
	c := &committer{writer: w, early: map[sequenceOf]time.Time{}}
	c.ctx, c.stop = context.WithCancel(context.Background())
	return c
}

// file is what a commit is about: an object that is put, or bytes that go with it.
type file struct {
	key         string
	size        int64 // before compression
	bytes       []byte
	compression string // of bytes
}

var commitBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}

// commit commits a file and answers its batches, unless its bytes are refused: then it returns why, and the
// batches without an answer. None of them is committed, or ever will be under this key.
func (c *committer) commit(f file, placed []placedBatch) (left []placedBatch, refusal error) {
	for retry := 0; ; retry++ {
		if placed = c.stillWanted(placed); len(placed) == 0 {
			return nil, nil
		}
		ctx := placed[0].session // all that are wanted have the same
		response, err := c.send(ctx, c.request(f, placed))
		if err == nil {
			if f.bytes == nil {
				c.writer.noteAnswered(placed)
			} else {
				c.writer.metrics.inline.Add(float64(f.size))
				c.writer.metrics.inlineSent.Add(float64(len(f.bytes)))
			}
			c.respond(f, placed, response)
			return nil, nil
		}
		if f.bytes != nil && refusesBytes(err) {
			return placed, err
		}
		c.writer.warn("kafka: cannot commit records", "object", f.key, "error", err)
		// Where nothing was committed, the next try may leave out who waits no more.
		if !ops.RefusedForNow(err) {
			c.failAll(placed)
			return nil, nil
		}
		_ = commitBackoff.Wait(ctx, retry)
	}
}

// stillWanted leaves out batches that must not be committed: nobody waits for them any more, or one
// before them was not committed.
func (c *committer) stillWanted(placed []placedBatch) []placedBatch {
	now, kept := time.Now(), placed[:0:0]
	for _, b := range placed {
		switch {
		case b.session.Err() != nil:
			c.fail(b.Batch, kerr.NotLeaderForPartition)
		case c.writer.isBehindGap(b.Batch):
			c.writer.metrics.notCommitted.Inc()
			b.Done(refused(kerr.NotEnoughReplicas))
		case now.After(b.Deadline):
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
		_, again := c.early[sequenceOf{producer(b.Batch), b.Records.Sequence()}]
		request.Batches[i].BeginsProducer = registered && again && !b.AddsPartition
	}
	return request
}

// send repeats a commit until its outcome is known: a commit whose outcome is not known is repeated as it
// was, and answered as the first time. An error says that nothing was committed, or that the
// outcome is still not known.
func (c *committer) send(ctx context.Context, request *ops.CommitFileRequest) (*ops.CommitFileResponse, error) {
	unknown, inline, repeated := false, request.Bytes != nil, maxRepeated
	if inline {
		repeated = c.writer.inline.repeated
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
		case inline && refusesBytes(err): // which says nothing of the first try: that may still be on its way
			if c.fence(ctx, request.ObjectKey) && elapsed(began) <= repeated {
				return nil, err
			}
		}
		// A deleted object's key is forgotten after a while, and a repeated commit would then count
		// twice: long before that, and when the session ends, the producers are left to ask again.
		if sleep.For(ctx, backoff.Jitter(100*time.Millisecond)) != nil || elapsed(began) > repeated {
			return nil, ops.Errorf(ops.OutcomeUnknown, "%v", err)
		}
	}
}

// elapsed also counts the time for which the machine slept, which the monotonic clock does not.
func elapsed(since time.Time) time.Duration {
	return max(time.Since(since), time.Since(since.Round(0)))
}

// maxRepeated is half of forgotten.key.retention.ms.
const maxRepeated = 5 * time.Minute

// appendTime is the timestamp with which LogAppendTime batches are committed, and so what a duplicate of one is told.
// Without one the state remembers its own clock; at lower levels this broker's comes closest.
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
		batch.TimestampType, batch.BatchMaxTimestamp = store.TimestampTypeLogAppend, appendTime
	}
	if r.ProducerID() >= 0 {
		batch = batch.From(r.ProducerID(), r.ProducerEpoch(), r.Sequence())
	}
	batch.TransactionalID, batch.AddsPartition = b.TransactionalID, b.AddsPartition
	batch.ChecksNumber, batch.TransactionNumber = b.ChecksNumber, b.TransactionNumber
	return batch
}

// shareOf is how many of the bytes that go with a commit are for a batch, rounded up.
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
			delete(c.early, sequenceOf{producer(b.Batch), b.Records.Sequence()})
			c.writer.metrics.produced.Add(float64(len(b.Records)))
			appended := int64(-1)
			if b.AppendTime {
				appended = a.LogAppendTime
			}
			b.Done(Result{0, a.AssignedBaseOffset, a.LogStartOffset, appended, f.shareOf(b.Batch)})
		case a.Error == ops.OutOfOrderSequence && c.isEarly(b.Batch):
			c.fail(b.Batch, kerr.NotEnoughReplicas)
		default:
			c.fail(b.Batch, kerr.TypedErrorForCode(errcode.Of(a.Error)))
		}
	}
}

// isEarly says whether a batch that does not follow what the state holds is refused for the
// first time. A client that has changed brokers may have those before it still in flight at
// the other one: it repeats this one when they are settled, and then it is what it seems. A gap
// stays one, and a producer that the state does not know begins there.
func (c *committer) isEarly(b *Batch) bool {
	at, now := sequenceOf{producer(b), b.Records.Sequence()}, time.Now()
	if refusedAt, again := c.early[at]; again && now.Sub(refusedAt) < earlyFor {
		return false
	}
	if len(c.early) >= maxEarly {
		clear(c.early)
	}
	c.early[at] = now
	return true
}

const (
	earlyFor = 2 * time.Minute
	maxEarly = 100_000
)

// fail answers a batch that was not committed, and keeps those that its producer sent after it
// from being committed without it.
func (c *committer) fail(b *Batch, e *kerr.Error) {
	if b.Records.ProducerID() >= 0 {
		c.writer.markGap(b)
	}
	c.writer.metrics.notCommitted.Inc()
	b.Done(refused(e))
}

// failAll answers batches that nobody will commit.
func (c *committer) failAll(placed []placedBatch) {
	for _, b := range placed {
		c.fail(b.Batch, kerr.RequestTimedOut)
	}
}
