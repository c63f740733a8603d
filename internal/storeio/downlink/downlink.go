// Package downlink shares a process's link to the object store among its downloads.
//
// Downloads that share a narrow link all end late, so a [Link] bounds the bytes in flight. The bound is small at first, and
// each download that ends raises it for a second, the more the quicker it was. On a wide link it thus grows fivefold with each
// round trip, and on a narrow one it stays at what takes a few seconds. Consumers go before background work.
package downlink

import (
	"context"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/storeio/storestall"
)

const (
	// MinWindow is the bound on the bytes in flight while no download has ended recently.
	MinWindow = 8 << 20
	// maxCharge is the most that one download counts for. A larger one is limited by its connection rather than by the link.
	maxCharge = MinWindow / 2
	// period is how long a download should take, and for how long its end raises the bound.
	period = time.Second
	// maxGain is the multiple of its size by which a quick download raises the bound.
	maxGain = 4
	// A link with a bound of wideWindow is not narrow, even if it is full.
	wideWindow = 32 << 20
	// narrowFor is how long a link counts as narrow after the last sign of it.
	narrowFor = 10 * time.Second
	// trickleRate is the bytes a second that background work gets while consumers fill a narrow link, so that it never stops.
	trickleRate = 128 << 10
)

// Link admits downloads. The zero Link is ready, and it is safe for concurrent use.
type Link struct {
	mu                    sync.Mutex
	consumers, background int64    // bytes in flight
	credits               []credit // oldest first
	credited              int64    // their sum
	changed               chan struct{}
	narrowUntil           time.Time
	refusedAt             time.Time // when a consumer last had to wait
	trickleAt             time.Time // when background work may next pass the consumers
}

// credit is what a download that has ended adds to the bound.
type credit struct {
	bytes int64
	until time.Time
}

// Of returns the link that all users of a store share, or a new one if the store has none.
func Of(store any) *Link {
	if s, ok := store.(interface{ Downlink() *Link }); ok {
		return s.Downlink()
	}
	return new(Link)
}

// TryBegin admits a download for consumers. If there is no room it returns nil, and a channel that is closed when there may be.
// An urgent download is always admitted. Background work is not counted, since consumers must not wait for it.
func (l *Link) TryBegin(size int64, urgent bool) (*Download, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !urgent && l.consumers >= l.window() {
		l.refusedAt = time.Now()
		return nil, l.nextChange()
	}
	return l.begin(&l.consumers, size), nil
}

// BeginBackground waits until the consumers leave room for a download.
func (l *Link) BeginBackground(ctx context.Context, size int64) (*Download, error) {
	for {
		d, changed := l.tryBackground(size)
		if d != nil {
			return d, nil
		}
		select {
		case <-changed:
		case <-time.After(period):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (l *Link) tryBackground(size int64) (*Download, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	yields := now.Before(l.narrowUntil) && now.Sub(l.refusedAt) < narrowFor
	if yields || l.consumers+l.background >= l.window() {
		if l.background > 0 || now.Before(l.trickleAt) {
			return nil, l.nextChange()
		}
		l.trickleAt = now.Add(time.Duration(size) * time.Second / trickleRate)
	}
	return l.begin(&l.background, size), nil
}

// Narrow reports whether the link is the bottleneck, and the present bound on the bytes in flight.
func (l *Link) Narrow() (narrow bool, window int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Now().Before(l.narrowUntil), l.window()
}

// IsBusy reports whether a further request would only slow the others: the link is narrow, or a download waits for it.
func (l *Link) IsBusy() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.isBusy()
}

func (l *Link) isBusy() bool {
	return time.Now().Before(l.narrowUntil) || l.changed != nil && l.consumers+l.background >= l.window()
}

func (l *Link) window() int64 {
	for now := time.Now(); len(l.credits) > 0 && now.After(l.credits[0].until); l.credits = l.credits[1:] {
		l.credited -= l.credits[0].bytes
	}
	return MinWindow + l.credited
}

func (l *Link) nextChange() <-chan struct{} {
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	return l.changed
}

// Download is a transfer that a Link has admitted. The caller ends it.
type Download struct {
	link     *Link
	size     int64
	began    time.Time
	progress storestall.Progress

	// The other fields need the link's mu.
	inFlight *int64 // the link's sum that it is part of
	charge   int64
	timer    *time.Timer // nil once it has ended
}

func (l *Link) begin(inFlight *int64, size int64) *Download {
	d := &Download{link: l, size: size, began: time.Now(), inFlight: inFlight}
	d.setCharge(min(size, maxCharge))
	d.timer = time.AfterFunc(period, d.review)
	return d
}

// Watch returns the context for the requests of the download, through which the link learns of their progress.
func (d *Download) Watch(ctx context.Context) context.Context {
	return storestall.WithProgress(ctx, &d.progress)
}

// review looks at a download that is late. One that gets no bytes does not use the link, and must not keep others from it.
// One that gets them slowly while others wait shows that the link is narrow.
func (d *Download) review() {
	l := d.link
	l.mu.Lock()
	defer l.mu.Unlock()
	if d.timer == nil {
		return
	}
	d.timer.Reset(period)
	if !d.progress.Within(period) {
		d.setCharge(0)
		return
	}
	d.setCharge(min(d.size, maxCharge))
	if l.isBusy() && l.window() < wideWindow {
		l.narrowUntil = time.Now().Add(narrowFor)
	}
}

// End frees the download's share of the link. err is its result.
func (d *Download) End(err error) {
	l := d.link
	l.mu.Lock()
	defer l.mu.Unlock()
	d.timer.Stop()
	d.timer = nil
	if err == nil {
		gain := float64(period) / float64(max(time.Since(d.began), period/maxGain))
		earned := credit{int64(gain * float64(d.size)), time.Now().Add(period)}
		l.credits, l.credited = append(l.credits, earned), l.credited+earned.bytes
	}
	d.setCharge(0)
}

func (d *Download) setCharge(charge int64) {
	l, freed := d.link, charge == 0
	*d.inFlight += charge - d.charge
	d.charge = charge
	if freed && l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
}
