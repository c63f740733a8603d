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

// A process has acknowledged some seconds of records by the time it finds that it is isolated. Their objects are stranded in the other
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

	mu      sync.Mutex
	uploads []string // the latest objects with records, the oldest first
	missing []string // the next one to look up again comes first
}

func (s *strandedObjects) noteUpload(key string) {
	if !ops.IsBrokerKey(key) { // the archive replaces what it lacks by itself
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.uploads = append(s.uploads[max(0, len(s.uploads)+1-maxStranded):], key)
}

func (s *strandedObjects) beginSearch() { wake.One(s.searchDue) }

// keys returns nil if no object is stranded.
func (s *strandedObjects) keys() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(slices.Values(s.missing))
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
			recheck.Reset(recheckInterval) // their commits may still be on the way
		case <-recheck.C:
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
		s.logger.Error("an object lies only in the other store; copy it to the cluster's bucket", "key", key)
		s.add(key)
	}
}

func (s *strandedObjects) add(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.missing) < maxStranded && !slices.Contains(s.missing, key) {
		s.missing = append(s.missing, key)
	}
}

func (s *strandedObjects) recheck(ctx context.Context) {
	s.mu.Lock()
	keys := slices.Clone(s.missing)
	s.mu.Unlock()
	var kept []string
	for len(keys) > 0 && len(kept) < keptPerRecheck {
		if key := keys[0]; !s.isFound(ctx, key) && s.isNeeded(ctx, key) {
			kept = append(kept, key)
		}
		keys = keys[1:]
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.missing = append(keys, kept...)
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
