package storehealth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/internal/storeio/storestall"
	"github.com/cpnode/cpnode/objectstore"
)

const (
	// smallBytes is the object size in a small round. Such an object takes almost no bandwidth from records, even on a slow link.
	smallBytes = 1 << 10
	// keySets exceeds the number of rounds that can overlap. Reusing keys bounds the objects left behind while DELETEs fail.
	keySets = 16
)

// round is one run of the probe.
type round struct {
	large        bool
	keys         []string
	began, ended time.Time // ended is when the latest attempt ended
	tally        outlier.Tally
	problem      string // describes the first failed attempt
}

// prober uploads test objects and reads them back.
type prober struct {
	objects   objectstore.Store
	mayWrite  func() bool
	prefix    string // the key prefix of this process's test objects
	note      func(kind objectstore.Request, took time.Duration, err error)
	begun     int // the number of rounds started
	readBacks atomic.Uint64
}

// newRound returns a round with one object key per attempt (an upload with a read-back). A large round has a single attempt. Keys are
// reused after keySets rounds, which bounds the objects left behind while DELETEs fail. newRound must not be called concurrently.
func (p *prober) newRound(large bool) *round {
	r := &round{large: large, began: time.Now(), tally: outlier.Tally{Attempts: outlier.Attempts}}
	if large {
		r.tally.Attempts = 1
	}
	p.begun++
	for i := range r.tally.Attempts {
		r.keys = append(r.keys, fmt.Sprintf("%s%d-%d", p.prefix, p.begun%keySets, i))
	}
	return r
}

// probe runs a round's attempts concurrently, and then deletes the uploaded objects. An attempt uploads one object and reads it back. probe
// modifies the round only inside the functions passed to locked, which takes the caller's lock.
func (p *prober) probe(ctx context.Context, r *round, locked func(func())) {
	if p.mayWrite() && len(r.keys) > 0 {
		defer storeprobe.Remove(ctx, p.objects, r.keys...)
	}
	size := int64(smallBytes)
	if r.large {
		size = storeprobe.LargeBytes
	}
	var attempts sync.WaitGroup
	defer attempts.Wait()
	for _, key := range r.keys {
		attempts.Go(func() {
			a := p.attempt(ctx, key, size)
			locked(func() { r.count(a) })
		})
	}
}

// attempt is the result of uploading and reading back one object.
type attempt struct {
	put, get time.Duration
	last     objectstore.Request // the last request sent
	err      error               // the error of that request
}

// attempt uploads an object, reads it back, and times both requests. If the cluster does not own the prefix and so may not write, attempt
// only reads, and a missing object counts as success.
func (p *prober) attempt(ctx context.Context, key string, size int64) (a attempt) {
	writes := p.mayWrite()
	if writes {
		began := time.Now()
		a.last = objectstore.RequestPut
		a.err = storeprobe.Put(ctx, p.objects, key, size, outlier.Limit)
		a.put = time.Since(began)
		p.note(a.last, a.put, a.err)
	}
	if a.err == nil {
		began := time.Now()
		a.last = objectstore.RequestGet
		a.err = p.verify(ctx, key, size)
		a.get = time.Since(began)
		p.note(a.last, a.get, a.err)
	}
	if !writes && errors.Is(a.err, objectstore.ErrNotFound) {
		a.err = nil
	}
	return a
}

// verify reads a probe object back and checks the content. A large download that times out without stalling counts as a success, because
// downloads in flight are not limited, and consumers that are catching up can make a healthy link slow.
func (p *prober) verify(ctx context.Context, key string, size int64) error {
	if size == smallBytes {
		return storeprobe.Verify(ctx, p.objects, key, size, outlier.Limit)
	}
	const limit = 2 * outlier.Limit
	ctx = storestall.Track(ctx)
	err := storeprobe.Verify(ctx, p.objects, key, size, limit)
	// Within reports whether the store's client has abandoned an attempt of this request for making no progress.
	if objectstore.CauseOf(err) == objectstore.CauseTimeout && !storestall.Within(ctx, limit) {
		return nil // the long duration marks the round as impaired
	}
	return err
}

// count adds an attempt (the upload and read-back of one object) to the round's tally as quick, slow, failed or throttled.
func (r *round) count(a attempt) {
	r.ended = time.Now()
	took := a.put + a.get
	if r.large {
		took = max(a.put, a.get)
	}
	isThrottled := objectstore.CauseOf(a.err) == objectstore.CauseThrottled
	switch {
	case a.err == nil && took < outlier.Quick:
		r.tally.Quick++
	case a.err == nil, isThrottled && r.large: // the small rounds measure how much is throttled
		r.tally.Slow++
	case !isThrottled:
		r.tally.Failed++
	case a.last == objectstore.RequestPut:
		r.tally.ThrottledPuts++
	default:
		r.tally.ThrottledGets++
	}
	if a.err != nil {
		r.problem = cmp.Or(r.problem, r.describe(a))
	}
}

// describe returns the message for operators about a failed attempt of the round.
func (r *round) describe(a attempt) string {
	isMissing := errors.Is(a.err, objectstore.ErrNotFound) || errors.Is(a.err, objectstore.ErrShort)
	isWrong := isMissing || errors.Is(a.err, storeprobe.ErrWrongBytes)
	switch {
	case isWrong && a.last == objectstore.RequestGet:
		return fmt.Sprintf("it cannot read back an object that it has just put (%.200v): check any proxy or cache on the path", a.err)
	case r.large:
		return fmt.Sprintf("a %s of %d MiB fails or takes over %s (%.200v): check its link, and the size limit of any proxy",
			strings.ToUpper(string(a.last)), storeprobe.LargeBytes>>20, outlier.Limit, a.err)
	}
	return problemOf(a.last, a.err)
}

func problemOf(kind objectstore.Request, err error) string {
	return storeprobe.Problem([]storeprobe.Result{{Request: kind, Err: err}})
}

// nextReadBackKey returns the key for a read-back check. Overlapping checks get different keys.
func (p *prober) nextReadBackKey() string {
	return fmt.Sprintf("%sread-back-%d", p.prefix, p.readBacks.Add(1)%(keySets*outlier.Attempts))
}

// checkReadBack returns nil if this process can read back a newly uploaded object. A node runs this check before reporting another
// process's test object as missing, to rule out that the node's own store hides all new objects.
func (p *prober) checkReadBack(ctx context.Context) error {
	key := p.nextReadBackKey()
	if p.mayWrite() {
		defer storeprobe.Remove(ctx, p.objects, key)
	}
	return p.attempt(ctx, key, smallBytes).err
}
