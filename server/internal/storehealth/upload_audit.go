package storehealth

import (
	"context"
	"log/slog"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// A process whose endpoint is diverted to another store acknowledges records until the diversion is detected or ends. The objects are
// stranded in the other store, and only this process knows their keys. The audit finds these objects.
// Each upload has one of these states:
//
//	unverified -> listed      the process's own store lists the object
//	unverified -> suspect     that store does not list the object
//	suspect    -> stranded    the cluster needs the object, and the nodes cannot find the object
//
// After the nodes have missed an upload, the process's own store proves nothing, so the latest uploads are treated as suspects. An upload
// is forgotten when the nodes find the object, or the cluster does not need the object.

type uploadState int

const (
	unverified uploadState = iota
	listed
	suspect
	stranded
	forgotten
)

const (
	// maxTracked bounds the tracked uploads that are not stranded. The limit exceeds what the fastest broker uploads between two listings.
	maxTracked = 4096
	// maxStranded bounds the stranded uploads, and the look-ups of one search. The limit is several minutes of a busy broker's uploads.
	maxStranded = 1024

	// listInterval keeps the listings below a hundredth of the cost of a busy broker's uploads.
	listInterval = time.Minute
	// listAge is how old an upload must be before being listed. Sampling has already detected any diversion that lasted that long.
	listAge = 2 * maxSamplePause

	// foundInARow consecutive uploads that the nodes find end a search. One upload is not enough, because old connections may still have
	// led to the cluster's store.
	foundInARow = 16
	// A pass runs every passInterval. A pass rechecks stranded objects until recheckedPerPass objects have turned out to be still missing,
	// which bounds the cost when operators leave the objects stranded.
	passInterval     = outlier.Window
	recheckedPerPass = 2
)

// uploadAudit verifies that each data object that this process has uploaded is in the cluster's bucket.
type uploadAudit struct {
	objects    objectstore.Store
	plane      Plane
	logger     *slog.Logger
	isIsolated func() bool
	searchDue  chan struct{}
	listedAt   time.Time // used only by run

	mu       sync.Mutex
	uploads  []*upload // the uploads that are not stranded, the oldest first
	stranded []*upload // in the order in which they are rechecked
}

type upload struct {
	key   string
	at    time.Time
	state uploadState // used only by run
}

// noteUpload starts to track an uploaded data object, to verify later that the object is in the cluster's bucket. Beyond maxTracked, the
// oldest upload is forgotten.
func (a *uploadAudit) noteUpload(key string) {
	if !ops.IsBrokerKey(key) { // the archiver replaces its missing objects automatically
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.uploads = append(a.uploads[max(0, len(a.uploads)+1-maxTracked):], &upload{key: key, at: time.Now()})
}

// beginSearch starts a search: a pass in which the nodes look up the latest uploads, whether or not the process's own store lists the
// uploads.
func (a *uploadAudit) beginSearch() { wake.One(a.searchDue) }

// strandedKeys returns the sorted keys of the stranded objects, or nil.
func (a *uploadAudit) strandedKeys() (keys []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, u := range a.stranded {
		keys = append(keys, u.key)
	}
	slices.Sort(keys)
	return slices.Compact(keys) // a hedged upload may succeed twice
}

// run looks for stranded objects until ctx ends. Each periodic pass lists the recent uploads in the process's own store, rechecks stranded
// objects, and looks up the suspects. A search, which follows a look-up that missed an object, runs immediately and looks up the latest
// uploads.
func (a *uploadAudit) run(ctx context.Context) {
	next := time.NewTimer(passInterval)
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.searchDue:
			a.lookUpSuspects(ctx, true)
			next.Reset(outlier.SickAfter) // the commits that were in flight have ended by then
		case <-next.C:
			next.Reset(passInterval)
			a.listOwnStore(ctx)
			a.recheckStranded(ctx)
			a.lookUpSuspects(ctx, false)
		}
	}
}

func (a *uploadAudit) snapshot() []*upload {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.uploads)
}

// listOwnStore checks with a listing that the process's own store has the uploads that are not yet verified, if a listing is due. The
// listing detects the objects of a diversion that began and ended between two samples. After a failed listing, the uploads wait for the
// next listing.
func (a *uploadAudit) listOwnStore(ctx context.Context) {
	isDue := time.Since(a.listedAt) >= listInterval || len(a.strandedKeys()) > 0
	if !isDue || a.isIsolated() {
		return
	}
	a.listedAt = time.Now()
	ctx, cancel := context.WithTimeout(ctx, outlier.Window)
	defer cancel()
	// The broker's write path and each background worker use a separate directory for their objects.
	byDirectory := map[string][]*upload{}
	for _, u := range a.snapshot() {
		if u.state == unverified && time.Since(u.at) >= listAge {
			byDirectory[path.Dir(u.key)] = append(byDirectory[path.Dir(u.key)], u)
		}
	}
	for directory, uploads := range byDirectory {
		a.listDirectory(ctx, directory, uploads)
	}
}

