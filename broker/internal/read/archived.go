package read

import (
	"maps"
	"sync"
	"time"
)

const (
	// archivedRetryAfter is how long an object in an archive storage class is not asked for. Restoring it takes minutes or hours.
	archivedRetryAfter = 15 * time.Second
	// maxArchivedObjects bounds those that are remembered. Others cost one GET for each attempt.
	maxArchivedObjects = 4096
)

// archivedObjects remembers the objects that the store has refused because of their storage class.
type archivedObjects struct {
	// mu guards byKey. No other lock of this package is taken while it is held.
	mu    sync.Mutex
	byKey map[string]archivedObject
}

type archivedObject struct {
	err     error
	retryAt time.Time
}

// refusal returns the store's last error for an object, or nil if it may be asked for.
func (a *archivedObjects) refusal(key string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if object, known := a.byKey[key]; known && time.Now().Before(object.retryAt) {
		return object.err
	}
	return nil
}

func (a *archivedObjects) add(key string, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.byKey == nil {
		a.byKey = map[string]archivedObject{}
	}
	now := time.Now()
	maps.DeleteFunc(a.byKey, func(_ string, object archivedObject) bool { return now.After(object.retryAt) })
	if len(a.byKey) < maxArchivedObjects {
		a.byKey[key] = archivedObject{err, now.Add(archivedRetryAfter)}
	}
}
