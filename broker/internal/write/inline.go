package write

import (
	"time"

	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/ops"
)

const (
	// inlineInterval is the minimum time between commits of small batches: even the smallest commit writes 14 KB on every node.
	inlineInterval = 5 * time.Millisecond
	// smallBuffers bounds the small queue. A longer backlog is a burst, for which an object is faster.
	smallBuffers = 8

	// bulkBytes is the size of a bulk buffer. All other commits of the cluster wait while a bulk buffer is replicated.
	bulkBytes = 512 << 10
	// bulkBuffers bounds the bulk queue. The Raft log commits this many buffers in about the time of one upload.
	bulkBuffers = 64

	// rejectionPause is how long a queue accepts no batches after the control plane has rejected inline bytes.
	rejectionPause = 5 * time.Second
)

// inlinePath decides which batches are written inline. There are two queues, so that no small batch waits behind bulk data.
type inlinePath struct {
	retryWindow  time.Duration // how long a commit may be retried
	rejectionLog lograte.Lines

	// Writer.mu guards the fields below.
	small, bulk inlineQueue
	rate        rate // small batches that are not forced inline, whichever path they take
	quietRate   rate // the part of rate that comes from quiet senders
	steadyRate  rate // the part of quietRate that comes from steady senders
}

// newInlinePath sets up the rates and the two inline queues. If inline writes are disabled, the queues keep their zero
// value, which accepts no batch.
func newInlinePath(config *Config, s ops.Settings) *inlinePath {
	inline := &inlinePath{rate: rate{limit: config.InlineRateBytes, began: time.Now()}, rejectionLog: lograte.Lines{For: time.Minute}}
	// Senders that send very little (quiet), or have done so for a while (steady), have allowances of their own: see fairness.go.
	inline.quietRate = rate{limit: config.InlineRateBytes / allQuietDivisor, began: inline.rate.began}
	inline.steadyRate = inline.quietRate
	if s.InlineBytes == 0 || config.InlineMaxBytes == 0 {
		return inline
	}
	room := entryCapacity(s.Limits)
	// Retries must end well before the control plane forgets an object key, or a commit could be applied twice.
	inline.retryWindow = min(maxRetryWindow, time.Duration(s.ForgottenKeyRetentionMs)*time.Millisecond/2)
	inline.small = inlineQueue{
		path: pathSmall, maxBytes: config.InlineMaxBytes, entryCapacity: room, maxBuffers: smallBuffers,
		interval: min(inlineInterval, config.CommitInterval),
	}
	inline.bulk = inlineQueue{path: pathBulk, maxBytes: bulkBytes, entryCapacity: room, maxBuffers: bulkBuffers}
	inline.small.arrived = make(chan struct{}, 1)
	inline.bulk.arrived = make(chan struct{}, 1)
	return inline
}

// isSmall reports whether a batch qualifies for the small queue by its size and its topic's latency setting.
func (inline *inlinePath) isSmall(b *Batch) bool {
	return b.Latency != ops.LatencyBucket && len(b.Records) <= inline.small.maxBytes
}

// canForceInline reports whether a batch can go inline through the bulk queue, which ignores the rate of small batches.
func (inline *inlinePath) canForceInline(b *Batch) bool {
	return b.Latency != ops.LatencyBucket && inline.bulk.fitsEntry(len(b.Records), b.weight())
}

// takesAsSmall reports whether a batch goes inline as a small batch, given the current rates.
func (inline *inlinePath) takesAsSmall(b *Batch) bool {
	return inline.isSmall(b) && inline.hasRateFor(b)
}

// queueOf returns the inline queue of a path, or nil for a path through the object store.
func (inline *inlinePath) queueOf(p path) *inlineQueue {
	switch p {
	case pathSmall:
		return &inline.small
	case pathBulk:
		return &inline.bulk
	}
	return nil
}

// isInlineRejection reports whether a commit failed because of its inline bytes, so that the batches may succeed in an object.
func isInlineRejection(err error) bool {
	return ops.HasCode(err, ops.InlineRefused, ops.RequestTooLarge, ops.ObjectKeyFenced)
}