// listDirectory lists one directory, starting at the lowest key among uploads, and marks each upload as listed or suspect.
func (a *uploadAudit) listDirectory(ctx context.Context, directory string, uploads []*upload) {
	unlisted := map[string]bool{}
	first := uploads[0].key
	for _, u := range uploads {
		unlisted[u.key] = true
		first = min(first, u.key)
	}
	// List starts after the given key, and a key without its last byte sorts before the key itself.
	beforeFirst := first[:len(first)-1]
	err := a.objects.List(ctx, directory+"/", beforeFirst, func(o objectstore.Object) bool {
		delete(unlisted, o.Key)
		return len(unlisted) > 0
	})
	if err != nil {
		return
	}
	for _, u := range uploads {
		u.state = listed
		if unlisted[u.key] {
			u.state = suspect
		}
	}
}

// lookUpSuspects has the nodes look up uploads, the newest first, and marks an upload as stranded if the cluster needs the object but the
// nodes cannot find it. A periodic pass checks the suspects. A search (isSearch), which follows a look-up that missed an object, checks all
// other uploads instead, until the nodes have found foundInARow consecutive uploads. An upload whose look-up fails counts as missing until
// a later pass finds the object.
func (a *uploadAudit) lookUpSuspects(ctx context.Context, isSearch bool) {
	defer a.dropResolved()
	var searched, found int
	for _, u := range slices.Backward(a.snapshot()) {
		if ctx.Err() != nil || found == foundInARow {
			return
		}
		// A search skips the suspects, and a periodic pass skips all other uploads.
		if isSearch == (u.state == suspect) { // the commit of a suspect may be in flight during a search
			continue
		}
		if searched == maxStranded {
			if isSearch && found == 0 {
				a.logger.Error("earlier objects may also be only in the other store; cpnode check --objects lists all that are missing")
			}
			return
		}
		if !isSearch && !a.isNeeded(ctx, u.key) { // most unlisted objects were deleted on purpose
			u.state = forgotten
			continue
		}
		searched++
		switch {
		case a.isFound(ctx, u.key):
			u.state = forgotten
			if isSearch {
				found++
			}
			continue
		case a.isNeeded(ctx, u.key): // checked after the look-up, so that a just-deleted object is not reported
			a.strand(u)
		default:
			u.state = suspect
		}
		found = 0
	}
}

// strand marks an upload as stranded, logs the key, and keeps the upload for reports and rechecks, up to maxStranded.
func (a *uploadAudit) strand(u *upload) {
	u.state = stranded
	a.logger.Error("an uploaded object is missing from the cluster's bucket; it was stored elsewhere, or deleted", "key", u.key)
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.stranded) < maxStranded {
		a.stranded = append(a.stranded, u)
	}
}

// dropResolved removes the forgotten and the stranded uploads from a.uploads. Stranded uploads are tracked in a.stranded instead.
func (a *uploadAudit) dropResolved() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.uploads = slices.DeleteFunc(a.uploads, func(u *upload) bool { return u.state == forgotten || u.state == stranded })
}

// recheckStranded forgets the stranded objects that have been copied to the cluster's bucket, or are no longer needed. A pass stops after
// recheckedPerPass objects that are still missing, and moves these objects to the end of the queue.
func (a *uploadAudit) recheckStranded(ctx context.Context) {
	a.mu.Lock()
	rest := slices.Clone(a.stranded)
	a.mu.Unlock()
	var stillMissing []*upload
	for ; len(rest) > 0 && len(stillMissing) < recheckedPerPass; rest = rest[1:] {
		if u := rest[0]; a.isNeeded(ctx, u.key) && !a.isFound(ctx, u.key) {
			stillMissing = append(stillMissing, u)
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stranded = slices.Concat(rest, stillMissing)
}

// isFound reports whether a majority of the nodes has the object in their buckets. CheckClaim makes each node confirm its read with a
// listing, because a read may be served from a replica. A failed look-up yields false.
func (a *uploadAudit) isFound(ctx context.Context, key string) bool {
	return lookUp(ctx, a.plane, &api.LookUpObjectRequest{ObjectKey: key, CheckClaim: true}).Found
}

// isNeeded reports whether the cluster may still need an object. The result is false only if the control plane confirms that the object is
// safe to delete.
func (a *uploadAudit) isNeeded(ctx context.Context, key string) bool {
	ctx, cancel := context.WithTimeout(ctx, outlier.Limit)
	defer cancel()
	response, err := a.plane.IsSafeToDeleteFile(ctx, &ops.IsSafeToDeleteFileRequest{ObjectKey: key})
	return err != nil || !response.Safe
}
