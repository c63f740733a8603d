// Package lograte keeps a log readable while something goes wrong again and again.
package lograte

import (
	"cmp"
	"sync"
	"time"
)

// Lines lets each line through once in a while, however often it comes. Its zero value is ready.
type Lines struct {
	For time.Duration // that a line stays away; 0 is quietFor

	mu   sync.Mutex
	last map[string]time.Time
}

const (
	quietFor   = 5 * time.Second
	quietLines = 1000 // different ones remembered, so that strangers cannot fill memory
)

// Say calls log, unless it did for the same line lately.
func (q *Lines) Say(line string, log func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	if now.Sub(q.last[line]) < cmp.Or(q.For, quietFor) {
		return
	}
	if q.last == nil || len(q.last) >= quietLines {
		q.last = map[string]time.Time{}
	}
	q.last[line] = now
	log()
}
