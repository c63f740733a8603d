// Package lograte limits the rate of repeated log lines.
package lograte

import (
	"cmp"
	"sync"
	"time"
)

// Lines logs each distinct line at most once per interval. The zero value is ready to use.
type Lines struct {
	For time.Duration // the interval; 0 means defaultInterval

	mu   sync.Mutex
	last map[string]time.Time
}

const (
	defaultInterval = 5 * time.Second
	maxLines        = 1000 // distinct lines tracked, so that clients cannot exhaust memory
)

// Say calls log, unless it did for the same line within the interval.
func (q *Lines) Say(line string, log func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	if now.Sub(q.last[line]) < cmp.Or(q.For, defaultInterval) {
		return
	}
	if q.last == nil || len(q.last) >= maxLines {
		q.last = map[string]time.Time{}
	}
	q.last[line] = now
	log()
}
