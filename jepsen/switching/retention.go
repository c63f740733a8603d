package main

import (
	"context"
	"math"
	"strconv"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/switch/remotestore"
)

// expiredFor is how long a segment stays below the log start before it is deleted, for reads in progress.
const expiredFor = time.Second

// retain is the retention of a partition whose older records lie in remote storage. The
// control plane sees but its own tier and leaves such a log alone; its leader sees all of them.
//
// The leader moves the log start in the control plane. Every broker follows it from there, and
// the leader deletes a moment later what lies below. Nobody keeps local copies of what is tiered.
func (b *broker) retain(ctx context.Context, ref ops.LogRef, leads bool) error {
	answer, err := b.plane.GetCrossTierLogStart(ctx, &ops.GetCrossTierLogStartRequest{Requests: []ops.LogRef{ref}})
	if err != nil {
		return err
	}
	logStart := answer.Responses[0].RemoteLogStartOffset
	if err := b.gate.SetLogStart(ref, logStart); err != nil {
		return err
	}
	if err := b.gate.DropTiered(ref, math.MaxInt64); err != nil || !leads {
		return err
	}
	segments := b.view.Segments(ref)
	if len(segments) == 0 {
		return nil
	}
	reg, _ := b.known.registration(ref)
	if err := b.report(ctx, ref, keptFrom(segments, retentionBytes(reg.TopicConfig))); err != nil {
		return err
	}
	return b.deleteExpired(ctx, ref, segments, logStart)
}

func retentionBytes(config map[string]string) int64 {
	n, err := strconv.ParseInt(config["retention.bytes"], 10, 64)
	if err != nil || n < 0 {
		return math.MaxInt64
	}
	return n
}

// keptFrom returns the first offset of the newest segments that hold at least the given bytes.
func keptFrom(segments []remotestore.Segment, bytes int64) int64 {
	i, kept := len(segments)-1, segments[len(segments)-1].Bytes
	for i > 0 && kept < bytes {
		i--
		kept += segments[i].Bytes
	}
	return segments[i].Base
}

// deleteExpired deletes remote segments that have been below the log start for long enough.
func (b *broker) deleteExpired(ctx context.Context, ref ops.LogRef, segments []remotestore.Segment, logStart int64) error {
	for _, s := range segments {
		if s.End > logStart {
			return nil
		}
		key := expiredSegment{ref, s.End}
		since, known := b.expired[key]
		switch {
		case !known:
			b.expired[key] = time.Now()
		case time.Since(since) >= expiredFor:
			if err := b.remote.Delete(ctx, ref, s); err != nil {
				return err
			}
			delete(b.expired, key)
		}
	}
	return nil
}

// expiredSegment identifies a remote segment by its end offset.
type expiredSegment struct {
	ref ops.LogRef
	end int64
}
