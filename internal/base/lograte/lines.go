// Package lograte limits the rate of repeated log lines.
package lograte

import (
	"cmp"
	"sync"
	"time"
)

// Lines has a token bucket for each distinct line. The zero value is ready to use, and allows a line once per interval.
type Lines struct {
	For   time.Duration // the interval in which a line gains a token; 0 means defaultInterval
	Burst int           // how often a line may be written in a row; 0 means once

	mu      sync.Mutex
	buckets map[string]bucket
}

type bucket struct {
	full       time.Time // when it has all its tokens again
	suppressed int
}

const (
	defaultInterval = 5 * time.Second
	maxLines        = 1000 // distinct lines tracked, so that clients cannot exhaust memory
)

// Say calls log if the line has a token. The calls of log do not overlap.
func (q *Lines) Say(line string, log func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if ok, _ := q.take(line); ok {
		log()
	}
}

// Allow reports whether a line may be written, and how often it was suppressed since it last was.
func (q *Lines) Allow(line string) (ok bool, suppressed int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.take(line)
}

func (q *Lines) take(line string) (ok bool, suppressed int) {
	b, known := q.buckets[line]
	if q.buckets == nil || !known && len(q.buckets) >= maxLines {
		q.buckets = map[string]bucket{}
	}
	now, interval := time.Now(), cmp.Or(q.For, defaultInterval)
	if b.full.Before(now) {
		b.full = now
	}
	if b.full.Sub(now) > time.Duration(max(q.Burst-1, 0))*interval {
		b.suppressed++
		q.buckets[line] = b
		return false, 0
	}
	q.buckets[line] = bucket{full: b.full.Add(interval)}
	return true, b.suppressed
}
