package write

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/ops"
)

var errNotUploaded = errors.New("the object was not uploaded")

// outcome is the result of uploading and committing a buffer.
type outcome struct {
	file
	placed   []placedBatch // the batches of the last attempt
	response *ops.CommitFileResponse
	err      error
}

// deliverResults delivers results to the batches that are still in a buffer. The caller holds w.mu, as for all functions in this file.
func (w *Writer) deliverResults(o outcome) {
	switch {
	// All batches have already failed or moved to another buffer.
	case o.pending == 0:
	case errors.Is(o.err, errNotUploaded):
		w.failUpload(o.buffer)
	case o.err != nil:
		w.failCommit(o.buffer)
	default:
		w.respond(o)
	}
}

// failUpload fails the batches of an object that was not uploaded. For an idempotent producer, the last failed batch is recorded, so that
// later batches that continue the sequence are rejected on arrival.
func (w *Writer) failUpload(o *buffer) {
	for _, b := range o.remaining() {
		if b.state == stateDone { // already failed together with its predecessor
			continue
		}
		if b.isIdempotent() {
			failing := append([]*Batch{b}, b.successors()...)
			w.producers.noteFailedUpload(failing[len(failing)-1])
		}
		w.fail(b, kerr.RequestTimedOut)
	}
}

// failCommit fails the batches of a commit that may have been applied. REQUEST_TIMED_OUT tells producers that the outcome is unknown. The
// successors fail only after all batches of the commit, because the error for a successor means that the batch is not stored.
func (w *Writer) failCommit(buf *buffer) {
	failed := buf.remaining()
	for _, b := range failed {
		w.failAlone(b, kerr.RequestTimedOut)
	}
	for _, b := range failed {
		w.failSuccessors(b, kerr.RequestTimedOut)
	}
}

// respond delivers the control plane's result to each batch of a commit. The successors of rejected batches fail only afterwards, because a
// successor in the same commit may have been accepted.
func (w *Writer) respond(o outcome) {
	now := time.Now()
	if o.inlineBytes != nil {
		w.metrics.inline.Add(float64(o.bytes))
		w.metrics.inlineSent.Add(float64(len(o.inlineBytes)))
	}
	var leaveGaps []*Batch
	for i, b := range o.placed {
		if b.buffer != o.buffer { // the writer was suspended meanwhile
			continue
		}
		w.noteResponse(b.Batch, now)
		switch committed := &o.response.Batches[i]; {
		case committed.Error == ops.None:
			w.producers.noteCommitted(b.Batch)
			w.metrics.produced.Add(float64(len(b.Records)))
			w.finish(b.Batch, o.resultOf(b.Batch, committed))
		// The producer will resend no earlier batch (FirstInLine). No retry can fill the gap before this batch, so the producer must reset
		// its sequence.
		case committed.Error == ops.OutOfOrderSequence && b.FirstInLine:
			w.failAlone(b.Batch, kerr.UnknownProducerID)
		default:
			w.failAlone(b.Batch, w.errorFor(b.Batch, committed.Error))
			leaveGaps = append(leaveGaps, b.Batch)
		}
	}
	for _, b := range leaveGaps {
		w.failSuccessors(b, kerr.NotEnoughReplicas)
	}
	if o.inlineBytes == nil {
		w.endRounds(o.placed, now)
	}
}

// endRounds ends the current round of each sender that has a batch from that round in the committed object, and considers the sender for a
// trial.
func (w *Writer) endRounds(placed []placedBatch, now time.Time) {
	for _, b := range placed {
		// The batches of the current round have serials above afterSerial. endRound raises afterSerial, so a sender with several batches in
		// the object ends only one round.
		if s := b.request.sender; b.serial > s.rounds.afterSerial {
			s.endRound(now)
			w.considerTrial(s, now)
		}
	}
}

// noteResponse records that a batch was committed inline: in the state of the batch's sender, and in the statistics of held-back producers.
// Batches in objects are ignored, because endRounds handles their senders.
func (w *Writer) noteResponse(b *Batch, now time.Time) {
	s := b.request.sender
	if w.inline.queueOf(b.buffer.path) == nil {
		return
	}
	// A round must measure only the wait for the object store, so the time until this inline response is excluded from the sender's round,
	// unless the sender is also waiting for an object.
	s.restartRound(now)
	// lastInline shows that the sender writes inline. Pace does not pause a sender with an inline batch in the current round, and failEarly
	// checks whether the inline response waits behind an earlier batch.
	s.lastInline = max(s.lastInline, b.serial)
	// The statistics show operators which producers cause inline traffic by being held back. Only topics with the default latency
	// (LatencyInline) count, because the other settings fix the path for every producer.
	if b.request.heldBack && b.Latency == ops.LatencyInline {
		w.heldBack.add(b.ClientID, b.Topic, len(b.Records), now)
	}
}

// resultOf converts the control plane's response for a committed batch into the batch's Result.
func (f file) resultOf(b *Batch, committed *ops.CommittedBatch) Result {
	// LoggedBytes is the batch's share of the inline bytes. Differs marks a duplicate whose records differ from the earlier batch.
	result := Result{
		BaseOffset: committed.AssignedBaseOffset, LogStartOffset: committed.LogStartOffset, LogAppendTime: -1,
		LoggedBytes: f.shareOf(b), Duplicate: committed.Duplicate,
	}
	if b.AppendTime {
		result.LogAppendTime = committed.LogAppendTime
	} else {
		// For a duplicate, the control plane returns the earlier batch's maximum timestamp as LogAppendTime.
		result.Differs = committed.Duplicate && committed.LogAppendTime != b.Records.MaxTimestamp()
	}
	return result
}

// shareOf returns a batch's share of the inline bytes of a commit, rounded up.
func (f file) shareOf(b *Batch) int {
	return (len(b.Records)*len(f.inlineBytes) + f.bytes - 1) / f.bytes
}

// errorFor returns the Kafka error for a batch that the control plane rejected. The first out-of-order rejection of a sequence becomes a
// retriable error, because a client that has changed brokers may still have the preceding batches in flight at the old broker. The client
// retries after the preceding batches complete. On the retry a real gap is reported, and a producer that the state does not know starts at
// this sequence.
func (w *Writer) errorFor(b *Batch, code ops.Code) *kerr.Error {
	if code == ops.OutOfOrderSequence && !w.producers.wasOutOfOrder(b) {
		w.producers.noteOutOfOrder(b)
		return kerr.NotEnoughReplicas
	}
	return kerr.TypedErrorForCode(errcode.Of(code))
}
