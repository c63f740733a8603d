package simnet

import (
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/wake"
)

// stream is the bytes on their way in one direction.
type stream struct {
	mu       sync.Mutex
	segments []segment
	bytes    int
	last     time.Time // when the last segment arrives: none overtakes another
	held     bool      // by a cut: nothing arrives until resume
	err      error
	deadline time.Time
	changed  wake.All // when any of these changes
}

// segment is what one write has sent, or the end of the stream.
type segment struct {
	data []byte
	end  error
	at   time.Time
}

// window is how many bytes may be on their way.
const window = 64 << 20

// send takes a segment, unless too many bytes wait already.
func (s *stream) send(next segment, t transit) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bytes+len(next.data) > window {
		return false
	}
	s.held = s.held || t.held
	s.last = later(s.last, time.Now().Add(t.delay))
	next.at = s.last
	s.segments = append(s.segments, next)
	s.bytes += len(next.data)
	s.changed.Wake()
	return true
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// resume lets what a cut has held up arrive from a time on.
func (s *stream) resume(from time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.segments {
		s.segments[i].at = later(s.segments[i].at, from)
	}
	s.last = later(s.last, from)
	s.held = false
	s.changed.Wake()
}

func (s *stream) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = err
		s.changed.Wake()
	}
}

// failure is nil while the stream's reader may send.
func (s *stream) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	isReset := func(next segment) bool { return errors.Is(next.end, errReset) && s.hasArrived(next) }
	if s.err == nil && slices.ContainsFunc(s.segments, isReset) {
		return errReset
	}
	return s.err
}

// hasArrived needs mu.
func (s *stream) hasArrived(next segment) bool { return !s.held && !next.at.After(time.Now()) }

func (s *stream) hasUnread() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bytes > 0 && s.hasArrived(s.segments[0])
}

func (s *stream) setDeadline(t time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deadline = t
	s.changed.Wake()
}

func (s *stream) read(p []byte) (int, error) {
	for {
		s.mu.Lock()
		n, err := s.take(p)
		due := s.nextEvent()
		changed := s.changed.Next()
		s.mu.Unlock()
		if n > 0 || err != nil || len(p) == 0 {
			return n, err
		}
		if due.IsZero() {
			<-changed
			continue
		}
		timer := time.NewTimer(time.Until(due))
		select {
		case <-changed:
		case <-timer.C:
		}
		timer.Stop()
	}
}

// take reads what has arrived, also after the deadline. It needs mu, as nextEvent does.
func (s *stream) take(p []byte) (n int, err error) {
	switch {
	case s.err != nil:
		return 0, s.err
	case len(s.segments) > 0 && s.hasArrived(s.segments[0]):
		first := &s.segments[0]
		if first.end != nil {
			return 0, first.end
		}
		n = copy(p, first.data)
		s.bytes -= n
		first.data = first.data[n:]
		if len(first.data) == 0 {
			s.segments = s.segments[1:]
		}
		return n, nil
	case !s.deadline.IsZero() && !time.Now().Before(s.deadline):
		return 0, os.ErrDeadlineExceeded
	}
	return 0, nil
}

// nextEvent is when a segment arrives or the deadline passes, or zero if neither is due.
func (s *stream) nextEvent() time.Time {
	if len(s.segments) == 0 || s.held {
		return s.deadline
	}
	if at := s.segments[0].at; s.deadline.IsZero() || at.Before(s.deadline) {
		return at
	}
	return s.deadline
}
