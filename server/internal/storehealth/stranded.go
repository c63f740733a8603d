package storehealth

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/outlier"
	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/ops"
)

// A process has acknowledged some seconds of records by the time the nodes miss one of its uploads. Their objects are stranded in the other
// store, and only this process knows which they are.

const (
	// maxStranded bounds both lists. It is several minutes of a busy broker's uploads.
	maxStranded = 1024
	// foundInARow ends the search backwards. One is not enough, because old connections may still have led to the cluster's store.
	foundInARow = 16
	// Each recheckInterval, stranded objects are looked up again until keptPerRecheck are still missing. That bounds the cost of a list
	// that nobody attends to.
	recheckInterval = outlier.Window
	keptPerRecheck  = 2
)

// strandedObjects finds the uploads that went into another store, and forgets each once it has been copied or is no longer needed.
type strandedObjects struct {
	plane     Plane
	logger    *slog.Logger
	searchDue chan struct{}
	audit     uploadAudit

	mu      sync.Mutex
	uploads []string        // the latest objects with records, the oldest first
	missing []missingObject // the next one to look up again comes first
}

type missingObject struct {
	key string
	// isNamed says that the state refers to the object. Otherwise its commit is still on the way, or it was deleted on purpose.
	isNamed bool
}

func (s *strandedObjects) noteUpload(key string) {
	if !ops.IsBrokerKey(key) { // the archive replaces what it lacks by itself
		return
	}
	s.audit.noteUpload(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.uploads = append(s.uploads[max(0, len(s.uploads)+1-maxStranded):], key)
}

func (s *strandedObjects) beginSearch() { wake.One(s.searchDue) }

// keys returns nil if no object is stranded.
func (s *strandedObjects) keys() (keys []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.missing {
		if o.isNamed {
			keys = append(keys, o.key)
		}
	}
	slices.Sort(keys)
	return keys
}

func (s *strandedObjects) run(ctx context.Context) {
	recheck := time.NewTicker(recheckInterval)
	defer recheck.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.searchDue:
			s.search(ctx)
			recheck.Reset(outlier.SickAfter) // the commits that were on the way have ended by then
		case <-recheck.C:
			recheck.Reset(recheckInterval)
			for _, key := range s.audit.findAbsent(ctx, len(s.keys()) > 0) {
				s.add(missingObject{key: key})
			}
			s.recheck(ctx)
		}
	}
}

// search goes back through the latest uploads. One that cannot be looked up counts as stranded, until a recheck finds it.
func (s *strandedObjects) search(ctx context.Context) {
	s.mu.Lock()
	uploads := s.uploads
	s.uploads = nil
	s.mu.Unlock()
	found := 0
	for _, key := range slices.Backward(uploads) {
		if found == foundInARow || ctx.Err() != nil {
			return
		}
		if s.isFound(ctx, key) {
			found++
			continue
		}
		found = 0
		o := missingObject{key: key}
		if s.isNeeded(ctx, key) {
			s.name(&o)
		}
		s.add(o)
	}
	if found == 0 && len(uploads) == maxStranded {
		s.logger.Error("earlier objects may lie only in the other store too; cpnode check --objects lists all that the cluster lacks")
	}
}

func (s *strandedObjects) name(o *missingObject) {
	if !o.isNamed {
		o.isNamed = true
		s.logger.Error("an object lies only in another store; copy it to the cluster's bucket", "key", o.key)
	}
}

func (s *strandedObjects) add(o missingObject) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isKnown := slices.ContainsFunc(s.missing, func(known missingObject) bool { return known.key == o.key })
	if !isKnown && len(s.missing) < maxStranded {
		s.missing = append(s.missing, o)
	}
}

// recheck looks at every object that is not named yet, and at the next few that are.
func (s *strandedObjects) recheck(ctx context.Context) {
	s.mu.Lock()
	objects := slices.Clone(s.missing)
	s.mu.Unlock()
	var passedOver, kept []missingObject
	for _, o := range objects {
		switch {
		case o.isNamed && len(kept) >= keptPerRecheck:
			passedOver = append(passedOver, o)
		case s.isNeeded(ctx, o.key) && !s.isFound(ctx, o.key): // most objects that the audit misses were deleted on purpose
			s.name(&o)
			kept = append(kept, o)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.missing = slices.Concat(passedOver, kept)
}

func (s *strandedObjects) isFound(ctx context.Context, key string) bool {
	return lookUp(ctx, s.plane, &api.LookUpObjectRequest{ObjectKey: key, CheckClaim: true}).Found
}

// isNeeded is false once the state has no file for the object.
func (s *strandedObjects) isNeeded(ctx context.Context, key string) bool {
	ctx, cancel := context.WithTimeout(ctx, outlier.Limit)
	defer cancel()
	response, err := s.plane.IsSafeToDeleteFile(ctx, &ops.IsSafeToDeleteFileRequest{ObjectKey: key})
	return err != nil || !response.Safe
}
