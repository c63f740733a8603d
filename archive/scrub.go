package archive

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/raftnode"
)

// A listing does not prove that an object is intact: a disk can corrupt data, and release 0.3.0 could leave a file empty. So after each
// listing the leader scrubs the archive, by reading back what a restore would read: the newest base and the later segments. The scrub skips
// objects already read at their current size.

// scrubber schedules the scrubs of the archive, and remembers their results.
type scrubber struct {
	due      bool
	running  *scrub // nil unless a scrub is in progress
	err      error  // the error of the last attempt
	after    time.Time
	pause    time.Duration
	finished bool                   // a scrub has finished in this term, and no repair has failed since
	intact   map[layout.Wanted]bool // the verified objects; a base is identified by prefix
	// baseFrom is the index that a new base must reach to supersede the corrupt objects, or 0 if there are none.
	baseFrom uint64
}

// isVerified reports whether everything that a restore would read is known to be intact.
func (s *scrubber) isVerified() bool { return s.finished && s.baseFrom == 0 }

// scrub is a background pass over the newest base and the later segments.
type scrub struct {
	cancel context.CancelFunc
	done   chan struct{}
	base   layout.Base
	chain  []layout.Segment

	intact          map[layout.Wanted]bool
	baseCorruption  error
	needsMembers    bool // a release before 0.5.0 wrote the base
	corruptSegments []layout.Segment
	err             error
}

// startScrub starts a background scrub of the newest base and the later segments. Objects verified by the previous scrub are not read
// again.
func (w *writer) startScrub() {
	newest, ok := w.catalog.NewestBase(func(layout.Base) bool { return true })
	if !ok { // a base is due anyway
		w.scrubber.due, w.scrubber.finished = false, true
		return
	}
	ctx, cancel := context.WithCancel(w.ctx)
	s := &scrub{cancel: cancel, done: make(chan struct{}), base: newest, chain: w.catalog.Chain(newest.Index)}
	s.intact = map[layout.Wanted]bool{}
	w.scrubber.due, w.scrubber.running = false, s
	known := w.scrubber.intact // safe to share: the map is replaced, never modified
	go func() {
		defer close(s.done)
		defer cancel()
		if s.err = s.readBase(ctx, w.bucket, w.at, known); s.err == nil {
			s.err = s.readSegments(ctx, w.bucket, w.at, known)
		}
	}()
}

// readBase verifies the base, unless known lists the base as verified by an earlier scrub. Corruption is recorded in s, and is not returned
// as an error. readBase also records whether the base's manifest is missing the members, which are the nodes' Raft addresses.
func (s *scrub) readBase(ctx context.Context, b layout.Bucket, at layout.Location, known map[layout.Wanted]bool) error {
	object := layout.Wanted{Key: at.Base(s.base), Size: s.base.Size}
	if !known[object] {
		m, err := b.ReadManifest(ctx, at, s.base)
		if err == nil {
			err = b.ReadParts(ctx, at, s.base, layout.DiscardStream)
		}
		if layout.IsLost(err) {
			s.baseCorruption = err
			return nil
		}
		if err != nil {
			return err
		}
		s.needsMembers = len(m.Members) == 0
	}
	s.intact[object] = !s.needsMembers // not marked yet if members must be added, so that a failed attempt is repeated
	return nil
}

// readSegments verifies the segments after the base, except the segments that known lists as verified by an earlier scrub. Missing and
// corrupt segments are recorded in s, and are not errors.
func (s *scrub) readSegments(ctx context.Context, b layout.Bucket, at layout.Location, known map[layout.Wanted]bool) error {
	var unread []layout.Segment
	var objects []layout.Wanted
	for _, segment := range s.chain {
		if object := at.SegmentObject(segment); known[object] {
			s.intact[object] = true
		} else {
			unread, objects = append(unread, segment), append(objects, object)
		}
	}
	contents := b.Prefetch(ctx, objects)
	defer contents.Close()
	for i, segment := range unread {
		content, err := contents.Next()
		if err == nil {
			_, _, err = layout.OpenSegment(at, segment, content)
		}
		switch {
		case layout.IsLost(err):
			s.corruptSegments = append(s.corruptSegments, segment)
		case err != nil:
			return err
		default:
			s.intact[objects[i]] = true
		}
	}
	return nil
}

