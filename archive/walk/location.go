package walk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/objectstore"
)

// A successful GET or HEAD does not prove that an object is in the bucket, because MinIO forwards both requests to a replica if the object
// is missing. MinIO does not forward listings, so this file uses listings as the proof.

// maxListingLag is how long a new object may be absent from listings before counting as stored elsewhere.
const maxListingLag = 30 * time.Second

var (
	listingPauses = backoff.Policy{First: 250 * time.Millisecond, Max: 4 * time.Second}

	isOnlyInReplica = Problem{Kind: Missing, Text: "is missing from the bucket, although the store serves it, probably from a replica"}
)

// IsListed reports whether a listing of the store contains the key, usually with one request. The key itself is the listed prefix, so no
// wider permission is needed, and the order of the listing does not matter.
func IsListed(ctx context.Context, objects objectstore.Store, key string) (isListed bool, _ error) {
	err := objects.List(ctx, key, "", func(o objectstore.Object) bool {
		isListed = o.Key == key
		return !isListed
	})
	return isListed, err
}

// locator distinguishes objects stored in a replica from new objects that a lagging listing omits. A locator is safe for concurrent use.
type locator struct {
	// hasSeenForwarding is set once an object was found only in a replica. Later calls then do not wait for a lagging listing, so that
	// the total delay does not grow with the number of objects.
	hasSeenForwarding atomic.Bool
}

// locate returns a problem unless a listing of the bucket contains the object. An object that the store serves but does not list is
// probably stored only in a replica, or is so new that listings still omit it. So locate retries until the object is maxListingLag old,
// unless an earlier call has already found an object in a replica.
func (l *locator) locate(ctx context.Context, objects objectstore.Store, key string) (Problem, error) {
	began := time.Now()
	isLastAttempt := false
	for attempt := 0; ; attempt++ {
		if isListed, err := IsListed(ctx, objects, key); isListed || err != nil {
			return Problem{}, err
		}
		o, err := objects.Stat(ctx, key)
		switch {
		case errors.Is(err, objectstore.ErrNotFound):
			return isMissing, nil
		case err != nil:
			return Problem{}, err
		case isLastAttempt: // the store served the object both before and after a listing without the key
			l.hasSeenForwarding.Store(true)
			return isOnlyInReplica, nil
		}
		// The store's clock may be ahead, so the wait is also measured on this machine.
		age := max(time.Since(o.ModifiedAt), time.Since(began))
		isLastAttempt = age >= maxListingLag || l.hasSeenForwarding.Load()
		if !isLastAttempt && listingPauses.Wait(ctx, attempt) != nil {
			return Problem{}, ctx.Err()
		}
	}
}

// WithoutReplica wraps a store so that Stat and Get return objectstore.ErrNotFound for an object that exists only in a replica. Each
// call costs a listing, so use Examine for many objects.
func WithoutReplica(objects objectstore.Store) objectstore.Store {
	return &withoutReplica{Store: objects}
}

type withoutReplica struct {
	objectstore.Store
	locator locator
}

func (s *withoutReplica) Stat(ctx context.Context, key string) (objectstore.Object, error) {
	if err := s.checkInBucket(ctx, key); err != nil {
		return objectstore.Object{}, err
	}
	return s.Store.Stat(ctx, key)
}

func (s *withoutReplica) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if err := s.checkInBucket(ctx, key); err != nil {
		return nil, err
	}
	return s.Store.Get(ctx, key)
}

// checkInBucket returns objectstore.ErrNotFound if the object is missing, or exists only in a replica.
func (s *withoutReplica) checkInBucket(ctx context.Context, key string) error {
	problem, err := s.locator.locate(ctx, s.Store, key)
	if err != nil && objectstore.CauseOf(err) == objectstore.CauseDenied { // the credentials may be allowed to read, but not to list
		return nil
	}
	if problem != (Problem{}) {
		return fmt.Errorf("%q %s: %w", key, problem.Text, objectstore.ErrNotFound)
	}
	return err
}
