package api

import (
	"slices"
	"sync"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
)

// LogSubscription is the set of partitions that one reader of a Remote follows. It is safe for concurrent use.
type LogSubscription struct {
	all    *remoteLogs
	notify func(LogChanges)
	// logs is guarded by all.mu.
	logs map[ops.LogRef]struct{}
}

// LogSource returns followLogs as the source of changed partitions.
func (r *Remote) LogSource() LogSource { return LogSource{Follow: r.followLogs} }

// followLogs calls notify with the changes of the partitions that are added to the subscription, and maybe of others.
// Stale reads see a change before it is reported, and the Remote's own commits are reported before they return. A
// partition is also reported soon after it was added, in case it changed meanwhile. notify is called from several
// goroutines, and must not block.
func (r *Remote) followLogs(notify func(LogChanges)) *LogSubscription {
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
	s.all.markUnsent(log)
}

// Remove stops following a partition.
func (s *LogSubscription) Remove(log ops.LogRef) {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	delete(s.logs, log)
	s.all.markUnsent(log)
}

// Close removes all partitions. A notification that has begun may still arrive.
func (s *LogSubscription) Close() {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	s.all.subscriptions = slices.DeleteFunc(slices.Clone(s.all.subscriptions), func(other *LogSubscription) bool { return other == s })
	for log := range s.logs {
		s.all.markUnsent(log)
	}
}

// remoteLogs holds the subscriptions of a Remote, and the changes of them that have not been sent to the feed's node yet.
type remoteLogs struct {
	// mu guards subscriptions, unsent, and the logs of each subscription. It is not held while a subscriber is notified.
	mu sync.Mutex
	// subscriptions is copied on write, so that notify can use it without the lock.
	subscriptions []*LogSubscription
	unsent        map[ops.LogRef]struct{}
	// pending signals that unsent may not be empty.
	pending chan struct{}
}

func (l *remoteLogs) init() {
	l.unsent = map[ops.LogRef]struct{}{}
	l.pending = make(chan struct{}, 1)
}

// markUnsent records that a partition was added to or removed from a subscription. The caller holds mu.
func (l *remoteLogs) markUnsent(log ops.LogRef) {
	l.unsent[log] = struct{}{}
	wake.One(l.pending)
}

// resend marks all subscribed partitions as unsent, for a new feed, whose node knows none of them.
func (l *remoteLogs) resend() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.unsent)
	for _, s := range l.subscriptions {
		for log := range s.logs {
			l.markUnsent(log)
		}
	}
}

// takeUnsent removes up to limit unsent partitions, and returns them by whether any subscription still has them.
func (l *remoteLogs) takeUnsent(limit int) (subscribe, unsubscribe []ops.LogRef) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for log := range l.unsent {
		if len(subscribe)+len(unsubscribe) == limit {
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

// notify passes changes to every subscriber.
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