// stepScrub collects the result of a finished scrub and repairs what the scrub found, and then starts the next scrub when due. A failed
// scrub or repair is retried after a doubling pause, or without a pause if now is set.
func (w *writer) stepScrub(ctx context.Context, now bool) {
	r := &w.scrubber
	if s := r.running; s != nil && isClosed(s.done) {
		r.running, r.intact = nil, s.intact
		if r.err = s.err; r.err == nil {
			r.err = w.repair(ctx, s)
		}
		if r.err != nil {
			r.due, r.pause = true, min(max(2*r.pause, retryPause), maxScrubPause)
			r.after = time.Now().Add(r.pause)
			return
		}
		r.finished, r.pause = true, 0
	}
	if r.due && r.running == nil && (now || time.Now().After(r.after)) {
		r.err = nil
		w.startScrub()
	}
}

// maxScrubPause limits the pause after a failed scrub. The limit is short because object deletion waits for the first scrub of a term.
const maxScrubPause = 10 * time.Second

// repair uploads corrupt segments again from the Raft log. If Raft has dropped the entries, or the base is corrupt, repair makes a new base
// due. repair also adds the nodes' addresses to the manifest of a base from a release before 0.5.0. s is the finished scrub, whose results
// for a base count only if the base is still the newest (same nonce).
func (w *writer) repair(ctx context.Context, s *scrub) error {
	newest, _ := w.catalog.NewestBase(func(layout.Base) bool { return true })
	if s.baseCorruption != nil && newest.Nonce == s.base.Nonce {
		w.logger.Error("the newest base of the archive is corrupt; a new base is needed", "error", s.baseCorruption)
		w.requireBase(s.base.Index)
	}
	if s.needsMembers && newest.Nonce == s.base.Nonce {
		if err := w.addMembers(ctx, newest); err != nil {
			return err
		}
	}
	// Skip segments that a newer base has superseded meanwhile, because they may have been deleted on purpose.
	for _, damaged := range slices.DeleteFunc(s.corruptSegments, func(s layout.Segment) bool { return s.Last <= newest.Index }) {
		switch err := w.rewrite(ctx, damaged); {
		case errors.Is(err, raftnode.ErrCompacted):
			w.logger.Error("a segment of the archive is corrupt; a new base is needed", "key", w.at.Segment(damaged))
			w.requireBase(damaged.Last)
		case err != nil:
			w.health.fallBehind()
			w.scrubber.finished = false
			return err
		default:
			w.logger.Warn("uploaded a corrupt segment of the archive again from the Raft log", "key", w.at.Segment(damaged))
		}
	}
	return nil
}

// addMembers rewrites a base's manifest with the nodes' addresses. A standby node that is about to restore the cluster contacts the
// addresses, to find nodes that are alive but have lost access to the bucket.
func (w *writer) addMembers(ctx context.Context, b layout.Base) error {
	return w.bucket.PutJSON(ctx, w.at.Manifest(b), layout.NewManifest(w.node.Status().Peers, w.node.FeatureLevel()))
}

// requireBase makes a new base due, at or after the given index, to supersede corrupt objects.
func (w *writer) requireBase(index uint64) {
	w.metrics.errors.Inc()
	w.scrubber.baseFrom = max(w.scrubber.baseFrom, index)
	w.updateRestorable()
}

// rewrite rebuilds a segment from the Raft log, and uploads the segment under the same key. The new segment has no digest (a checksum of
// the state), because the state has advanced since the segment's last entry.
func (w *writer) rewrite(ctx context.Context, s layout.Segment) error {
	var again layout.PendingSegment
	var entry raft.Log
	for index := s.First; index <= s.Last; index++ {
		if err := w.node.Entry(index, &entry); err != nil {
			return err
		}
		if err := again.Add(&entry); err != nil {
			return err
		}
	}
	return w.putSegment(ctx, s, again.Encode(w.at))
}

// isClosed reports, without blocking, whether a channel is closed.
func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}
