package scrub

import (
	"context"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Objects seldom go missing alone. A lifecycle rule deletes the oldest objects, and a mistaken command deletes the objects of some period.
// Reads by consumers would reveal such objects one at a time, and would never reveal the objects that no consumer reads. So a missing
// object starts a search, first among the later objects in the state, and then among the oldest objects. The search ends after a few pages
// without a missing object, so the cost is proportional to the loss. The search position is saved in the checkpoint, so that the next
// leader can continue.

const (
	searchPage, concurrentSearchRequests = 100, 8
	// intactPagesToEnd is the number of consecutive pages without a missing object that ends a scan. The number exceeds the number of pages
	// that a previous leader can have repaired since last saving the position.
	intactPagesToEnd = 3
	// searchPause is the minimum time between the end of a search and the start of the next.
	searchPause = time.Minute
	// lookUpTimeout is short because a store reports a missing object quickly, whereas Ceph never responds for a corrupt object.
	lookUpTimeout = 10 * time.Second
)

// search is the state of the search for more missing objects.
type search struct {
	// cursors holds, for each remaining scan, the file ID after which the scan continues. The first cursor is active. The slice is empty
	// while no search is in progress.
	cursors     []uint64
	intactPages int
	endedAt     time.Time
	// isResumed means that this leader has loaded the cursors from the checkpoint.
	isResumed bool
}

// isSearching reports whether a search for missing objects is in progress. The first call resumes any search that the previous leader
// saved in the checkpoint, so the list must be loaded.
func (r *Repairer) isSearching() bool {
	if s := &r.search; !s.isResumed {
		s.cursors = slices.Clone(r.list.snapshot().Search)
		s.isResumed = true
	}
	return len(r.search.cursors) > 0
}

// beginSearch starts a search for more missing objects, which scans first the files after the given missing object, and then the oldest
// files. No search starts within searchPause of the previous search's end, or while a search is in progress, because the search itself
// finds missing objects.
func (r *Repairer) beginSearch(missing walk.Need) {
	s := &r.search
	if !r.isSearching() && r.worker.Clock.Since(s.endedAt) >= searchPause {
		// Each cursor is the file ID after which a scan begins.
		s.cursors = []uint64{missing.FileID, 0}
		r.list.setSearch(s.cursors)
	}
}

// continueSearch looks up one page of the state's files in the store, and queues the missing objects for examination. The active scan ends
// at the last file, after intactPagesToEnd consecutive pages without a missing object, or when the list has overflowed. s.cursors[0] is the
// file ID after which the active scan continues.
func (r *Repairer) continueSearch(ctx context.Context) error {
	s := &r.search
	r.list.setSearch(s.cursors)    // record the position before the page, because the queue is lost if the leader changes
	if r.list.snapshot().HasMore { // the status already shows that the list is incomplete
		r.endCursor()
		return nil
	}
	page, err := r.Plane.ListFiles(ctx, &ops.ListFilesRequest{
		State: store.FileUploaded.String(), After: strconv.FormatUint(s.cursors[0], 10), Limit: searchPage,
	})
	if err != nil {
		return err
	}
	hasLoss, err := r.queueMissing(ctx, page.Files)
	s.intactPages++
	if hasLoss {
		s.intactPages = 0
	}
	if len(page.Files) == 0 || s.intactPages == intactPagesToEnd {
		r.endCursor()
	} else {
		s.cursors[0] = uint64(page.Files[len(page.Files)-1].FileID)
	}
	return err
}

// endCursor ends the active scan, so that the search continues with the next cursor, if any.
func (r *Repairer) endCursor() {
	s := &r.search
	s.cursors = s.cursors[1:]
	s.intactPages = 0
	s.endedAt = r.worker.Clock.Now()
	r.list.setSearch(s.cursors)
}

// queueMissing looks up the objects of the given files concurrently, and queues the missing objects for examination. Objects
// that are already listed are skipped.
func (r *Repairer) queueMissing(ctx context.Context, files []ops.FileInfo) (hasLoss bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var isAnyMissing atomic.Bool
	var lookUps errgroup.Group
	lookUps.SetLimit(concurrentSearchRequests)
	for _, f := range files {
		if _, isListed := r.list.find(f.ObjectKey); isListed {
			continue
		}
		lookUps.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, lookUpTimeout)
			defer cancel()
			problem, err := r.Place.LookUp(ctx, walk.Need{Key: f.ObjectKey, Size: f.Size})
			if problem.Kind == walk.Missing {
				isAnyMissing.Store(true)
				r.suspects.Add(f.ObjectKey)
			}
			return err
		})
	}
	err := lookUps.Wait()
	return isAnyMissing.Load(), err
}
