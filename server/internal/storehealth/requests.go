package storehealth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/outlier"
	"github.com/cpnode/cpnode/internal/storeprobe"
	"github.com/cpnode/cpnode/internal/storestall"
	"github.com/cpnode/cpnode/objectstore"
)

const (
	// A store is degraded if degradedBy of the last sampled requests of a kind were slow, or throttled. That shows for degradedFor.
	sampled     = 16
	degradedBy  = 3
	degradedFor = 30 * time.Second
	// silentBy requests without a response are more than the rare one that a healthy store loses.
	silentBy = 2
	// maxWatchedBytes leaves out merged objects and snapshots, which take long on a good link too.
	maxWatchedBytes = 16 << 20
)

// requests is the recent history of the process's own PUTs and GETs.
type requests struct {
	put, get  direction
	silent    episode
	damagedAt time.Time // when a consumer's records were last missing or corrupt
	droppedAt time.Time // when an upload was last missing
}

type direction struct {
	slow, throttled episode
	transfers       transfers
}

func (r *requests) of(kind objectstore.Request) *direction {
	if kind == objectstore.RequestPut {
		return &r.put
	}
	return &r.get
}

func (r *requests) begin(ctx context.Context, kind objectstore.Request) {
	r.of(kind).transfers.begin(storestall.Size(ctx))
}

func (r *requests) end(ctx context.Context, kind objectstore.Request, took time.Duration, err error) {
	r.sample(kind, took, err)
	arrived := err == nil || errors.Is(err, objectstore.ErrNotFound)
	hadTrouble := objectstore.Failed(ctx, err) || took >= outlier.Quick
	r.of(kind).transfers.end(storestall.Size(ctx), arrived, hadTrouble)

	// A request got no response on its connection if it was repeated at once with success, or was canceled because a second, hedged
	// request had succeeded. A store that responds slowly explains those too.
	repeated := err == nil && storestall.Within(ctx, outlier.Quick)
	overtaken := err != nil && took >= outlier.Quick && errors.Is(context.Cause(ctx), context.Canceled)
	switch {
	case repeated || overtaken:
		r.silent.add(true, silentBy, func() string { return "connections to the object store went silent, while new ones work" })
	case err == nil && took >= outlier.Quick:
		r.silent = episode{}
	}
}

func (r *requests) sample(kind objectstore.Request, took time.Duration, err error) {
	d := r.of(kind)
	throttled := objectstore.CauseOf(err) == objectstore.CauseThrottled
	d.throttled.add(throttled, degradedBy, func() string { return problemOf(kind, err) })
	d.slow.add(took >= outlier.Quick && !throttled, degradedBy, func() string {
		return fmt.Sprintf("several %s requests were slow or got no response; the last one took %s",
			strings.ToUpper(string(kind)), took.Round(100*time.Millisecond))
	})
}

func (r *requests) hasDamage() bool { return time.Since(r.damagedAt) < degradedFor }

func (r *requests) hasWrongResponses() bool {
	return r.hasDamage() || time.Since(r.droppedAt) < degradedFor
}

func (r *requests) stuck() time.Duration {
	return max(r.put.transfers.stuck(), r.get.transfers.stuck())
}

func (r *requests) forgetTransfers() {
	r.put.transfers.forget()
	r.get.transfers.forget()
}

// symptoms returns the reading with this evidence.
func (r *requests) symptoms(e outlier.Evidence) Reading {
	found := Reading{
		Evidence:  e,
		Slow:      cmp.Or(r.put.slow.current(), r.get.slow.current()),
		Throttled: cmp.Or(r.put.throttled.current(), r.get.throttled.current()),
	}
	if e.DoubtsSmall() { // small objects on new connections fail too, so neither the size nor the connections are the cause
		r.silent = episode{}
	} else {
		found.Slow = cmp.Or(r.put.transfers.describe("PUT"), r.get.transfers.describe("GET"), found.Slow)
		found.Silent = r.silent.current()
	}
	if r.hasDamage() {
		found.Unreadable = "consumers ask for records whose objects are missing or corrupt"
	}
	return found
}

// transfers follows the uploads, or the downloads, that are larger than those of a small round. A proxy may pass the smaller ones.
type transfers struct {
	running   int
	since     time.Time // when the first of those began that have not got through; zero if there is none
	size      int64     // of the largest of them
	delivered int64     // the bytes of the smaller ones that have succeeded since
	failedAt  time.Time // when one of them last failed, or was given up for being late
}

func isWatched(size int64) bool { return size > smallBytes && size <= maxWatchedBytes }

func (t *transfers) begin(size int64) {
	if !isWatched(size) {
		return
	}
	if !t.isPending() {
		t.forget()
		t.since = time.Now()
	}
	t.running++
	t.size = max(t.size, size)
}

// end forgets the pending transfers once the path has carried one of their size, or as many bytes as a large round.
func (t *transfers) end(size int64, arrived, hadTrouble bool) {
	if !isWatched(size) {
		return
	}
	t.running--
	switch {
	case arrived:
		t.delivered += size
		if size >= t.size || t.delivered >= storeprobe.LargeBytes {
			t.forget()
		}
	case hadTrouble && !t.since.IsZero():
		t.failedAt = time.Now()
	}
}

func (t *transfers) forget() { *t = transfers{running: t.running} }

func (t *transfers) isPending() bool {
	isCurrent := t.running > 0 || time.Since(t.failedAt) < degradedFor
	return isCurrent && !t.since.IsZero()
}

func (t *transfers) stuck() time.Duration {
	if !t.isPending() {
		return 0
	}
	return time.Since(t.since)
}

// describe is a line for operators, or empty. It lasts while so few requests end that they no longer count as slow.
func (t *transfers) describe(kind string) string {
	if t.stuck() < outlier.Limit || t.failedAt.IsZero() {
		return ""
	}
	return fmt.Sprintf("%s requests of %d KiB are too slow, or exceed the size limit of a proxy: none has succeeded for %s",
		kind, t.size>>10, t.stuck().Round(time.Second))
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
