package storehealth

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/objectstore"
)

// A path that swallows most requests still lets one through every few seconds, and each of those ends the doubt of the single
// probe. So after a request has stalled, a volley of probes measures the share that gets no response. A stall also closes the
// idle connections, so connections that a gateway has merely forgotten do not count.

const (
	volleySize = 16
	// The loss begins and ends at different counts of probes without a response, so that a lucky volley does not end it.
	volleyFailsAt, volleyPassesAt = 6, 1
	// volleyTimeout is the time after which a request counts as stalled.
	volleyTimeout = 4 * time.Second
	// stalledFor is how long a process whose request has stalled may share the fault of one whose volley fails.
	stalledFor = 10 * time.Second
)

// runVolleys sends a volley after a stall, and goes on for as long as they fail.
func (p *Pulse) runVolleys(ctx context.Context) {
	for wake.Wait(ctx, p.stalled) == nil {
		for failing := true; failing && ctx.Err() == nil; {
			failing = p.noteVolley(p.sendVolley(ctx))
			sleep.For(ctx, pulseInterval)
		}
	}
}

// sendVolley returns how many of its GETs got no response.
func (p *Pulse) sendVolley(ctx context.Context) int32 {
	ctx, cancel := context.WithTimeout(ctx, volleyTimeout)
	defer cancel()
	var unanswered atomic.Int32
	var probes sync.WaitGroup
	for range volleySize {
		probes.Go(func() {
			if objectstore.CauseOf(p.readProbe(ctx)) == objectstore.CauseTimeout {
				unanswered.Add(1)
			}
		})
	}
	probes.Wait()
	return unanswered.Load()
}

func (p *Pulse) noteVolley(unanswered int32) (failing bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case unanswered >= volleyFailsAt:
		p.swallowed = fmt.Sprintf("%d of %d GET requests got no response in %s: check the network, and any gateway or proxy",
			unanswered, volleySize, volleyTimeout)
	case unanswered <= volleyPassesAt:
		p.swallowed = ""
	}
	if p.swallowed == "" {
		p.clearedAt = time.Now()
	}
	return p.swallowed != ""
}

// addSwallowing needs mu.
func (p *Pulse) addSwallowing(v *Vitals) {
	if time.Since(p.stalledAt) < stalledFor {
		v.Unthrottled = false
		// Until a volley has cleared it, a PUT may have been luck, and must not draw the clients of one with the same fault.
		v.Uploaded = v.Uploaded && time.Since(p.clearedAt) < stalledFor
	}
	v.InDoubt = v.InDoubt || p.swallowed != ""
	if v.Lost == "" && p.swallowed != "" {
		v.Lost = p.swallowed
		v.Refused = true
	}
}
