package storehealth

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/storeprobe"
	"github.com/cpnode/cpnode/internal/storestall"
	"github.com/cpnode/cpnode/objectstore"
)

// A path to the store can pass the small probe and still be useless for records: a proxy limits the size of bodies, or the link
// is very narrow. From inside one process that looks like an overload, which all may share, and in which nothing must move. So
// the process only says that it is starved. The leader then has the others put and get a large probe. Only if one of them does so
// quickly does the starved process try the same, and it has lost the store if it cannot, given twice the time.

const (
	// starvedAfter is many times what a healthy store needs for a full object.
	starvedAfter = 4 * time.Second
	// starvedFor ends the suspicion when no large transfer, and no large probe, has been tried for that long.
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

// largeTransfers follows the uploads, or the downloads, that are larger than the small probe. It needs the pulse's mu.
type largeTransfers struct {
	since     time.Time // when the first of those began that have not got through; zero if there is none
	size      int64     // of the largest of them
	delivered int64     // the bytes of the smaller ones that have succeeded since
	triedAt   time.Time
	hasFailed bool      // one of them has, and was not merely canceled
	failedAt  time.Time // when the large probe last failed
	failure   string    // how it failed
}

func (l *largeTransfers) begin(size int64) {
	if size <= probeBytes || size > maxWatchedBytes {
		return
	}
	if !l.isPending() {
		*l = largeTransfers{since: time.Now()}
	}
	l.size = max(l.size, size)
	l.triedAt = time.Now()
}

// succeed ends the suspicion when the path has shown that it carries such a transfer, or as many bytes as the large probe.
func (l *largeTransfers) succeed(size int64) {
	if size <= probeBytes {
		return
	}
	l.delivered += size
	if size >= l.size || l.delivered >= storeprobe.LargeBytes {
		*l = largeTransfers{}
	}
}

func (l *largeTransfers) fail(size int64) {
	if size > probeBytes && !l.since.IsZero() {
		l.hasFailed = true
		l.triedAt = time.Now()
	}
}

func (l *largeTransfers) isPending() bool {
	return !l.since.IsZero() && time.Since(l.triedAt) < starvedFor
}

func (l *largeTransfers) isPendingFor(period time.Duration) bool {
	return l.isPending() && time.Since(l.since) >= period
}

// verdict is a line for operators, or empty unless the large probe has just failed.
func (l *largeTransfers) verdict() string {
	if time.Since(l.failedAt) > verdictFor {
		return ""
	}
	return fmt.Sprintf("%s, while other brokers do that quickly: check its link, and the size limit of any proxy", l.failure)
}

// ProbeLarge has the large probe tried now, unless one has just been. starved is what the process has told the leader: only then does
// the leader's request mean that another has passed it.
func (p *Pulse) ProbeLarge(starved bool) {
	if starved && p.noteOtherReadsBack() {
		return
	}
	select {
	case p.largeWanted <- starved:
	default:
	}
}

// isStarved needs the pulse's mu. A store that throttles would throttle another broker too if that got the load.
func (t *track) isStarved() bool {
	return t.large.isPendingFor(starvedAfter) && t.throttled.current() == ""
}

// starvation is a line for operators, or empty. It lasts while so few requests end that they no longer count as slow. It needs the
// pulse's mu.
func (t *track) starvation(kind objectstore.Request) string {
	if !t.isStarved() || !t.large.hasFailed {
		return ""
	}
	return fmt.Sprintf("%s requests of %d KiB are too slow, or exceed the size limit of a proxy: none has succeeded for %s",
		strings.ToUpper(string(kind)), t.large.size>>10, time.Since(t.large.since).Round(time.Second))
}

// isBusy needs the pulse's mu.
func (t *track) isBusy() bool { return t.large.isPendingFor(slowAfter) || t.slow.current() != "" }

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
	if !p.mayWrite() {
		return true
	}
	key := p.key + "-large"
	if starved {
		defer storeprobe.Remove(ctx, p.objects, key)
		return p.testOwnPath(ctx, key)
	}
	p.mu.Lock()
	busy := p.put.isBusy() || p.get.isBusy()
	p.mu.Unlock()
	if busy { // it is no better off than the one that asks, and the probe would add to its load
		return true
	}
	defer storeprobe.Remove(ctx, p.objects, key)
	if storeprobe.Put(ctx, p.objects, key, storeprobe.LargeBytes, slowAfter) != nil ||
		storeprobe.Verify(ctx, p.objects, key, storeprobe.LargeBytes, slowAfter) != nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.uploadedLargeAt = time.Now()
	return true
}

// testOwnPath is the probe of a starved process.
func (p *Pulse) testOwnPath(ctx context.Context, key string) (passed bool) {
	const mebibytes = storeprobe.LargeBytes >> 20
	err := storeprobe.Put(ctx, p.objects, key, storeprobe.LargeBytes, starvedAfter)
	p.noteOwnProbe(&p.put, err, fmt.Sprintf("a PUT of %d MiB fails or takes over %s", mebibytes, starvedAfter))
	if err != nil {
		return false
	}

	// No window bounds the downloads in flight, so those of consumers that catch up can make a good link slow for the probe.
	// Only a probe that stands still counts.
	ctx = storestall.Track(ctx)
	err = storeprobe.Verify(ctx, p.objects, key, storeprobe.LargeBytes, storeprobe.RequestTimeout)
	if objectstore.CauseOf(err) == objectstore.CauseTimeout && !storestall.Within(ctx, storeprobe.RequestTimeout) {
		return false
	}
	p.noteOwnProbe(&p.get, err, fmt.Sprintf("a GET of %d MiB fails or stalls", mebibytes))
	return err == nil
}

func (p *Pulse) noteOwnProbe(t *track, err error, failure string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err == nil:
		t.large = largeTransfers{}
	case t.isStarved() && objectstore.CauseOf(err) != objectstore.CauseThrottled:
		t.large.failure = failure
		t.large.failedAt = time.Now()
		t.large.triedAt = time.Now()
	}
}
