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

	// bulkInterval is about the time in which a producer refills its requests in flight.
	bulkInterval = 2 * time.Millisecond
	// bulkBytes is the size of a bulk buffer. All other commits of the cluster wait while one is replicated.
	bulkBytes = 512 << 10
	// bulkBuffers bounds the bulk queue. The log needs about as long for that many as one upload takes.
	bulkBuffers = 64
	// tinyRequest is the largest request that a producer of the bulk queue may send through the small one.
	tinyRequest = 4 << 10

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
	rate        rate // of the small batches without forceInline, whether they go inline or not
	quietRate   rate // of those of them whose senders are quiet
	steadyRate  rate // of those of the quiet ones whose senders are steady too
}

func newInlinePath(config *Config) *inlinePath {
	path := &inlinePath{rate: rate{limit: config.InlineRateBytes, began: time.Now()}, rejectionLog: lograte.Lines{For: time.Minute}}
	path.quietRate = rate{limit: config.InlineRateBytes / allQuietDivisor, began: path.rate.began}
	path.steadyRate = path.quietRate
	if path.plane = config.Inline; path.plane == nil {
		return path
	}
	s := path.plane.Settings()
	if s.InlineBytes == 0 || config.InlineMaxBytes == 0 {
		return path
	}
	room := entryRoom(s.Limits)
	path.retryWindow = min(maxRetryWindow, time.Duration(s.ForgottenKeyRetentionMs)*time.Millisecond/2)
	path.small = inlineQueue{
		maxBytes: config.InlineMaxBytes, entryRoom: room, maxBuffers: smallBuffers, interval: min(inlineInterval, config.CommitInterval),
	}
	path.bulk = inlineQueue{
		maxBytes: bulkBytes, entryRoom: room, maxBuffers: bulkBuffers, interval: min(bulkInterval, config.CommitInterval),
	}
	path.small.refill.arrived = make(chan struct{}, 1)
	path.bulk.refill.arrived = make(chan struct{}, 1)
	return path
}

// hasLevel reports whether every node follows the rules of a feature level.
func (path *inlinePath) hasLevel(level uint64) bool {
	return path.plane != nil && path.plane.FeatureLevel() >= level
}

// isSmall reports whether a batch goes inline as long as the rate of small batches is low.
func (path *inlinePath) isSmall(b *Batch) bool {
	return b.Latency != ops.LatencyBucket && len(b.Records) <= path.small.maxBytes
}

// canForceInline reports whether a batch can go inline regardless of that rate.
func (path *inlinePath) canForceInline(b *Batch) bool {
	return b.Latency != ops.LatencyBucket && path.bulk.fitsEntry(len(b.Records), b.weight()) && path.hasLevel(ops.BulkLevel)
}

// queueFor returns the queue for a batch, or nil if the batch belongs in an object.
func (path *inlinePath) queueFor(b *Batch, p *route, now time.Time) *inlineQueue {
	q := &path.small
	switch {
	case b.forceInline && (!b.tiny || !path.isSmall(b) || len(path.small.buffers) > 1):
		q = &path.bulk
	case !b.forceInline && (!path.isSmall(b) || !path.hasRateFor(b) || !path.hasLevel(ops.InlineLevel)):
		return nil
	case p.inline > 0: // a small batch joins the queue that its route already uses
		q = p.queue
	}
	if q == nil || !q.accepts(b, now) {
		return nil
	}
	return q
}

// isInlineRejection reports whether a commit failed for its inline bytes, so that it may succeed with an object.
func isInlineRejection(err error) bool {
	return ops.HasCode(err, ops.InlineRefused, ops.UnsupportedFeatureLevel, ops.RequestTooLarge, ops.ObjectKeyFenced)
}

// fence fences a key, and reports whether no commit of it was applied. If so, none ever will be.
func (c *committer) fence(ctx context.Context, key string) bool {
	response, err := c.writer.inline.plane.IsSafeToDeleteFile(ctx, &ops.IsSafeToDeleteFileRequest{ObjectKey: key, Fence: true})
	return err == nil && response.Safe
}
