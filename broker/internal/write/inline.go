package write

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/lograte"
	"github.com/cpnode/cpnode/ops"
)

// InlinePlane is a Plane that also takes records in commits.
type InlinePlane interface {
	FeatureLevel() uint64
	Settings() ops.Settings
	IsSafeToDeleteFile(context.Context, *ops.IsSafeToDeleteFileRequest, ...api.Option) (*ops.IsSafeToDeleteFileResponse, error)
}

const (
	// inlineInterval lies between two commits of small batches: the smallest one writes 14 KB on every node.
	inlineInterval = 5 * time.Millisecond
	// smallBuffers wait for their turn. More is a burst, which an object takes faster.
	smallBuffers = 8

	// bulkInterval is about the time in which a producer refills its requests in flight.
	bulkInterval = 2 * time.Millisecond
	// bulkBytes fill a buffer. All other commits of the cluster wait while one is replicated.
	bulkBytes = 512 << 10
	// bulkBuffers take the log about as long as an object takes. With more it does not keep up.
	bulkBuffers = 64
	// tinyRequest is the most that a producer of the bulk lane may send through the other one.
	tinyRequest = 4 << 10

	// refusedFor is how long a lane takes nothing after a refusal.
	refusedFor = 5 * time.Second
)

// inlinePath decides which batches travel in their commits. It has two lanes, so that no small batch waits behind bulk.
type inlinePath struct {
	plane    InlinePlane   // nil: there is none
	repeated time.Duration // for how long a commit may be repeated
	refusals lograte.Lines

	// These need the writer's mu.
	small, bulk lane
	rate        rate // of the small batches that have no claim to the log, whichever way they take
}

func newInlinePath(config *Config) *inlinePath {
	path := &inlinePath{rate: rate{limit: config.InlineRateBytes, began: time.Now()}, refusals: lograte.Lines{For: time.Minute}}
	if path.plane = config.Inline; path.plane == nil {
		return path
	}
	s := path.plane.Settings()
	if s.InlineBytes == 0 || config.InlineMaxBytes == 0 {
		return path
	}
	room := entryRoom(s.Limits)
	path.repeated = min(maxRepeated, time.Duration(s.ForgottenKeyRetentionMs)*time.Millisecond/2)
	path.small = lane{
		maxBytes: config.InlineMaxBytes, room: room, maxBuffers: smallBuffers, interval: min(inlineInterval, config.CommitInterval),
	}
	path.bulk = lane{
		number: 1, maxBytes: bulkBytes, room: room, maxBuffers: bulkBuffers, interval: min(bulkInterval, config.CommitInterval),
	}
	return path
}

// hasLevel reports whether every node follows the rules of a feature level.
func (path *inlinePath) hasLevel(level uint64) bool {
	return path.plane != nil && path.plane.FeatureLevel() >= level
}

// isSmall reports whether a batch goes inline while there are few like it.
func (path *inlinePath) isSmall(b *Batch) bool {
	return b.Latency != ops.LatencyBucket && len(b.Records) <= path.small.maxBytes
}

// mayClaim reports whether a batch can go inline however many there are.
func (path *inlinePath) mayClaim(b *Batch) bool {
	return b.Latency != ops.LatencyBucket && path.bulk.fitsEntry(len(b.Records), b.weight()) && path.hasLevel(ops.BulkLevel)
}

// laneFor is the lane that a batch should take; nil if it belongs in an object.
func (path *inlinePath) laneFor(b *Batch, p *route, now time.Time) *lane {
	l := &path.small
	switch {
	case b.claimsLog && (!b.tiny || !path.isSmall(b) || len(path.small.buffers) > 1):
		l = &path.bulk
	case !b.claimsLog && (!path.isSmall(b) || path.rate.high || !path.hasLevel(ops.InlineLevel)):
		return nil
	case p.inline > 0: // a small batch follows its partition
		l = p.lane
	}
	if now.Sub(l.refused) < refusedFor {
		return nil
	}
	return l
}

// refusesBytes says whether the same records may be taken in an object.
func refusesBytes(err error) bool {
	return ops.HasCode(err, ops.InlineRefused, ops.UnsupportedFeatureLevel, ops.RequestTooLarge, ops.ObjectKeyFenced)
}

// fence says whether no commit of the key was applied, and none ever will be.
func (c *committer) fence(ctx context.Context, key string) bool {
	response, err := c.writer.inline.plane.IsSafeToDeleteFile(ctx, &ops.IsSafeToDeleteFileRequest{ObjectKey: key, Fence: true})
	return err == nil && response.Safe
}
