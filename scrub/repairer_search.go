package scrub

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Objects seldom go missing alone. A lifecycle rule deletes the oldest objects, and a mistaken command deletes the objects of some period.
// Reads by consumers would reveal such objects one at a time, and would never reveal the objects that no consumer reads. So a missing
// object starts a search, which looks up first the later objects in the state, and then all objects. The search also examines the objects
// whose findings did not fit into the list. The remaining work is a backlog in the checkpoint, so that the next leader can continue.

const (
	searchPage, concurrentSearchRequests = 100, 8
	// searchPause is the minimum time between the end of a search and the start of the next.
	searchPause = time.Minute
	// lookUpTimeout is short because a store reports a missing object quickly, whereas Ceph never responds for a corrupt object.
	lookUpTimeout = 10 * time.Second
)

// search is the in-memory state of the search.
type search struct {
	// page is the part of the backlog that is in progress, or nil.
	page    *backlogPage
	endedAt time.Time
}

// backlogPage is a part of the backlog, which is removed from the backlog only after all of its objects have been examined.
type backlogPage struct {
	// needs are the objects that remain to be examined.
	needs []walk.Need
	// complete removes the page from the backlog.
	complete func(*backlog)
}

// searchDueAt returns when the search may continue. isDue is false if the backlog is empty, or if the list has overflowed and is still
// full.
func (r *Repairer) searchDueAt() (_ time.Time, isDue bool) {
	n := r.list.snapshot()
	isBlocked := n.HasMore && len(n.Findings) >= maxFindings
	return r.search.endedAt.Add(searchPause), !n.isEmpty() && !isBlocked
}

// addToBacklog applies a change that adds work to the backlog. If the backlog has changed, the page in progress is abandoned, because
// completing the page could remove the new work.
func (r *Repairer) addToBacklog(change func(*backlog)) {
	if r.list.updateBacklog(change) {
		r.search.page = nil
	}
}

// recordOverflow puts an object into the backlog, because the list has no capacity for the object's finding.
func (r *Repairer) recordOverflow(f Finding) {
	r.list.updateBacklog(func(b *backlog) { b.addUnlisted(f) })
	// The backlog may be unchanged because the page in progress covers the object, although the page has already passed the object.
	r.search.page = nil
}

// continueSearch performs one step of the search: it starts a page, examines one object of the page, or completes the page.
//
// Invariant: the search passes an object only after the object was found intact, was repaired or is listed. An error therefore leaves the
// object in the page. Otherwise an outage of the store would end the search, and the status would not report the remaining losses.
func (r *Repairer) continueSearch(ctx context.Context) (err error) {
	page := r.search.page
	switch {
	case page == nil:
		r.search.page, err = r.nextPage(ctx)
	case len(page.needs) > 0:
		next := page.needs[0]
		page.needs = page.needs[1:]
		if _, isListed := r.list.find(next.Key); !isListed {
			err = r.examine(ctx, next)
		}
		if err != nil {
			page.needs = append(page.needs, next)
		}
	default:
		r.search.page = nil
		r.list.updateBacklog(page.complete)
		if r.list.snapshot().isEmpty() {
			r.search.endedAt = r.worker.Clock.Now()
		}
	}
	return err
}

// nextPage returns the next page of the backlog, which must not be empty. Objects that are known to be lost come first.
func (r *Repairer) nextPage(ctx context.Context) (*backlogPage, error) {
	switch b := r.list.snapshot().backlog; {
	case len(b.UnlistedFiles) > 0:
		return r.pageOfUnlistedFiles(ctx, b.UnlistedFiles[0])
	case len(b.UnlistedTables) > 0:
		return r.pageOfTable(ctx, b.UnlistedTables[0])
	default:
		return r.pageOfScan(ctx, b.Search[0])
	}
}

