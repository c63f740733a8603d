package walk

import (
	"bytes"
	"cmp"
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/objectstore"
)

const (
	concurrentRequests = 64
	// MaxLookUps limits how many problems found in a listing are confirmed with individual requests. The maximum takes about five seconds
	// on S3.
	MaxLookUps = 10_000
	// readingBytes limits the total size of the objects buffered at the same time.
	readingBytes = 512 << 20
)

// Examination configures a check of the objects and table files that a state needs. An intact object must appear in a listing of the
// bucket, so an object that the store serves from a replica is Missing.
type Examination struct {
	Place  Place
	Tables Tables
	// UsesListing takes object sizes from the listing, and looks up only the objects that the listing does not show as intact.
	// Otherwise every object is looked up individually, which would dominate the time of a restore with millions of objects.
	UsesListing bool
	// ReadShare is the fraction of the needs, from 0 to 1, chosen at random and downloaded. A need for which Suspects returns true is
	// always downloaded.
	ReadShare float64
	Suspects  func(Need) bool
	// Only, if set, selects the needs to examine, and is called concurrently. Unless UsesListing is set, each selected need is listed
	// individually, so there should be few.
	Only func(Need) bool
	// Found is called once for each need with a problem, and never concurrently.
	Found func(Need, Problem)
	// Progress, if set, is called concurrently after each need.
	Progress func(*Totals)
}

// Totals counts the needs that an examination has examined and downloaded, and their bytes.
type Totals struct{ Needs, Bytes, Read, ReadBytes atomic.Int64 }

// examiner holds the state of one call to Examine.
type examiner struct {
	*Examination
	*Totals
	ctx      context.Context
	listing  *Listing // empty if the needs are listed individually
	locator  *locator // nil if the credentials may not list
	lookUps  atomic.Int64
	memory   *semaphore.Weighted
	buffers  sync.Pool
	reported sync.Mutex
	found    *Listing
}

// Examine checks every need that the function refer adds to the collector, and reports problems to e.Found. Objects kept only for a backup
// are skipped.
func Examine(ctx context.Context, e *Examination, refer func(Collector) error) (*Totals, error) {
	requests, running := errgroup.WithContext(ctx)
	requests.SetLimit(concurrentRequests)
	x := &examiner{Examination: e, Totals: &Totals{}, ctx: running, found: NewListing(), memory: semaphore.NewWeighted(readingBytes)}
	x.buffers.New = func() any { return &bytes.Buffer{} }
	x.listing = NewListing()
	x.locator = &locator{}
	// The listing also proves that an object is in the bucket itself, and not only in a replica. If Only selects a few needs, each is
	// listed individually instead.
	if e.UsesListing || e.Only == nil {
		err := x.list()
		switch {
		case err != nil && !e.UsesListing && objectstore.CauseOf(err) == objectstore.CauseDenied:
			x.locator = nil // a restore from a backup file requires only read permission
		case err != nil:
			return x.Totals, err
		}
	}
	w := New(running, e.Tables, e.Place, func(n Need) {
		isSelected := e.Only == nil || e.Only(n)
		if isSelected && !n.IsHeld {
			x.examine(n, requests)
		}
	})
	referErr := refer(w)
	partial, walkErr := w.Wait()
	if err := cmp.Or(requests.Wait(), walkErr, referErr, ctx.Err()); err != nil {
		return x.Totals, err
	}
	return x.Totals, x.explainPartial(ctx, partial)
}

// list fills x.listing with the bucket's objects and, if tables have a separate store, with the table files.
func (x *examiner) list() error {
	adder := func(prefix string) func(objectstore.Object) bool {
		return func(o objectstore.Object) bool {
			o.Key = prefix + o.Key
			x.listing.Add(o)
			return true
		}
	}
	err := x.Place.Objects.List(x.ctx, "", "", adder(""))
	if err == nil && x.Place.OwnTables != nil {
		err = x.Place.OwnTables.List(x.ctx, "", "", adder(TablesPrefix))
	}
	return err
}

