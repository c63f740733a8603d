package storehealth

import (
	"context"
	"errors"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/outlier"
	"github.com/cpnode/cpnode/internal/storeprobe"
	"github.com/cpnode/cpnode/objectstore"
)

// The nodes look up only a sample of the uploads, so they miss a diversion that ends between two samples, and the end of a longer one. By
// then the endpoint is right again, so the process can find those objects by itself: its own store lacks them.

const (
	// auditInterval keeps the listings below a hundredth of the cost of a busy broker's uploads.
	auditInterval = time.Minute
	// auditAge is how old an upload must be. If a diversion has lasted that long and still goes on, the samples have shown it.
	auditAge = 2 * lookUpPause
	// lookUpsPerListing cost as much as one listing.
	lookUpsPerListing = 12
)

// uploadAudit checks once that each upload is in the process's own store.
type uploadAudit struct {
	objects   objectstore.Store
	auditedAt time.Time // only findAbsent uses it

	mu      sync.Mutex
	uploads []upload // the oldest first
}

type upload struct {
	key string
	at  time.Time
}

func (a *uploadAudit) noteUpload(key string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.uploads = append(a.uploads[max(0, len(a.uploads)+1-maxAudited):], upload{key, time.Now()})
}

// maxAudited is more than the fastest broker uploads between two audits.
const maxAudited = 4 * maxStranded

// findAbsent returns the uploads that the store lacks, if an audit is due. Those that it could not look for wait for the next one.
func (a *uploadAudit) findAbsent(ctx context.Context, isUrgent bool) (absent []string) {
	if !isUrgent && time.Since(a.auditedAt) < auditInterval {
		return nil
	}
	a.auditedAt = time.Now()
	ctx, cancel := context.WithTimeout(ctx, outlier.Window)
	defer cancel()
	audited := map[string]bool{}
	for _, keys := range a.dueByFolder() {
		lacking, err := a.lacking(ctx, keys)
		if err != nil {
			continue
		}
		absent = append(absent, lacking...)
		for _, key := range keys {
			audited[key] = true
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.uploads = slices.DeleteFunc(a.uploads, func(u upload) bool { return audited[u.key] })
	return absent
}

// dueByFolder groups the keys by their folder, in which the writer or one worker of this process numbers its objects.
func (a *uploadAudit) dueByFolder() map[string][]string {
	a.mu.Lock()
	defer a.mu.Unlock()
	due := map[string][]string{}
	for _, u := range a.uploads {
		if time.Since(u.at) >= auditAge {
			folder := path.Dir(u.key)
			due[folder] = append(due[folder], u.key)
		}
	}
	return due
}

// lacking takes keys of one folder.
func (a *uploadAudit) lacking(ctx context.Context, keys []string) (lacking []string, _ error) {
	slices.Sort(keys)
	keys = slices.Compact(keys)
	if len(keys) > lookUpsPerListing { // a listing begins after a key, so the first one is left to a look-up
		first := keys[0]
		unlisted := slices.Clone(keys[1:])
		err := a.objects.List(ctx, path.Dir(first)+"/", first, func(o objectstore.Object) bool {
			if at, found := slices.BinarySearch(unlisted, o.Key); found {
				unlisted = slices.Delete(unlisted, at, at+1)
			}
			return len(unlisted) > 0
		})
		if err != nil {
			return nil, err
		}
		lacking = unlisted
		keys = []string{first}
	}
	for _, key := range keys {
		bounded, cancel := context.WithTimeout(ctx, storeprobe.RequestTimeout)
		_, err := a.objects.Stat(bounded, key)
		cancel()
		if errors.Is(err, objectstore.ErrNotFound) {
			lacking = append(lacking, key)
		} else if err != nil {
			return nil, err
		}
	}
	return lacking, nil
}