// pageOfScan looks up the objects of the files that follow a file ID, and returns a page with the objects that fail their look-up.
func (r *Repairer) pageOfScan(ctx context.Context, after uint64) (*backlogPage, error) {
	needs, err := r.objectsAfter(ctx, after)
	if err != nil {
		return nil, err
	}
	if len(needs) == 0 {
		return &backlogPage{complete: func(b *backlog) { b.Search = b.Search[1:] }}, nil
	}
	last := needs[len(needs)-1].FileID
	return &backlogPage{r.failedLookUps(ctx, needs), func(b *backlog) { b.Search[0] = last }}, nil
}

// pageOfUnlistedFiles returns a page with the first objects of a range. Only a download reveals whether these objects are corrupt.
func (r *Repairer) pageOfUnlistedFiles(ctx context.Context, files fileRange) (*backlogPage, error) {
	needs, err := r.objectsAfter(ctx, files.First-1)
	if err != nil {
		return nil, err
	}
	needs = slices.DeleteFunc(needs, func(n walk.Need) bool { return n.FileID > files.Last })
	if len(needs) == 0 || needs[len(needs)-1].FileID == files.Last {
		return &backlogPage{needs, func(b *backlog) { b.UnlistedFiles = b.UnlistedFiles[1:] }}, nil
	}
	next := needs[len(needs)-1].FileID + 1
	return &backlogPage{needs, func(b *backlog) { b.UnlistedFiles[0].First = next }}, nil
}

// pageOfTable returns a page with all files of the table in the given directory.
func (r *Repairer) pageOfTable(ctx context.Context, folder string) (*backlogPage, error) {
	all, err := r.listTables(ctx)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(t *store.Table) bool { return t.Folder != folder })
	page := &backlogPage{complete: func(b *backlog) { b.UnlistedTables = b.UnlistedTables[1:] }}
	var mu sync.Mutex
	isComplete, err := r.walkTables(ctx, all, nil, func(n walk.Need) {
		mu.Lock()
		defer mu.Unlock()
		page.needs = append(page.needs, n)
	})
	if err != nil {
		return nil, err
	}
	if !isComplete {
		// A lost manifest hides other files. If the page repairs the manifest, the table must be walked again.
		repairs := r.repairCount
		page.complete = func(b *backlog) {
			if r.repairCount == repairs {
				b.UnlistedTables = b.UnlistedTables[1:]
			}
		}
	}
	return page, nil
}

// objectsAfter returns up to searchPage data objects that the state needs, in the order of their file IDs.
func (r *Repairer) objectsAfter(ctx context.Context, fileID uint64) (needs []walk.Need, _ error) {
	request := &ops.ListFilesRequest{State: store.FileUploaded.String(), After: strconv.FormatUint(fileID, 10), Limit: searchPage}
	for len(needs) == 0 && request.After != "" {
		page, err := r.Plane.ListFiles(ctx, request)
		if err != nil {
			return nil, err
		}
		for _, f := range page.Files {
			needs = append(needs, walk.Need{Key: f.ObjectKey, Size: f.Size, FileID: uint64(f.FileID)})
		}
		request.After = page.Next
	}
	return needs, nil
}

// failedLookUps looks up objects concurrently, and returns the objects that have a problem or whose look-up fails. Objects that are already
// listed are skipped.
func (r *Repairer) failedLookUps(ctx context.Context, needs []walk.Need) (failed []walk.Need) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	hasFailed := make([]bool, len(needs))
	var lookUps errgroup.Group
	lookUps.SetLimit(concurrentSearchRequests)
	for i, n := range needs {
		if _, isListed := r.list.find(n.Key); isListed {
			continue
		}
		lookUps.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, lookUpTimeout)
			defer cancel()
			problem, err := r.Place.LookUp(ctx, n)
			hasFailed[i] = problem.Kind != "" || err != nil
			return nil
		})
	}
	_ = lookUps.Wait() // no look-up returns an error
	for i, n := range needs {
		if hasFailed[i] {
			failed = append(failed, n)
		}
	}
	return failed
}
