package storehealth

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/internal/storeio/storestall"
	"github.com/cpnode/cpnode/objectstore"
)

const (
	pathPoll = outlier.RoundEvery / 4
	// After quickRounds rounds within outlier.Window, rounds run only every slowRoundEvery, which bounds the cost of a lasting failure.
	quickRounds    = 8
	slowRoundEvery = 3 * outlier.RoundEvery
)

// Path measures this process's path to the object store, as input for package outlier. A Path observes the real requests, and runs probe
// rounds when a request fails or is slow, or when the leader requests rounds.
type Path struct {
	prober
	mayProbe    func() bool
	sharing     *sharing
	uploaded    chan struct{} // signaled when a sample is due
	samplePause time.Duration

	mu                 sync.Mutex // guards the fields below, and the rounds' tallies
	rounds             []*round   // the newest first
	requests           requests
	sample, nextSample string // the keys of the current and the next sampled upload
	troubled           bool   // a real request has failed or been slow since the last small round began
	asked, askedLarge  bool   // set by Ask
}

// Reading is what a Path has measured.
type Reading struct {
	outlier.Evidence
	// Problem describes the failure if Evidence.Fails is true.
	Problem string
	// Isolated means that the process's uploads do not reach the nodes' bucket. Stranded lists the needed objects that are missing from
	// that bucket.
	Isolated bool
	Stranded []string
	// Slow, Throttled, Silent and Unreadable each describe a way in which the store is degraded. Degradation is only reported, and causes
	// no failover.
	Slow, Throttled, Silent, Unreadable string
}

// newPath returns a Path (the measurements of this process's path to the store) with a prober, a sharing test and an audit that finds
// stranded uploads. mayProbe reports whether rounds may run, and mayWrite whether the process may write to the store.
func newPath(config Config, mayProbe, mayWrite func() bool) *Path {
	p := &Path{mayProbe: mayProbe, uploaded: make(chan struct{}, 1), samplePause: brokerSamplePause}
	p.prober = prober{objects: config.Objects, mayWrite: mayWrite, prefix: storeprobe.Prefix + rand.Text() + "-", note: p.noteProbeRequest}
	p.sharing = &sharing{
		objects: config.Objects, plane: config.Plane, logger: config.Logger, key: p.prefix + "shared", due: make(chan struct{}, 1),
		changed: func() {},
	}
	p.sharing.audit = &uploadAudit{
		objects: config.Metered, plane: config.Plane, logger: config.Logger, searchDue: make(chan struct{}, 1),
		isIsolated: func() bool { return p.sharing.check() != nil },
	}
	return p
}

// Ask sets whether small and large rounds should run from now on, in addition to the rounds that the process's own failures trigger.
func (p *Path) Ask(small, large bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.asked = small
	p.askedLarge = large
}

// NoteDamage records that a fetch found records missing or corrupt. This triggers probe rounds, which show whether this process's path to
// the store is the cause.
func (p *Path) NoteDamage() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests.unreadableAt = time.Now()
	p.troubled = true
}

// noteTrouble records a sign of trouble with the store, which triggers a small round.
func (p *Path) noteTrouble() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.troubled = true
}

// noteMissingUpload records that an acknowledged upload is missing from the process's own store, which triggers probe rounds.
func (p *Path) noteMissingUpload() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests.droppedAt = time.Now()
	p.troubled = true
}

// Read returns the current measurements, without waiting for the store.
func (p *Path) Read() Reading {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.requests.symptoms(p.evidence())
	r.Isolated = p.sharing.check() != nil
	r.Stranded = p.sharing.audit.strandedKeys()
	// Report the problem of the newest failed round of the failing size, small or large. Small rounds take precedence.
	if r.Fails() {
		isLarge := !r.FailsSmall()
		newest := slices.IndexFunc(p.rounds, func(o *round) bool { return o.large == isLarge && o.tally.Result() == outlier.Failed })
		r.Problem = p.rounds[newest].problem
	}
	return r
}

// evidence drops the rounds older than outlier.Window, and summarizes the remaining rounds and the time for which real transfers have been
// stuck, which means pending without success. The caller holds p.mu.
func (p *Path) evidence() outlier.Evidence {
	p.rounds = slices.DeleteFunc(p.rounds, func(r *round) bool { return time.Since(r.began) > outlier.Window })
	e := outlier.Evidence{Stuck: p.requests.stuck()}
	// Missing or corrupt data may affect just one object. Such data counts as a stuck transfer only for as long as the large rounds have
	// also been failing.
	suspectsPath := p.requests.hasWrongResponses()
	for _, r := range p.rounds {
		age := time.Since(r.began)
		result := r.tally.Result()
		e.Rounds = append(e.Rounds, outlier.Round{AgeMs: age.Milliseconds(), Large: r.large, Result: result})
		// The rounds are ordered newest first, so Stuck extends back to the first round in the current streak of failed large rounds.
		if r.large && result != outlier.Pending {
			suspectsPath = suspectsPath && result == outlier.Failed
			if suspectsPath {
				e.Stuck = max(e.Stuck, age)
			}
		}
	}
	return e
}

