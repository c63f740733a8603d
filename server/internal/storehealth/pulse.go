package storehealth

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/storeprobe"
	"github.com/cpnode/cpnode/internal/storestall"
	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/objectstore"
)

const (
	// lostAfter is longer than it takes to replace a silent connection, and leaves clients time to move within 20 s.
	lostAfter = 5 * time.Second
	// slowAfter is ten times what a healthy store needs for a full object.
	slowAfter = 2 * time.Second
	// uploadedFor is how long a successful PUT counts as recent. It is shorter than lostAfter, so a process that lost the
	// store together with another never passes for its successor.
	uploadedFor   = 2 * time.Second
	pulseInterval = time.Second
	// probeBytes exceeds a jumbo frame, so a path that drops only full packets fails the probe as it fails uploads.
	probeBytes = 16 << 10
	// A store is degraded if degradedBy of the last sampled requests of a kind were slow, or throttled. That shows for degradedFor.
	sampled, degradedBy = 16, 3
	// silentBy requests without a response are more than the rare one that a healthy store loses.
	silentBy    = 2
	degradedFor = 30 * time.Second
)

// Vitals say how well this process reaches the object store.
type Vitals struct {
	// Lost is set once no PUT, or no GET, has succeeded for several seconds, or the large probe has failed, or only this process
	// cannot read back what it puts.
	Lost string
	// Refused says that Lost is set only because the store has throttled most requests for several seconds, or leaves many
	// without a response. Unthrottled says that it has just accepted several PUTs, and that no request was throttled or stalled.
	Refused, Unthrottled bool
	// Slow, Throttled and Silent are set while the store works, but not well. Like Lost, each is a line for operators.
	Slow, Throttled, Silent string
	// InDoubt says that a probe has failed or is overdue, and that nothing has succeeded since.
	InDoubt bool
	// Uploaded says that a PUT has just succeeded, and quickly.
	Uploaded bool
	// Unreadable is a line for operators while consumers ask for records that are missing or corrupt.
	Unreadable string
	// Starved says that large transfers have not got through intact for several seconds, and UploadedLarge that a large probe just has.
	Starved, UploadedLarge bool
}

// Pulse finds out within seconds whether this process has lost the object store. While all goes well, it only looks up an
// upload now and then. A request that fails or is slow makes it probe, and only failed probes count: one damaged object,
// which a consumer may ask every broker for, must not take a broker out of service.
type Pulse struct {
	objects     objectstore.Store
	mayWrite    func() bool
	key         string
	wanted      chan struct{}
	largeWanted chan bool     // unbuffered, because a request must not outlive its reason
	suspected   chan struct{} // a read-back is wanted
	stalled     chan struct{} // a volley is wanted
	uploads     chan string   // the keys to look up; unbuffered, so most are passed over

	mu              sync.Mutex // guards these
	put, get        track
	uploadedAt      time.Time
	uploadedLargeAt time.Time
	streak          streak
	silent          episode
	misread         misreading
	unreadableAt    time.Time
	clearedAt       time.Time // when a volley last ended without a loss
	stalledAt       time.Time
	swallowed       string // a line for operators while volleys fail
}

// track is the recent history of one kind of request.
type track struct {
	doubtSince time.Time // the start of the first probe that no success has followed; zero if there is none
	doubt      error     // of the last probe that failed since then
	slow       episode
	throttled  episode
	refusal    refusal
	large      largeTransfers
}

// episode notices a condition that several recent requests have met.
type episode struct {
	history  [sampled]time.Time // of each request that met it; zero for the others
	next     int
	until    time.Time
	describe string
}

func (e *episode) add(met bool, needed int, describe func() string) {
	e.next = (e.next + 1) % sampled
	e.history[e.next] = time.Time{}
	if !met {
		return
	}
	e.history[e.next] = time.Now()
	count := 0
	for _, at := range e.history {
		if time.Since(at) < degradedFor {
			count++
		}
	}
	if count >= needed {
		e.until = time.Now().Add(degradedFor)
		e.describe = describe()
	}
}

func (e *episode) current() string {
	if time.Now().After(e.until) {
		return ""
	}
	return e.describe
}

