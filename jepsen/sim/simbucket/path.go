package simbucket

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/internal/storeio/storestall"
	"github.com/cpnode/cpnode/objectstore"
)

// Fault is what is wrong with a path. The zero value is no fault.
type Fault struct {
	// Errors, Silence and LostResponses are the chances that a request is rejected, that it is never carried out or responded
	// to, and that it is carried out without a response.
	Errors, Silence, LostResponses float64
	// Throttling is the chance that a request is told to slow down.
	Throttling float64
	// ReadsDenied rejects the reads of objects that exist, as a lost permission to decrypt does.
	ReadsDenied bool
	// KeyDisabled rejects all downloads and uploads, as a disabled KMS key does.
	KeyDisabled bool
	// DownloadErrors is the chance that a download gets an internal error. Listings and HEAD requests work.
	DownloadErrors float64
	// CutAfterBytes, unless 0, is where a proxy cuts longer downloads.
	CutAfterBytes int64
	// ErrorPage makes every object seem missing, and fails all other requests, as the 404 page of a proxy could.
	ErrorPage bool
	// Delay is added to each request.
	Delay time.Duration
	// BytesPerSecond, unless 0, is what all transfers share.
	BytesPerSecond int64
	// HiddenFor is how long a new object seems not to exist.
	HiddenFor time.Duration
	// Replica, unless nil, is where the path leads instead.
	Replica *Replica
}

// Path is one machine's way to the bucket.
type Path struct {
	bucket *Bucket
	turn   chan struct{} // has an element while a chunk is being sent
	// These need the bucket's mu.
	faults  []*Fault
	lastPut string
	stored  wake.All // when lastPut changes
}

// NewPath returns a path without a fault.
func (b *Bucket) NewPath() *Path { return &Path{bucket: b, turn: make(chan struct{}, 1)} }

// Bucket is where the path leads.
func (p *Path) Bucket() *Bucket { return p.bucket }

// AwaitPut returns when a PUT on this path has succeeded whose key is wanted. Its commit is then about to begin.
func (p *Path) AwaitPut(ctx context.Context, isWanted func(key string) bool) error {
	for {
		p.bucket.mu.Lock()
		next := p.stored.Next()
		p.bucket.mu.Unlock()
		select {
		case <-next:
		case <-ctx.Done():
			return ctx.Err()
		}
		p.bucket.mu.Lock()
		key := p.lastPut
		p.bucket.mu.Unlock()
		if isWanted(key) {
			return nil
		}
	}
}

func (p *Path) notePut(key string) {
	p.bucket.mu.Lock()
	defer p.bucket.mu.Unlock()
	p.lastPut = key
	p.stored.Wake()
}

// Inject adds a fault until end is called.
func (p *Path) Inject(f Fault) (end func()) {
	p.bucket.mu.Lock()
	defer p.bucket.mu.Unlock()
	p.faults = append(p.faults, &f)
	return func() {
		p.bucket.mu.Lock()
		defer p.bucket.mu.Unlock()
		p.faults = slices.DeleteFunc(p.faults, func(other *Fault) bool { return other == &f })
	}
}

const (
	healthyBytesPerSecond = 100 << 20
	// silenceTimeout is when the store's client gives up on a request without a response.
	silenceTimeout = 4 * time.Second
	// chunkBytes is the unit in which concurrent transfers take turns.
	chunkBytes = 16 << 10
	// One request in a hundred takes tailFactor times its usual time.
	tailChance = 0.01
	tailFactor = 8
)

var (
	errPage        = errors.New("404 page not found")
	errUnavailable = errors.New("503 Service Unavailable")
	errThrottled   = &objectstore.Error{Cause: objectstore.CauseThrottled, Err: errors.New("503 SlowDown")}
	errDenied      = &objectstore.Error{Cause: objectstore.CauseDenied, Err: errors.New("403 AccessDenied")}
	errNoResponse  = errors.New("the object store did not respond")
)

// condition is the worst of the present faults.
func (p *Path) condition() Fault {
	p.bucket.mu.Lock()
	defer p.bucket.mu.Unlock()
	worst := Fault{BytesPerSecond: healthyBytesPerSecond}
	for _, f := range p.faults {
		worst.Errors = max(worst.Errors, f.Errors)
		worst.Silence = max(worst.Silence, f.Silence)
		worst.LostResponses = max(worst.LostResponses, f.LostResponses)
		worst.Throttling = max(worst.Throttling, f.Throttling)
		worst.ReadsDenied = worst.ReadsDenied || f.ReadsDenied
		worst.KeyDisabled = worst.KeyDisabled || f.KeyDisabled
		worst.DownloadErrors = max(worst.DownloadErrors, f.DownloadErrors)
		worst.CutAfterBytes = cmp.Or(worst.CutAfterBytes, f.CutAfterBytes)
		worst.ErrorPage = worst.ErrorPage || f.ErrorPage
		worst.Delay = max(worst.Delay, f.Delay)
		worst.HiddenFor = max(worst.HiddenFor, f.HiddenFor)
		worst.Replica = cmp.Or(worst.Replica, f.Replica)
		if f.BytesPerSecond > 0 {
			worst.BytesPerSecond = min(worst.BytesPerSecond, f.BytesPerSecond)
		}
	}
	return worst
}

// request calls carryOut halfway through a request's latency. So a request that is canceled may have taken effect.
func (p *Path) request(ctx context.Context, usual time.Duration, carryOut func() error) error {
	f := p.condition()
	latency := time.Duration(float64(usual) * (0.5 + p.bucket.chance()))
	if p.bucket.chance() < tailChance {
		latency *= tailFactor
	}
	if err := sleep.For(ctx, latency/2+f.Delay); err != nil {
		return err
	}
	switch {
	case p.bucket.chance() < f.Silence:
		return awaitNoResponse(ctx)
	case p.bucket.chance() < f.Errors:
		return errUnavailable
	case p.bucket.chance() < f.Throttling:
		return errThrottled
	case f.ErrorPage:
		return errPage
	}
	outcome := carryOut()
	if p.bucket.chance() < f.LostResponses {
		return awaitNoResponse(ctx)
	}
	if err := sleep.For(ctx, latency/2); err != nil {
		return err
	}
	return outcome
}

// awaitNoResponse reports the stall as the clients of real stores do.
func awaitNoResponse(ctx context.Context) error {
	if err := sleep.For(ctx, max(silenceTimeout, storestall.Tolerance(ctx))); err != nil {
		return err
	}
	storestall.Note(ctx)
	return errNoResponse
}

// transfer takes as long as the bytes need beside the other transfers of the path.
func (p *Path) transfer(ctx context.Context, bytes int64) error {
	for ; bytes > 0; bytes -= chunkBytes {
		if err := p.sendChunk(ctx, min(bytes, chunkBytes)); err != nil {
			return err
		}
		storestall.ProgressOf(ctx).Note()
	}
	return nil
}

func (p *Path) sendChunk(ctx context.Context, bytes int64) error {
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	return sleep.For(ctx, time.Duration(bytes)*time.Second/time.Duration(p.condition().BytesPerSecond))
}