// examine checks one need in one of three ways: by a download, against the listing, or by an individual look-up. Downloads and look-ups
// run in the background, in the group requests.
func (x *examiner) examine(n Need, requests *errgroup.Group) {
	x.Needs.Add(1)
	x.Bytes.Add(n.Size)
	isSuspect := x.Suspects != nil && x.Suspects(n)
	if isSuspect || rand.Float64() < x.ReadShare {
		requests.Go(func() error { return x.read(x.ctx, n) })
		return
	}
	if x.UsesListing {
		problem := isMissing
		o, isListed := x.listing.Find(n.Key)
		if isListed {
			problem = problemOf(n, o)
		}
		// A problem in the listing is confirmed with a look-up, because the object may have been uploaded after the listing. A look-up is
		// also needed if the listing cannot show the storage class. Beyond MaxLookUps, the listing's result is accepted.
		isIntact := problem == (Problem{}) && !o.MayBeArchived
		if isIntact || x.lookUps.Add(1) > MaxLookUps {
			x.report(n, problem)
			return
		}
	}
	requests.Go(func() error {
		problem, err := x.Place.LookUp(x.ctx, n)
		if err == nil && problem == (Problem{}) {
			problem, err = x.locate(x.ctx, n)
		}
		if x.UsesListing && problem == (Problem{}) { // not counted: a running cluster may add any number of objects after the listing
			x.lookUps.Add(-1)
		}
		x.report(n, problem)
		return err
	})
}

// locate confirms that an object which the store has served is in the bucket. A store such as MinIO may serve a missing object from a
// replica, but does not list such an object. So locate returns a problem if listings omit the object. Nothing is checked if the credentials
// may not list (x.locator is nil).
func (x *examiner) locate(ctx context.Context, n Need) (Problem, error) {
	if _, isListed := x.listing.Find(n.Key); isListed || x.locator == nil {
		return Problem{}, nil
	}
	objects, key := x.Place.Locate(n)
	return x.locator.locate(ctx, objects, key)
}

// read downloads and verifies an object, and reports the result. A data object is streamed first, and is buffered only if streaming does
// not prove the object intact. For an intact object, locate then confirms that the bucket itself has the object, rather than a replica.
func (x *examiner) read(ctx context.Context, n Need) error {
	if x.Place.IsSoundInOnePass(ctx, n) {
		x.Read.Add(1)
		x.ReadBytes.Add(n.Size)
		problem, err := x.locate(ctx, n)
		x.report(n, problem)
		return err
	}
	weight := min(n.Size, readingBytes)
	if err := x.memory.Acquire(ctx, weight); err != nil {
		return err
	}
	defer x.memory.Release(weight)
	buffer := x.buffers.Get().(*bytes.Buffer)
	problem, err := x.Place.Read(ctx, x.Tables, n, buffer)
	if err == nil {
		x.Read.Add(1)
		x.ReadBytes.Add(int64(buffer.Len()))
	}
	if buffer.Cap() <= readingBytes/concurrentRequests*2 { // larger pooled buffers would retain more memory than the semaphore accounts for
		x.buffers.Put(buffer)
	}
	if err == nil && problem == (Problem{}) {
		problem, err = x.locate(ctx, n)
	}
	x.report(n, problem)
	return err
}

// report calls Progress and, if there is a problem, calls Found at most once per key.
func (x *examiner) report(n Need, problem Problem) {
	if x.Progress != nil {
		x.Progress(x.Totals)
	}
	if problem == (Problem{}) {
		return
	}
	x.reported.Lock()
	defer x.reported.Unlock()
	if x.found.Add(objectstore.Object{Key: n.Key}) {
		x.Found(n, problem)
	}
}

// explainPartial downloads the metadata files and manifests of the table versions that could not be walked completely. A listing or a
// look-up does not reveal a file that has the right size but corrupt content, so these downloads identify the file that stopped the walk.
// explainPartial does nothing if Only restricts the examination.
func (x *examiner) explainPartial(ctx context.Context, partial []Version) error {
	if len(partial) == 0 || x.Only != nil {
		return nil
	}
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(concurrentRequests)
	w := New(ctx, x.Tables, x.Place, func(n Need) {
		if n.ListsFiles() {
			reads.Go(func() error { return x.read(ctx, n) })
		}
	})
	for _, v := range partial {
		_ = w.AddVersion(v) // Wait returns the cause
	}
	_, err := w.Wait()
	return cmp.Or(reads.Wait(), err)
}
