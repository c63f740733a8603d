package storehealth

import (
	"context"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/storeprobe"
	"github.com/cpnode/cpnode/objectstore"
)

// A path to the store can pass the small probe and still be useless for records: a proxy limits the size of bodies, or the link
// is very narrow. From inside one process that looks like an overload, which all may share, and in which nothing must move. So
// the process only says that it is starved. The leader then has the others upload a large probe. Only if one of them does so
// quickly does the starved process try the same, and it has lost the store if it cannot do that in twice the time.

const (
	// starvedAfter is many times what a healthy store needs for a full object.
	starvedAfter = 4 * time.Second
	// starvedFor ends the suspicion when no large upload, and no large probe, has been tried for that long.
	starvedFor = 30 * time.Second
	// maxWatchedBytes leaves out merged objects and snapshots, which take long on a good link too.
	maxWatchedBytes = 16 << 20
	// vouchesFor is how long a successful large probe counts as recent.
	vouchesFor = 3 * time.Second
	// largeProbePause follows a probe that failed, since it took the link from the records.
	largeProbePause = 5 * time.Second
	// verdictFor lasts until the next probe of a starved process has ended.
	verdictFor = 3 * largeProbePause
)

// largeUploads follows the uploads that are larger than the small probe. It needs the pulse's mu.
type largeUploads struct {
	since     time.Time // when the first of those began that have not got through; zero if there is none
	size      int64     // of the largest of them
	delivered int64     // the bytes of the smaller uploads that have succeeded since
	triedAt   time.Time
	failedAt  time.Time // when the large probe last failed
}

func (l *largeUploads) begin(size int64) {
	if size <= probeBytes || size > maxWatchedBytes {
		return
	}
	if !l.isPending() {
		*l = largeUploads{since: time.Now()}
	}
	l.size = max(l.size, size)
	l.triedAt = time.Now()
}

// succeed ends the suspicion when the path has shown that it carries such an upload, or as many bytes as the large probe.
func (l *largeUploads) succeed(size int64) {
	if size <= probeBytes {
		return
	}
	l.delivered += size
	if size >= l.size || l.delivered >= storeprobe.LargeBytes {
		*l = largeUploads{}
	}
}

func (l *largeUploads) isPending() bool {
	return !l.since.IsZero() && time.Since(l.triedAt) < starvedFor
}

func (l *largeUploads) isPendingFor(period time.Duration) bool {
	return l.isPending() && time.Since(l.since) >= period
}

// verdict is a line for operators, or empty unless the large probe has failed.
func (l *largeUploads) verdict() string {
	if time.Since(l.failedAt) > verdictFor {
		return ""
	}
	return fmt.Sprintf("a PUT of %d MiB fails or takes over %s, while other brokers store it quickly: "+
		"check its link, and the size limit of any proxy", storeprobe.LargeBytes>>20, starvedAfter)
}

// ProbeLarge has a large PUT tried now, unless one has just been. starved is what the process has told the leader: only then does
// the leader's request mean that another has stored one.
func (p *Pulse) ProbeLarge(starved bool) {
	select {
	case p.largeWanted <- starved:
	default:
	}
}

// isStarved needs mu. A store that throttles would throttle another broker too if that got the load.
func (p *Pulse) isStarved() bool {
	return p.large.isPendingFor(starvedAfter) && p.put.throttled.current() == ""
}

func (p *Pulse) runLargeProbes(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case starved := <-p.largeWanted:
			pause := pulseInterval
			if !p.probeLarge(ctx, starved) {
				pause = largeProbePause
			}
			sleep.For(ctx, pause)
		}
	}
}

// probeLarge reports false if it has tried, and failed.
func (p *Pulse) probeLarge(ctx context.Context, starved bool) bool {
	p.mu.Lock()
	busy := p.large.isPendingFor(slowAfter) || p.put.slow.current() != ""
	p.mu.Unlock()
	limit := slowAfter
	switch {
	case !p.mayWrite():
		return true
	case starved:
		limit = starvedAfter
	case busy: // it is no better off than the one that asks, and the probe would add to its load
		return true
	}

	err := storeprobe.PutLarge(ctx, p.objects, p.key+"-large", limit)
	p.noteLargeProbe(starved, err)
	return err == nil
}

func (p *Pulse) noteLargeProbe(wasStarved bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err == nil && wasStarved:
		p.large = largeUploads{}
	case err == nil:
		p.uploadedLargeAt = time.Now()
	case wasStarved && p.isStarved() && objectstore.CauseOf(err) != objectstore.CauseThrottled:
		p.large.failedAt = time.Now()
		p.large.triedAt = time.Now()
	}
}