// observe runs and records one of the process's own requests. Only PUTs and GETs are recorded, because no client waits for other requests.
// A slow or failed request triggers a probe round. An upload that the store accepted still returns an error if the process has become
// isolated.
func (p *Path) observe(ctx context.Context, kind objectstore.Request, do func() error) error {
	if kind != objectstore.RequestPut && kind != objectstore.RequestGet {
		return do()
	}
	p.mu.Lock()
	p.requests.begin(ctx, kind)
	p.mu.Unlock()
	overdue := time.AfterFunc(outlier.Quick, p.noteTrouble)
	defer overdue.Stop()
	began := time.Now()
	err := do()

	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests.end(ctx, kind, time.Since(began), err)
	p.troubled = p.troubled || objectstore.Failed(ctx, err)
	// The context carries the object's key if the request is an upload.
	if key := storestall.Object(ctx); key != "" && err == nil {
		p.offerSample(key)
		return p.sharing.noteUpload(key)
	}
	return err
}

// noteProbeRequest records a probe request, so that an idle process also detects a store that is slow or throttling.
func (p *Path) noteProbeRequest(kind objectstore.Request, took time.Duration, err error) {
	if err == nil || objectstore.CauseOf(err) == objectstore.CauseThrottled {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.requests.sample(kind, took, err)
	}
}

// run starts the rounds that are due, and runs the sampling, the sharing tests and the audit of uploads, until ctx ends. Rounds may
// overlap, because a round on an unresponsive path takes seconds to fail.
func (p *Path) run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { p.sampleUploads(ctx) })
	running.Go(func() { p.sharing.run(ctx) })
	running.Go(func() { p.sharing.audit.run(ctx) })
	for sleep.For(ctx, pathPoll) == nil {
		if !p.mayProbe() {
			continue
		}
		for _, r := range p.beginDueRounds() {
			running.Go(func() { p.runRound(ctx, r) })
		}
	}
}

// beginDueRounds creates and records the small round and the large round, if they are due. The caller runs the returned rounds.
func (p *Path) beginDueRounds() (due []*round) {
	p.mu.Lock()
	defer p.mu.Unlock()
	e := p.evidence()
	if p.isSmallDue(e) {
		p.troubled = false
		due = append(due, p.newSmallRound(e))
	}
	if p.isLargeDue(e) {
		due = append(due, p.newRound(true))
	}
	p.rounds = slices.Concat(due, p.rounds)
	return due
}

// newSmallRound returns a new small round, and requests a sharing test unless small rounds are already failing for another reason than
// isolation. While the process is isolated, the round is failed from the start, because a store that the nodes do not share is useless to
// the process.
func (p *Path) newSmallRound(e outlier.Evidence) *round {
	isolation := p.sharing.check()
	if isolation != nil || !e.DoubtsSmall() { // otherwise the process could not read the test object itself
		p.testSharing()
	}
	r := p.newRound(false)
	if isolation != nil {
		// A round without keys sends no request.
		r.keys = nil
		r.tally.Failed = r.tally.Attempts
		r.problem = isolation.Error()
	}
	return r
}

// testSharing requests a sharing test, if the process may write to the store.
func (p *Path) testSharing() {
	if p.mayWrite() {
		wake.One(p.sharing.due)
	}
}

// roundsOf returns the large or the small rounds, the newest first. The caller holds p.mu.
func (p *Path) roundsOf(large bool) []*round {
	return slices.DeleteFunc(slices.Clone(p.rounds), func(r *round) bool { return r.large != large })
}

// isSmallDue reports whether a small round should start. Rounds are frequent while the leader requests rounds (p.asked), the process may be
// about to fail (e.Doubts), or the process is isolated. Otherwise a round runs only after a real request has had trouble. After quickRounds
// recent rounds, the frequency drops to bound the cost. The caller holds p.mu.
func (p *Path) isSmallDue(e outlier.Evidence) bool {
	earlier := p.roundsOf(false)
	isUrgent := p.asked || e.Doubts() || p.sharing.check() != nil
	pause := outlier.SickAfter
	switch {
	case !isUrgent && !p.troubled:
		return false
	case len(earlier) == 0:
		return true
	case isUrgent && len(earlier) < quickRounds:
		pause = outlier.RoundEvery
	case isUrgent:
		pause = slowRoundEvery
	}
	return time.Since(earlier[0].began) >= pause
}

// isLargeDue reports whether a probe round with large objects should start. Large rounds run on the leader's request, or after missing or
// corrupt data, which this process's network path to the store may have caused. If the newest large round has passed, and began within the
// last outlier.Window, the path works and the corruption is in the objects. The caller holds p.mu.
func (p *Path) isLargeDue(e outlier.Evidence) bool {
	suspectsPath := p.requests.hasWrongResponses() && !e.PassesLarge(1, outlier.Window)
	if !p.askedLarge && !suspectsPath {
		return false
	}
	earlier := p.roundsOf(true)
	if len(earlier) == 0 {
		return true
	}
	// earlier[0] is the newest large round, and must have ended (a zero time means still running). The next round normally follows after a
	// pause, for which outlier.SickAfter is reused. The pause is skipped during a short series of passed rounds (isInARow): such rounds are
	// quick, and the leader needs outlier.RoundsNeeded consecutive passes to count this process as healthy when looking for outliers.
	isInARow := e.PassesLarge(1, outlier.Window) && !e.PassesLarge(outlier.RoundsNeeded, outlier.Window)
	hasPaused := isInARow || time.Since(earlier[0].ended) >= outlier.SickAfter
	return !earlier[0].ended.IsZero() && hasPaused
}

// runRound runs a round, and counts the round's attempts (uploads with read-backs) under p.mu. A passed large round shows that large
// transfers work, so real transfers no longer count as stuck.
func (p *Path) runRound(ctx context.Context, r *round) {
	p.probe(ctx, r, func(count func()) {
		p.mu.Lock()
		defer p.mu.Unlock()
		count()
		if r.large && r.tally.Result() == outlier.Passed {
			p.requests.forgetTransfers()
		}
	})
}