func newPulse(objects objectstore.Store, mayWrite func() bool) *Pulse {
	return &Pulse{
		objects: objects, mayWrite: mayWrite, key: storeprobe.Prefix + rand.Text(),
		wanted: make(chan struct{}, 1), largeWanted: make(chan bool),
		suspected: make(chan struct{}, 1), stalled: make(chan struct{}, 1), uploads: make(chan string),
	}
}

// Probe has a PUT and a GET tried soon.
func (p *Pulse) Probe() { wake.One(p.wanted) }

// Vitals never waits for the store.
func (p *Pulse) Vitals() Vitals {
	p.mu.Lock()
	defer p.mu.Unlock()
	v := Vitals{
		Lost:          cmp.Or(p.put.large.verdict(), p.get.large.verdict(), p.misread.verdict()),
		Unreadable:    p.unreadable(),
		Uploaded:      time.Since(p.uploadedAt) < uploadedFor,
		Starved:       p.put.isStarved() || p.get.isStarved() || p.misread.wantsComparison(),
		UploadedLarge: time.Since(p.uploadedLargeAt) < vouchesFor,
	}
	v.InDoubt = v.Lost != ""
	for _, kind := range []objectstore.Request{objectstore.RequestGet, objectstore.RequestPut} {
		t := p.trackOf(kind)
		if slow := cmp.Or(t.starvation(kind), t.slow.current()); slow != "" {
			v.Slow = slow
		}
		if throttled := t.throttled.current(); throttled != "" {
			v.Throttled = throttled
		}
		if t.doubtSince.IsZero() {
			continue
		}
		since := time.Since(t.doubtSince)
		v.InDoubt = v.InDoubt || t.doubt != nil || since >= slowAfter
		if since >= lostAfter {
			v.Lost = problemOf(kind, t.doubt)
		}
	}
	p.addThrottling(&v)
	p.addSwallowing(&v)
	v.Uploaded = v.Uploaded && !v.InDoubt
	if v.Lost != "" { // new connections do not work either
		p.silent = episode{}
	}
	if !v.InDoubt {
		v.Silent = p.silent.current()
	}
	return v
}

// addThrottling needs mu.
func (p *Pulse) addThrottling(v *Vitals) {
	v.Unthrottled = v.Throttled == "" && p.streak.isUnthrottled()
	v.InDoubt = v.InDoubt || p.put.refusal.holds() || p.get.refusal.holds()
	if v.Lost == "" && v.Throttled != "" && (p.put.refusal.hasLasted() || p.get.refusal.hasLasted()) {
		v.Lost = "most requests are throttled: " + v.Throttled
		v.Refused = true
	}
}

var errNoResponse = &objectstore.Error{Cause: objectstore.CauseTimeout, Err: fmt.Errorf("no response in %s", lostAfter)}

func problemOf(kind objectstore.Request, err error) string {
	if err == nil {
		err = errNoResponse
	}
	return storeprobe.Problem([]storeprobe.Result{{Request: kind, Err: err}})
}

// trackOf is nil for the kinds of request that no client waits for.
func (p *Pulse) trackOf(kind objectstore.Request) *track {
	switch kind {
	case objectstore.RequestPut:
		return &p.put
	case objectstore.RequestGet:
		return &p.get
	}
	return nil
}

// observe runs one of the process's own requests.
func (p *Pulse) observe(ctx context.Context, kind objectstore.Request, do func() error) error {
	if p.trackOf(kind) == nil {
		return do()
	}
	p.mu.Lock()
	p.trackOf(kind).large.begin(storestall.Size(ctx))
	p.mu.Unlock()
	overdue := time.AfterFunc(slowAfter, p.Probe)
	defer overdue.Stop()
	began := time.Now()
	err := do()
	if objectstore.Failed(ctx, err) {
		p.Probe()
	}
	p.note(ctx, kind, time.Since(began), err)
	p.screen(ctx, kind, err)
	return err
}

