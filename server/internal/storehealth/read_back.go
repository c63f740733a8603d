package storehealth

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/storeprobe"
	"github.com/cpnode/cpnode/internal/storestall"
	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/objectstore"
)

// A path to the store can respond promptly, and wrongly: a proxy or a cache reports every object as missing, changes bodies, or
// drops uploads. A wrong response may as well come from one damaged object, so it only makes the process put a probe and read it
// back. If that fails too, the store may be showing new objects late to all. So the process says that it is starved, and has lost
// the store only if it fails again after another has passed the large probe.

const (
	// readBackBytes is what a consumer fetches of a partition by default.
	readBackBytes = 1 << 20
	// readBackPause bounds the cost of a consumer that keeps asking for a lost object, and of a fault that lasts.
	readBackPause = 5 * time.Second
	// lookUpPause keeps the look-ups of a busy broker below a hundredth of the cost of its uploads.
	lookUpPause = 5 * time.Second
	damagePoll  = 250 * time.Millisecond
)

// misreading follows the read-backs that have failed in a row. It needs the pulse's mu.
type misreading struct {
	since     time.Time // when the first of them began; zero if there is none
	err       error     // of the last
	compared  bool      // another process has passed the large probe meanwhile
	confirmed bool      // and a read-back that began after that has failed
}

func (m *misreading) hasLasted(period time.Duration) bool {
	return !m.since.IsZero() && time.Since(m.since) >= period
}

func (m *misreading) wantsComparison() bool { return m.hasLasted(slowAfter) && !m.compared }

// verdict is a line for operators, or empty.
func (m *misreading) verdict() string {
	if !m.confirmed {
		return ""
	}
	return fmt.Sprintf("it cannot read back an object that it has just put, while other brokers can (%v): "+
		"check any proxy or cache between it and the store", m.err)
}

// noteOtherReadsBack takes in that another process has passed the large probe. It reports whether this one's read-backs fail.
func (p *Pulse) noteOtherReadsBack() (misreads bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// The leader's news may be lostAfter old, and so be from before a fault that all share.
	if p.misread.hasLasted(lostAfter) {
		p.misread.compared = true
	}
	return !p.misread.since.IsZero()
}

// WatchDamage follows a count of the reads that found a consumer's records missing or corrupt, until ctx ends.
func (p *Pulse) WatchDamage(ctx context.Context, damagedReads func() int64) {
	var seen int64
	for sleep.For(ctx, damagePoll) == nil {
		count := damagedReads()
		if count > seen {
			p.noteUnreadable()
		}
		seen = count
	}
}

func (p *Pulse) noteUnreadable() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unreadableAt = time.Now()
	p.suspect()
}

// unreadable needs mu.
func (p *Pulse) unreadable() string {
	if time.Since(p.unreadableAt) >= degradedFor {
		return ""
	}
	return "consumers ask for records whose objects are missing or corrupt"
}

func (p *Pulse) suspect() { wake.One(p.suspected) }

// screen looks at the outcome of one of the process's own requests.
func (p *Pulse) screen(ctx context.Context, kind objectstore.Request, err error) {
	switch key := storestall.Object(ctx); {
	case kind == objectstore.RequestGet && objectstore.Failed(ctx, err) && isResponse(err):
		p.suspect()
	case kind == objectstore.RequestPut && err == nil && key != "":
		select {
		case p.uploads <- key:
		default:
		}
	}
}

// isResponse is false for the errors of a broken link or an overload. Other probes find those, and a read-back would add to the load.
// A proxy's page that the store's library cannot parse comes as an internal error of the store.
func isResponse(err error) bool {
	switch objectstore.CauseOf(err) {
	case objectstore.CauseTimeout, objectstore.CauseThrottled, objectstore.CauseUnreachable:
		return false
	}
	return true
}

// lookUpUploads finds a path that acknowledges uploads and drops them. Only the consumers of other brokers would notice that.
func (p *Pulse) lookUpUploads(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case key := <-p.uploads:
			bounded, cancel := context.WithTimeout(ctx, storeprobe.RequestTimeout)
			_, err := p.objects.Stat(bounded, key)
			cancel()
			if errors.Is(err, objectstore.ErrNotFound) {
				p.suspect()
			}
			sleep.For(ctx, lookUpPause)
		}
	}
}

func (p *Pulse) runReadBacks(ctx context.Context) {
	for wake.Wait(ctx, p.suspected) == nil {
		found := p.readBack(ctx)
		pause := readBackPause
		if !found.since.IsZero() {
			p.suspect()
			if !found.hasLasted(2 * lostAfter) { // the verdict is due
				pause = pulseInterval
			}
		}
		sleep.For(ctx, pause)
	}
}

// readBack tries once, and returns what is known then.
func (p *Pulse) readBack(ctx context.Context) misreading {
	p.mu.Lock()
	found := p.misread
	p.mu.Unlock()
	began := time.Now()
	conclusive, err := p.putAndVerify(ctx)

	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case !conclusive:
	case err == nil:
		if !found.since.IsZero() { // the path was at fault, not the objects
			p.unreadableAt = time.Time{}
		}
		p.misread = misreading{}
	case found.since.IsZero():
		p.misread = misreading{since: began, err: err}
	default:
		p.misread.err = err
		p.misread.confirmed = found.compared
	}
	return p.misread
}

// putAndVerify has no fault to find in a cluster that may not write.
func (p *Pulse) putAndVerify(ctx context.Context) (conclusive bool, _ error) {
	if !p.mayWrite() {
		return true, nil
	}
	key := p.key + "-read-back"
	defer storeprobe.Remove(ctx, p.objects, key)
	if err := storeprobe.Put(ctx, p.objects, key, readBackBytes, storeprobe.RequestTimeout); err != nil {
		return false, err
	}
	err := storeprobe.Verify(ctx, p.objects, key, readBackBytes, storeprobe.RequestTimeout)
	return isResponse(err), err
}
