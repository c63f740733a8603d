package write

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/internal/backoff"
	"github.com/cpnode/cpnode/internal/recordbatch"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// file is the subject of a commit: a closed buffer whose object is uploaded, or whose content goes inline.
type file struct {
	*buffer
	inlineBytes []byte // nil for an object
	compression string // of inlineBytes
}

var commitBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}

// commit has the control plane assign offsets to the batches that are still in a buffer. If the outcome has an inline rejection,
// none of them is committed, or ever will be under this key.
func (w *Writer) commit(f file, placed []placedBatch) outcome {
	for retry := 0; ; retry++ {
		var request *ops.CommitFileRequest
		w.update(func() {
			placed = w.beginCommit(f.buffer, placed)
			request = w.commitRequest(f, placed)
		})
		if len(placed) == 0 {
			return outcome{file: f}
		}
		response, err := w.send(f.buffer, request)
		isRejectedInline := f.inlineBytes != nil && isInlineRejection(err)
		if err != nil && !isRejectedInline {
			w.warn("kafka: cannot commit records", "object", f.key, "error", err)
		}
		if isRejectedInline || !ops.RefusedForNow(err) {
			return outcome{file: f, placed: placed, response: response, err: err}
		}
		// Nothing was committed, so a retry is safe, and may leave out the batches that have been abandoned meanwhile.
		_ = commitBackoff.Wait(f.ctx, retry)
	}
}

// beginCommit fails the abandoned batches of a buffer, and returns those that go into its commit. It needs mu, as commitRequest does.
func (w *Writer) beginCommit(buf *buffer, placed []placedBatch) []placedBatch {
	kept := make([]placedBatch, 0, len(placed))
	now := time.Now()
	for _, b := range placed {
		switch {
		case b.buffer != buf:
			continue
		case w.isSuspended && w.inline.queueOf(buf.path) == nil: // the broker may have left because its uploads do not arrive
			w.fail(b.Batch, kerr.NotLeaderForPartition)
			continue
		case b.isAbandoned(now):
			w.fail(b.Batch, kerr.RequestTimedOut) // its successors come later in placed
			continue
		case b.state == stateBuffered:
			w.setState(b.Batch, stateCommitting, nil)
		}
		kept = append(kept, b)
	}
	return kept
}

func (w *Writer) commitRequest(f file, placed []placedBatch) *ops.CommitFileRequest {
	uploader, registered := w.config.Self()
	request := &ops.CommitFileRequest{ObjectKey: f.key, Format: 1, UploaderBrokerID: uploader, FileSize: int64(f.bytes),
		Bytes: f.inlineBytes, Compression: f.compression, Batches: make([]ops.CommitBatch, len(placed))}
	appendTime := w.appendTime()
	for i, b := range placed {
		request.Batches[i] = commitBatch(&b, appendTime)
		isFirst := b.FirstInLine || w.producers.wasOutOfOrder(b.Batch)
		request.Batches[i].BeginsProducer = registered && isFirst && !b.AddsPartition
	}
	return request
}

// send retries a commit until its outcome is known. That is safe because the control plane responds to an identical commit
// with the first result. An error means that nothing was committed, or that the outcome is still unknown.
func (w *Writer) send(buf *buffer, request *ops.CommitFileRequest) (*ops.CommitFileResponse, error) {
	ctx := buf.ctx
	unknown := false
	inline := request.Bytes != nil
	retryWindow := maxRetryWindow
	if inline {
		retryWindow = w.inline.retryWindow
	}
	for began := time.Now(); ; {
		response, err := w.plane.CommitFile(ctx, request)
		switch {
		case err == nil:
			return response, nil
		case errors.Is(err, &ops.Error{Code: ops.OutcomeUnknown}) || ctx.Err() != nil:
			unknown = true
		case !unknown:
			return nil, err
		case inline && isInlineRejection(err): // the first attempt may still be in flight and succeed
			if w.fence(ctx, request.ObjectKey) && elapsed(began) <= retryWindow {
				return nil, err
			}
		}
		// The key of a deleted object is forgotten after a while, and a retry would then be applied twice. So retries stop long
		// before that.
		_ = sleep.For(ctx, backoff.Jitter(100*time.Millisecond))
		if w.pendingIn(buf) < len(request.Batches) {
			retryWindow = min(retryWindow, partialRetryWindow)
		}
		if ctx.Err() != nil || elapsed(began) > retryWindow {
			return nil, ops.Errorf(ops.OutcomeUnknown, "%v", err)
		}
	}
}

func (w *Writer) pendingIn(buf *buffer) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return buf.pending
}

// fence fences a key, and reports whether no commit of it was applied. If so, none ever will be.
func (w *Writer) fence(ctx context.Context, key string) bool {
	response, err := w.inline.plane.IsSafeToDeleteFile(ctx, &ops.IsSafeToDeleteFileRequest{ObjectKey: key, Fence: true})
	return err == nil && response.Safe
}

// elapsed also counts the time for which the machine slept, which the monotonic clock does not.
func elapsed(since time.Time) time.Duration {
	return max(time.Since(since), time.Since(since.Round(0)))
}

// maxRetryWindow is the longest time for which a commit is retried. It is half of the default of forgotten.key.retention.ms, for
// which the key of a deleted object stays fenced.
const maxRetryWindow = 5 * time.Minute

// partialRetryWindow is the same for a commit of which Suspend has left only the batches with acks=0. It outlasts a transfer of the
// leadership, as by a sick leader. It is no longer, because the producers of the other batches send those again meanwhile.
const partialRetryWindow = 3 * time.Second

// appendTime is the timestamp with which LogAppendTime batches are committed, and which a duplicate gets in its response. With
// NoTimestamp the state uses the time of the log entry. Below that feature level this broker's clock is the best estimate.
func (w *Writer) appendTime() int64 {
	if w.inline.hasLevel(ops.AppendTimeLevel) {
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
	if b.isIdempotent() {
		batch = batch.From(r.ProducerID(), r.ProducerEpoch(), r.Sequence())
	}
	batch.TransactionalID = b.TransactionalID
	batch.AddsPartition = b.AddsPartition
	batch.ChecksNumber = b.ChecksNumber
	batch.TransactionNumber = b.TransactionNumber
	return batch
}