// note takes in the outcome of any request.
func (p *Pulse) note(ctx context.Context, kind objectstore.Request, took time.Duration, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.trackOf(kind)
	throttled := objectstore.CauseOf(err) == objectstore.CauseThrottled
	t.throttled.add(throttled, degradedBy, func() string { return problemOf(kind, err) })
	t.slow.add(took >= slowAfter && !throttled, degradedBy, func() string {
		return fmt.Sprintf("several %s requests were slow or got no response; the last one took %s",
			strings.ToUpper(string(kind)), took.Round(100*time.Millisecond))
	})
	p.noteSilence(ctx, took, err)
	if storestall.Within(ctx, stalledFor) {
		p.stalledAt = time.Now()
		wake.One(p.stalled)
	}
	if err == nil || throttled || errors.Is(err, objectstore.ErrNotFound) {
		t.refusal.add(throttled)
	}
	if throttled {
		p.streak = streak{}
	}
	// A store that throttles is reachable: see refusal.
	if err == nil || throttled {
		t.doubtSince = time.Time{}
		t.doubt = nil
	}
	if err == nil || errors.Is(err, objectstore.ErrNotFound) {
		t.large.succeed(storestall.Size(ctx))
	} else if objectstore.Failed(ctx, err) {
		t.large.fail(storestall.Size(ctx))
	}
	if err == nil && kind == objectstore.RequestPut && took < slowAfter {
		p.uploadedAt = time.Now()
		p.streak.extend()
	}
}

// noteSilence counts the requests that got no response on their connection: they were repeated at once with success, or were
// canceled because a second, hedged request had succeeded. A store that responds slowly explains those too. It needs mu.
func (p *Pulse) noteSilence(ctx context.Context, took time.Duration, err error) {
	repeated := err == nil && storestall.Within(ctx, slowAfter)
	overtaken := err != nil && took >= slowAfter && errors.Is(context.Cause(ctx), context.Canceled)
	switch {
	case repeated || overtaken:
		p.silent.add(true, silentBy, func() string { return "connections to the object store went silent, while new ones work" })
	case err == nil && took >= slowAfter:
		p.silent = episode{}
	}
}

// run probes on demand, and for as long as there is doubt, until ctx ends.
func (p *Pulse) run(ctx context.Context) {
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { p.runLargeProbes(ctx) })
	background.Go(func() { p.runVolleys(ctx) })
	background.Go(func() { p.runReadBacks(ctx) })
	background.Go(func() { p.lookUpUploads(ctx) })
	for wake.Wait(ctx, p.wanted) == nil {
		stored := false
		for again := true; again && ctx.Err() == nil; again = p.hasDoubt() || p.isWanted() {
			next := time.Now().Add(pulseInterval)
			stored = p.probe(ctx) || stored
			sleep.For(ctx, time.Until(next))
		}
		if stored && p.mayWrite() {
			storeprobe.Remove(ctx, p.objects, p.key)
		}
	}
}

func (p *Pulse) isWanted() bool {
	select {
	case <-p.wanted:
		return true
	default:
		return false
	}
}

func (p *Pulse) hasDoubt() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.put.doubtSince.IsZero() || !p.get.doubtSince.IsZero() || p.put.refusal.holds() || p.get.refusal.holds()
}

// probe reports whether it has stored its object. A cluster that may not write only reads, so none of its processes is
// ever the successor of another.
func (p *Pulse) probe(ctx context.Context) (stored bool) {
	var reading sync.WaitGroup
	defer reading.Wait()
	reading.Go(func() { p.try(ctx, objectstore.RequestGet, p.readProbe) })
	return p.try(ctx, objectstore.RequestPut, func(ctx context.Context) error {
		return p.objects.Put(ctx, p.key, bytes.NewReader(make([]byte, probeBytes)), probeBytes)
	})
}

func (p *Pulse) readProbe(ctx context.Context) error {
	err := objectstore.ReadRange(ctx, p.objects, p.key, 0, make([]byte, 1)) // as consumers read
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil
	}
	return err
}

func (p *Pulse) try(ctx context.Context, kind objectstore.Request, request func(context.Context) error) (succeeded bool) {
	t := p.trackOf(kind)
	began := time.Now()
	skipped := kind == objectstore.RequestPut && !p.mayWrite()
	p.mu.Lock()
	switch {
	case skipped:
		t.doubtSince = time.Time{}
		t.refusal = refusal{}
	case t.doubtSince.IsZero():
		t.doubtSince = began
		t.doubt = nil
	}
	p.mu.Unlock()
	if skipped {
		return false
	}
	ctx, cancel := context.WithTimeout(storestall.Track(ctx), storeprobe.RequestTimeout)
	defer cancel()
	err := request(ctx)
	p.mu.Lock()
	t.doubt = err
	p.mu.Unlock()
	p.note(ctx, kind, time.Since(began), err)
	return err == nil
}
