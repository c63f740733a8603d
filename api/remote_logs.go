package api

import (
	"slices"
	"sync"

	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/ops"
)

// LogSubscription is the partitions that one reader of a Remote follows. It may be used from any goroutine.
type LogSubscription struct {
	all    *remoteLogs
	notify func(LogChanges)
	logs   map[ops.LogRef]struct{} // needs the mu of all
}

// FollowLogs calls notify with the changes of the partitions that are added to the subscription, and maybe of others.
// Stale reads see a change before it is reported, and the Remote's own commits are reported before they return. A
// partition is also reported soon after it was added, in case it changed meanwhile. notify is called from several
// goroutines, and must not block.
func (r *Remote) FollowLogs(notify func(LogChanges)) *LogSubscription {
	s := &LogSubscription{all: &r.logs, notify: notify, logs: map[ops.LogRef]struct{}{}}
	r.logs.mu.Lock()
	defer r.logs.mu.Unlock()
	r.logs.subscriptions = append(slices.Clip(r.logs.subscriptions), s)
	return s
}

// Add follows a partition.
func (s *LogSubscription) Add(log ops.LogRef) {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	s.logs[log] = struct{}{}
	s.all.touch(log)
}

// Remove stops following a partition.
func (s *LogSubscription) Remove(log ops.LogRef) {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	delete(s.logs, log)
	s.all.touch(log)
}

// Close removes all partitions. A notification that has begun may still arrive.
func (s *LogSubscription) Close() {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	s.all.subscriptions = slices.DeleteFunc(slices.Clone(s.all.subscriptions), func(other *LogSubscription) bool { return other == s })
	for log := range s.logs {
		s.all.touch(log)
	}
}

// remoteLogs are the subscriptions of a Remote, and what the node has yet to be told of them.
type remoteLogs struct {
	mu            sync.Mutex
	subscriptions []*LogSubscription // replaced, never changed in place
	unsent        map[ops.LogRef]struct{}
	pending       chan struct{} // there may be unsent ones
}

func (l *remoteLogs) init() {
	l.unsent = map[ops.LogRef]struct{}{}
	l.pending = make(chan struct{}, 1)
}

// touch needs mu.
func (l *remoteLogs) touch(log ops.LogRef) {
	l.unsent[log] = struct{}{}
	wake.One(l.pending)
}

// resend is for a new feed, which knows no subscription.
func (l *remoteLogs) resend() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.unsent)
	for _, s := range l.subscriptions {
		for log := range s.logs {
			l.touch(log)
		}
	}
}

// take returns at most so many changes.
func (l *remoteLogs) take(most int) (subscribe, unsubscribe []ops.LogRef) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for log := range l.unsent {
		if len(subscribe)+len(unsubscribe) == most {
			wake.One(l.pending)
			break
		}
		delete(l.unsent, log)
		if slices.ContainsFunc(l.subscriptions, func(s *LogSubscription) bool { _, ok := s.logs[log]; return ok }) {
			subscribe = append(subscribe, log)
		} else {
			unsubscribe = append(unsubscribe, log)
		}
	}
	return subscribe, unsubscribe
}

func (l *remoteLogs) notify(changes LogChanges) {
	l.mu.Lock()
	subscriptions := l.subscriptions
	l.mu.Unlock()
	for _, s := range subscriptions {
		s.notify(changes)
	}
}

func (l *remoteLogs) count() (logs int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.subscriptions {
		logs += len(s.logs)
	}
	return logs
}
