package rewrite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/storeio/downlink"
	"github.com/cpnode/cpnode/internal/storeio/storestall"
	"github.com/cpnode/cpnode/internal/storeio/suspect"
	"github.com/cpnode/cpnode/objectstore"
)

const (
	// maxGap is the largest gap between two rows that one GET reads too: that takes less time than another GET.
	maxGap = 1 << 20
	// ExtentBytes bounds a GET.
	ExtentBytes = 32 << 20
	// requestTries is how often a GET or PUT is sent before its job fails.
	requestTries = 3
	// A request times out when it has made no progress for stallAfter, plus the time for its bytes at stallRate a second,
	// since not every store reports progress. Each try gets twice the time.
	stallAfter, stallRate = 3 * time.Second, 8 << 20
)

// Extent is a range of an object with the rows that lie in it: one GET.
type Extent struct {
	key      string
	from, to int64
	rows     []*Row
}

// Size is the length of the range in bytes.
func (e *Extent) Size() int64 { return e.to - e.from }

// PlanExtents groups rows into as few GETs of at most maxBytes as fit into capacity, including the gaps that they span. keys
// maps file ids to object keys.
func PlanExtents(rows []*Row, keys map[int64]string, capacity, maxBytes int64) []Extent {
	slices.SortFunc(rows, func(a, b *Row) int {
		return cmp.Or(cmp.Compare(a.FileID, b.FileID), cmp.Compare(a.ByteOffset, b.ByteOffset))
	})
	for gap := int64(maxGap); ; gap /= 2 {
		if extents, bytes := coalesce(rows, keys, gap, maxBytes); bytes <= capacity || gap == 0 {
			return extents
		}
	}
}

// coalesce gives rows that overlap an extent each, since stamping changes their bytes.
func coalesce(rows []*Row, keys map[int64]string, gap, maxBytes int64) (extents []Extent, bytes int64) {
	for len(rows) > 0 {
		e := Extent{key: keys[rows[0].FileID], from: rows[0].ByteOffset, to: rows[0].ByteOffset + rows[0].ByteSize}
		n := 1
		for ; n < len(rows) && rows[n].FileID == rows[0].FileID; n++ {
			from := rows[n].ByteOffset
			to := rows[n].ByteOffset + rows[n].ByteSize
			if e.from < 0 || e.to < 0 || from < e.to || to < 0 || from-e.to > gap || to-e.from > maxBytes {
				break
			}
			e.to = to
		}
		e.rows = rows[:n]
		rows = rows[n:]
		bytes += e.Size()
		extents = append(extents, e)
	}
	return extents, bytes
}

// Transfer reads extents and puts objects. It tells damage from a store that is merely unavailable.
type Transfer struct {
	Objects         objectstore.Store
	gets, bytesRead prometheus.Counter
	StallAfter      time.Duration
	link            *downlink.Link
	suspects        *suspect.Queue

	// mu guards the fields below. It is not held during a request to the object store.
	mu      sync.Mutex
	reads   int64 // that succeeded
	failing map[string]failures
}

// NewTransfer returns a Transfer that counts its GETs and their bytes.
func NewTransfer(objects objectstore.Store, gets, bytesRead prometheus.Counter) *Transfer {
	return &Transfer{Objects: objects, gets: gets, bytesRead: bytesRead, StallAfter: stallAfter,
		link: downlink.Of(objects), suspects: suspect.Of(objects), failing: map[string]failures{}}
}

// failures is the history of an extent whose GETs end in errors that say nothing about its content.
type failures struct {
	total int   // whatever became of other reads
	jobs  int   // in which it failed, with reads of other objects succeeding in between
	reads int64 // transfer.reads at the last of them
}

const (
	// UnreadableAfter is the number of failed jobs after which an object counts as damaged, and no longer blocks the others.
	UnreadableAfter = 3
	// GiveUpAfter is the number of failures after which it does so even though no other read has succeeded: a job may hold
	// only unreadable objects. If the whole store was unavailable, their rows miss one pass of merging.
	GiveUpAfter = 20
	maxFailing  = 10_000
)

var requestBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}

// retry sends a request until it succeeds, at most requestTries times, and returns its last error.
func retry(ctx context.Context, request func(try int) error) error {
	for try := 0; ; try++ {
		err := request(try)
		if err == nil || try == requestTries-1 || requestBackoff.Wait(ctx, try) != nil {
			return err
		}
	}
}

