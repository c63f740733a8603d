package scrub

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api"
)

const (
	// listSaveInterval is the minimum time between two saves of a changed list. Google Cloud Storage accepts one write per second to a
	// key.
	listSaveInterval = 2 * time.Second
	// progressSaveInterval is how often the scrub's progress is saved, and so how much work the next leader may have to repeat.
	progressSaveInterval = 5 * time.Minute
)

// list is the leader's in-memory copy of the checkpoint. The repairer updates the findings, and the scrubber updates the progress. A
// list is safe for concurrent use.
type list struct {
	// mu guards the fields below. The lock is not held during a request to the object store.
	mu sync.Mutex
	// The checkpoint's slices are replaced and never modified, so a snapshot needs no deep copy.
	checkpoint checkpoint
	isLoaded   bool
	// hasChanged means that the findings differ from the stored checkpoint. hasProgressed means the same for the scrub's progress.
	hasChanged, hasProgressed bool
	savedAt                   time.Time
}

func (l *list) snapshot() checkpoint {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.checkpoint
}

// forget empties the list and clears isLoaded, because another leader will change the stored checkpoint.
func (l *list) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.checkpoint = checkpoint{}
	l.isLoaded = false
	l.hasChanged = false
	l.hasProgressed = false
}

// load initializes the list with the result of read, unless the list is already loaded. The lock is not held during read. If two calls
// overlap, the first to succeed wins.
func (l *list) load(read func() (checkpoint, error)) error {
	l.mu.Lock()
	isLoaded := l.isLoaded
	l.mu.Unlock()
	if isLoaded {
		return nil
	}
	stored, err := read()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil && !l.isLoaded {
		l.checkpoint = stored
		l.isLoaded = true
	}
	return err
}

func (l *list) find(key string) (_ Finding, isListed bool) {
	findings := l.snapshot().Findings
	if at := indexOf(findings, key); at >= 0 {
		return findings[at], true
	}
	return Finding{}, false
}

func indexOf(findings []Finding, key string) int {
	return slices.IndexFunc(findings, func(f Finding) bool { return f.ObjectKey == key })
}

// set adds or replaces a finding. The result is false if the list is full. hasChanged, which makes a save of the checkpoint due, is set for
// a new finding, or a different kind or cause.
func (l *list) set(f Finding) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	findings := slices.Clone(l.checkpoint.Findings)
	switch at := indexOf(findings, f.ObjectKey); {
	case at >= 0:
		// The problem descriptions are not compared, because a store's error messages differ from request to request.
		l.hasChanged = l.hasChanged || findings[at].Kind != f.Kind || findings[at].Cause != f.Cause
		findings[at] = f
	case len(findings) < maxFindings:
		l.hasChanged = true
		findings = append(findings, f)
	default:
		return false
	}
	l.checkpoint.Findings = findings
	return true
}

// remove deletes the finding for a key, and reports whether the key was listed.
func (l *list) remove(key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := indexOf(l.checkpoint.Findings, key)
	if at < 0 {
		return false
	}
	l.checkpoint.Findings = slices.Delete(slices.Clone(l.checkpoint.Findings), at, at+1)
	l.hasChanged = true
	return true
}

// recordRepair adds a repair to the checkpoint, and keeps only the newest maxRepairs repairs.
func (l *list) recordRepair(repair api.ObjectRepair) {
	l.mu.Lock()
	defer l.mu.Unlock()
	kept := l.checkpoint.Repairs[:min(len(l.checkpoint.Repairs), maxRepairs-1)]
	l.checkpoint.Repairs = append([]api.ObjectRepair{repair}, kept...)
	l.hasChanged = true
}

// updateBacklog applies a change to the backlog, and reports whether the backlog differs afterwards.
func (l *list) updateBacklog(change func(*backlog)) (hasChanged bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := l.checkpoint.clone()
	change(&b)
	b.HasMore = b.HasMore && !b.isEmpty()
	hasChanged = !b.equal(l.checkpoint.backlog)
	l.hasChanged = l.hasChanged || hasChanged
	l.checkpoint.backlog = b
	return hasChanged
}

// setProgress stores the scrub's position in the checkpoint.
func (l *list) setProgress(p progress) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hasProgressed = l.hasProgressed || p != l.checkpoint.progress
	l.checkpoint.progress = p
}

// saveDueAt returns when the checkpoint should next be saved. Changed findings are saved sooner than a change of only the scrub's
// position. isDue is false if there is nothing to save.
func (l *list) saveDueAt() (_ time.Time, isDue bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.hasChanged {
		return l.savedAt.Add(listSaveInterval), l.isLoaded
	}
	return l.savedAt.Add(progressSaveInterval), l.isLoaded && l.hasProgressed
}

// save stores the checkpoint by calling put. A failed save is retried after progressSaveInterval, so that a store that rejects the
// checkpoint does not get a request every two seconds. Calls must not overlap.
func (l *list) save(ctx context.Context, now time.Time, put func(context.Context, *checkpoint) error) error {
	l.mu.Lock()
	current := l.checkpoint
	l.hasChanged = false
	l.hasProgressed = false
	l.savedAt = now
	l.mu.Unlock()
	err := put(ctx, &current)
	l.mu.Lock()
	defer l.mu.Unlock()
	// Setting hasProgressed rather than hasChanged selects the longer interval for the retry.
	l.hasProgressed = l.hasProgressed || err != nil
	return err
}
