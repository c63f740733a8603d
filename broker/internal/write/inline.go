package write

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/lograte"
	"github.com/cpnode/cpnode/ops"
)

// InlinePlane is a Plane that also accepts records inline in commits.
type InlinePlane interface {
	FeatureLevel() uint64
	Settings() ops.Settings
	IsSafeToDeleteFile(context.Context, *ops.IsSafeToDeleteFileRequest, ...api.Option) (*ops.IsSafeToDeleteFileResponse, error)
}

const (
	// inlineInterval is the minimum time between commits of small batches: even the smallest commit writes 14 KB on every node.
	inlineInterval = 5 * time.Millisecond
	// smallBuffers bounds the small queue. A longer backlog is a burst, for which an object is faster.
	smallBuffers = 8

	// bulkBytes is the size of a bulk buffer. All other commits of the cluster wait while one is replicated.
	bulkBytes = 512 << 10
	// bulkBuffers bounds the bulk queue. The log needs about as long for that many as one upload takes.
	bulkBuffers = 64

	// rejectionPause is how long a queue accepts no batches after the control plane has rejected inline bytes.
	rejectionPause = 5 * time.Second
)

// inlinePath decides which batches are written inline. It has two queues, so that no small batch waits behind bulk data.
type inlinePath struct {
	plane        InlinePlane   // nil if inline writes are unsupported
	retryWindow  time.Duration // how long a commit may be retried
	rejectionLog lograte.Lines

	// These need the writer's mu.
	small, bulk inlineQueue
	rate        rate // of the small batches that need not go inline, whether they go inline or not
	quietRate   rate // of those of them whose senders are quiet
	steadyRate  rate // of those of the quiet ones whose senders are steady too
}

func newInlinePath(config *Config) *inlinePath {
	inline := &inlinePath{rate: rate{limit: config.InlineRateBytes, began: time.Now()}, rejectionLog: lograte.Lines{For: time.Minute}}
	inline.quietRate = rate{limit: config.InlineRateBytes / allQuietDivisor, began: inline.rate.began}
	inline.steadyRate = inline.quietRate
	if inline.plane = config.Inline; inline.plane == nil {
		return inline
	}
	s := inline.plane.Settings()
	if s.InlineBytes == 0 || config.InlineMaxBytes == 0 {
		return inline
	}
	room := entryRoom(s.Limits)
	inline.retryWindow = min(maxRetryWindow, time.Duration(s.ForgottenKeyRetentionMs)*time.Millisecond/2)
	inline.small = inlineQueue{
		path: pathSmall, maxBytes: config.InlineMaxBytes, entryRoom: room, maxBuffers: smallBuffers,
		interval: min(inlineInterval, config.CommitInterval),
	}
	inline.bulk = inlineQueue{path: pathBulk, maxBytes: bulkBytes, entryRoom: room, maxBuffers: bulkBuffers}
	inline.small.arrived = make(chan struct{}, 1)
	inline.bulk.arrived = make(chan struct{}, 1)
	return inline
}

// hasLevel reports whether every node follows the rules of a feature level.
func (inline *inlinePath) hasLevel(level uint64) bool {
	return inline.plane != nil && inline.plane.FeatureLevel() >= level
}

// isSmall reports whether a batch goes inline as long as the rate of small batches is low.
func (inline *inlinePath) isSmall(b *Batch) bool {
	return b.Latency != ops.LatencyBucket && len(b.Records) <= inline.small.maxBytes
}

// canForceInline reports whether a batch can go inline regardless of that rate.
func (inline *inlinePath) canForceInline(b *Batch) bool {
	return b.Latency != ops.LatencyBucket && inline.bulk.fitsEntry(len(b.Records), b.weight()) && inline.hasLevel(ops.BulkLevel)
}

// takesAsSmall reports whether a batch goes inline because it is small.
func (inline *inlinePath) takesAsSmall(b *Batch) bool {
	return inline.isSmall(b) && inline.hasRateFor(b) && inline.hasLevel(ops.InlineLevel)
}

// queueOf returns nil for a path through the object store.
func (inline *inlinePath) queueOf(p path) *inlineQueue {
	switch p {
	case pathSmall:
		return &inline.small
	case pathBulk:
		return &inline.bulk
	}
	return nil
}

// isInlineRejection reports whether a commit failed for its inline bytes, so that it may succeed with an object.
func isInlineRejection(err error) bool {
	return ops.HasCode(err, ops.InlineRefused, ops.UnsupportedFeatureLevel, ops.RequestTooLarge, ops.ObjectKeyFenced)
}