// read gives each row of an extent its checked and stamped content, or its damage. Only what the
// store says on the last try counts as damage. After an error the job cannot go on.
func (r *Transfer) read(ctx context.Context, e *Extent, into []byte) error {
	err := retry(ctx, func(try int) error {
		if err := r.get(ctx, e, into, try); err != nil {
			return err
		}
		return e.check(into)
	})
	if errors.Is(err, objectstore.ErrShort) {
		err = r.readTruncated(ctx, e, into)
	}
	if err != nil && ctx.Err() == nil {
		r.suspects.Add(e.key)
	}
	id := fmt.Sprintf("%s@%d", e.key, e.from) // other extents of the object may be readable
	impossible := e.from < 0 || e.to < 0      // commit-file accepts any offset
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err == nil || errors.Is(err, recordbatch.ErrDamaged):
		r.recordSuccess(id)
	case errors.Is(err, objectstore.ErrNotFound) || impossible || r.recordFailure(id):
		for _, one := range e.rows {
			one.Content = nil
			one.Damage = err
		}
	default:
		return err
	}
	return nil
}

// Gets is a group of concurrent reads. Wait returns the first error.
type Gets struct {
	errgroup.Group
	transfer *Transfer
	ctx      context.Context
	failed   atomic.Int64
}

// NewGets returns an empty group of reads.
func (r *Transfer) NewGets(ctx context.Context) *Gets {
	g := &Gets{transfer: r, ctx: ctx}
	g.SetLimit(GetsAtOnce)
	return g
}

// Start begins a read, and reports false if too many have failed. It continues after a few failures, because the other GETs
// tell an unreadable object from an unavailable store.
func (g *Gets) Start(e *Extent, into []byte) bool {
	if g.failed.Load() >= GetsAtOnce {
		return false
	}
	g.Go(func() error {
		err := g.transfer.read(g.ctx, e, into)
		if err != nil {
			g.failed.Add(1)
		}
		return err
	})
	return true
}

// Put stores an object, and releases its body.
func (r *Transfer) Put(ctx context.Context, key string, content *Body, size int64) error {
	defer content.release()
	err := retry(ctx, func(try int) error {
		ctx, cancel := storestall.WithIdleTimeout(ctx, r.timeout(size, try+1)) // a PUT is the slower request
		defer cancel()
		return r.Objects.Put(ctx, key, io.NewSectionReader(content, 0, size), size)
	})
	if err != nil {
		return fmt.Errorf("writing an object: %w", err)
	}
	return nil
}

// ReadAt fills into from an object that does not hold rows, with retries.
func (r *Transfer) ReadAt(ctx context.Context, key string, offset int64, into []byte) error {
	return retry(ctx, func(try int) error { return r.get(ctx, &Extent{key: key, from: offset}, into, try) })
}

func (r *Transfer) get(ctx context.Context, e *Extent, into []byte, try int) error {
	size := int64(len(into))
	download, err := r.link.BeginBackground(ctx, size)
	if err != nil {
		return err
	}
	ctx, cancel := storestall.WithIdleTimeout(download.Watch(ctx), r.timeout(size, try))
	defer cancel()
	r.gets.Inc()
	r.bytesRead.Add(float64(size))
	err = objectstore.ReadRange(ctx, r.Objects, e.key, e.from, into)
	download.End(err)
	return err
}

func (r *Transfer) timeout(bytes int64, try int) time.Duration {
	return (r.StallAfter + time.Duration(bytes)*time.Second/stallRate) << try
}

// readTruncated saves the rows before the end of an object that is too short.
func (r *Transfer) readTruncated(ctx context.Context, e *Extent, into []byte) error {
	bounded, cancel := context.WithTimeout(ctx, r.timeout(0, requestTries))
	defer cancel()
	object, err := r.Objects.Stat(bounded, e.key)
	if err != nil {
		return err
	}
	if into = into[:min(max(object.Size-e.from, 0), e.Size())]; len(into) > 0 {
		if err := r.get(ctx, e, into, requestTries-1); err != nil {
			return err
		}
	}
	return e.check(into)
}

// check validates and converts each row of the bytes that were read, and returns ErrDamaged if any fails.
func (e *Extent) check(content []byte) (first error) {
	for _, one := range e.rows {
		one.Content = nil
		one.Damage = objectstore.ErrShort
		from := one.ByteOffset - e.from
		to := one.ByteOffset - e.from + one.ByteSize
		if to <= int64(len(content)) {
			one.Content = content[from:to:to]
			one.Damage = one.Convert()
		}
		if one.Damage != nil {
			one.Damage = fmt.Errorf("%q at byte %d: %w", e.key, one.ByteOffset, one.Damage)
			first = recordbatch.ErrDamaged
		}
	}
	return first
}

func (r *Transfer) recordSuccess(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reads++
	delete(r.failing, key)
}

// recordFailure counts a failed read, and reports whether the failure is permanent and specific to this object.
func (r *Transfer) recordFailure(key string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.failing) >= maxFailing {
		clear(r.failing)
	}
	f, known := r.failing[key]
	if !known || r.reads > f.reads {
		f.jobs++
		f.reads = r.reads
	}
	f.total++
	r.failing[key] = f
	return f.jobs >= UnreadableAfter || f.total >= GiveUpAfter
}
