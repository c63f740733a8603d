package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// A listing does not show that an object is whole: a disk can be damaged, and release 0.3.0 could leave a file empty.
// So the leader reads back what a restore would read, the newest base and the segments after it. It does so after
// each listing, and skips the objects that it has already read at their present size.

// scrubber is the writer's knowledge of which objects can be read.
type scrubber struct {
	due      bool
	running  *scrub // or nil
	err      error  // of the last attempt
	after    time.Time
	pause    time.Duration
	finished bool                   // at least once in this term
	intact   map[layout.Wanted]bool // bases by their prefix
	// baseFrom is the index that a new base must reach to take the place of damaged objects; 0 without any.
	baseFrom uint64
}

// sound reports whether all that a restore would read is known to be whole.
func (s *scrubber) sound() bool { return s.finished && s.baseFrom == 0 }

// scrub is one reading in the background.
type scrub struct {
	cancel context.CancelFunc
	done   chan struct{}
	base   layout.Base
	chain  []layout.Segment

	intact          map[layout.Wanted]bool
	baseDamage      error
	lacksMembers    bool // the base is of a release before 0.5.0
	damagedSegments []layout.Segment
	err             error
}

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
	known := w.scrubber.intact // it is replaced, and never changed
	go func() {
		defer close(s.done)
		defer cancel()
		if s.err = s.readBase(ctx, w.bucket, w.at, known); s.err == nil {
			s.err = s.readSegments(ctx, w.bucket, w.at, known)
		}
	}()
}

func (s *scrub) readBase(ctx context.Context, b layout.Bucket, at layout.Location, known map[layout.Wanted]bool) error {
	object := layout.Wanted{Key: at.Base(s.base), Size: s.base.Size}
	if !known[object] {
		m, err := b.ReadManifest(ctx, at, s.base)
		if err == nil {
			err = b.ReadParts(ctx, at, s.base, discardStream)
		}
		if layout.IsLost(err) {
			s.baseDamage = err
			return nil
		}
		if err != nil {
			return err
		}
		s.lacksMembers = len(m.Members) == 0
	}
	s.intact[object] = !s.lacksMembers // so that a repair that fails is repeated
	return nil
}

// discardStream relies on the checksum of the compressed stream.
func discardStream(stream io.Reader) error {
	n, err := io.Copy(io.Discard, stream)
	if err == nil && n == 0 {
		return fmt.Errorf("%w: it is empty", store.ErrStream)
	}
	return err
}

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
			s.damagedSegments = append(s.damagedSegments, segment)
		case err != nil:
			return err
		default:
			s.intact[objects[i]] = true
		}
	}
	return nil
}

// stepScrub takes the result of a scrub that has ended, and starts one that is due.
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

// maxScrubPause bounds the pause after a failed scrub. Deletion waits for the first one.
const maxScrubPause = 10 * time.Second

// repair writes damaged segments again from the Raft log. Where that is not possible, it makes a base due.
func (w *writer) repair(ctx context.Context, s *scrub) error {
	newest, _ := w.catalog.NewestBase(func(layout.Base) bool { return true })
	if s.baseDamage != nil && newest.Nonce == s.base.Nonce {
		w.logger.Error("the newest base of the archive is damaged; a new one is needed", "error", s.baseDamage)
		w.requireBase(s.base.Index)
	}
	if s.lacksMembers && newest.Nonce == s.base.Nonce {
		if err := w.addMembers(ctx, newest); err != nil {
			return err
		}
	}
	// What a newer base has replaced meanwhile may have been deleted on purpose.
	for _, damaged := range slices.DeleteFunc(s.damagedSegments, func(s layout.Segment) bool { return s.Last <= newest.Index }) {
		switch err := w.rewrite(ctx, damaged); {
		case errors.Is(err, raftnode.ErrCompacted):
			w.logger.Error("a segment of the archive is damaged; a new base is needed", "key", w.at.Segment(damaged))
			w.requireBase(damaged.Last)
		case err != nil:
			w.health.fallBehind()
			w.scrubber.finished = false
			return err
		default:
			w.logger.Warn("a damaged segment of the archive was written again", "key", w.at.Segment(damaged))
		}
	}
	return nil
}

// addMembers puts a base's manifest again, with the addresses at which a standby finds nodes that have lost the bucket.
func (w *writer) addMembers(ctx context.Context, b layout.Base) error {
	return w.bucket.PutJSON(ctx, w.at.Manifest(b), layout.NewManifest(w.node.Status().Peers))
}

func (w *writer) requireBase(index uint64) {
	w.metrics.errors.Inc()
	w.scrubber.baseFrom = max(w.scrubber.baseFrom, index)
	w.review()
}

// rewrite puts a segment again under its key. It has no digest: the state has moved on.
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

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}
