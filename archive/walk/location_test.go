package walk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
)

// unlistingStore serves all objects, but omits some from listings, which are in reverse order.
type unlistingStore struct {
	objectstore.Store
	isOmitted func(objectstore.Object) bool
	listErr   error
	listings  atomic.Int64
}

func (s *unlistingStore) List(ctx context.Context, prefix, after string, fn func(objectstore.Object) bool) error {
	s.listings.Add(1)
	var listed []objectstore.Object
	err := s.Store.List(ctx, prefix, after, func(o objectstore.Object) bool {
		listed = append(listed, o)
		return true
	})
	for _, o := range slices.Backward(slices.DeleteFunc(listed, s.isOmitted)) {
		if s.listErr != nil || !fn(o) {
			break
		}
	}
	return errors.Join(err, s.listErr)
}

func newUnlistingStore(t *testing.T, count int, isOmitted func(objectstore.Object) bool) (s *unlistingStore, needs []Need) {
	s = &unlistingStore{Store: objectstore.NewMemory(nil), isOmitted: isOmitted}
	for i := range count {
		needs = append(needs, Need{Key: fmt.Sprint(i), Size: 1})
		require.NoError(t, s.Put(t.Context(), needs[i].Key, strings.NewReader("x"), 1))
	}
	return s, needs
}

func problemsOf(t *testing.T, e Examination, objects objectstore.Store, needs []Need) map[string]Problem {
	found := map[string]Problem{}
	e.Place = Place{Objects: objects}
	e.Found = func(n Need, problem Problem) { found[n.Key] = problem }
	_, err := Examine(t.Context(), &e, func(c Collector) error {
		for _, n := range needs {
			if err := c.AddObject(n); err != nil {
				return err
			}
		}
		return nil
	})
	require.NoError(t, err)
	return found
}

var examinationModes = map[string]Examination{
	"listing":   {UsesListing: true},
	"look-ups":  {},
	"reading":   {ReadShare: 1},
	"selection": {ReadShare: 1, Only: func(Need) bool { return true }},
}

func TestAnObjectThatIsOnlyInAReplicaIsMissing(t *testing.T) {
	for name, mode := range examinationModes {
		synctest.Test(t, func(t *testing.T) {
			objects, needs := newUnlistingStore(t, 20, func(o objectstore.Object) bool { return o.Key == "1" })
			require.Equal(t, map[string]Problem{"1": isOnlyInReplica}, problemsOf(t, mode, objects, needs), name)
		})
	}
}

func TestTheWaitForListingsDoesNotGrowWithTheObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		objects, needs := newUnlistingStore(t, 5*concurrentRequests, func(objectstore.Object) bool { return true })
		began := time.Now()
		require.Len(t, problemsOf(t, Examination{UsesListing: true}, objects, needs), len(needs))
		require.Less(t, time.Since(began), 2*maxListingLag)
	})
}

func TestALaggingListingIsNoFinding(t *testing.T) {
	for name, mode := range examinationModes {
		synctest.Test(t, func(t *testing.T) {
			objects, needs := newUnlistingStore(t, 20, func(o objectstore.Object) bool { return time.Since(o.ModifiedAt) < maxListingLag })
			require.Empty(t, problemsOf(t, mode, objects, needs), name)
		})
	}
}

func TestOneListingLocatesAllObjects(t *testing.T) {
	for _, mode := range []string{"listing", "look-ups", "reading"} {
		objects, needs := newUnlistingStore(t, 20, func(objectstore.Object) bool { return false })
		require.Empty(t, problemsOf(t, examinationModes[mode], objects, needs), mode)
		require.EqualValues(t, 1, objects.listings.Load(), mode)
	}
}

func TestLookUpsNeedNoPermissionToList(t *testing.T) {
	objects, needs := newUnlistingStore(t, 2, func(objectstore.Object) bool { return false })
	objects.listErr = &objectstore.Error{Cause: objectstore.CauseDenied, Err: errors.New("403")}
	require.Equal(t, map[string]Problem{"lost": isMissing}, problemsOf(t, Examination{}, objects, append(needs, Need{Key: "lost"})))
}

func TestWithoutReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		forwarding, _ := newUnlistingStore(t, 2, func(o objectstore.Object) bool { return o.Key == "1" })
		objects := WithoutReplica(forwarding)
		body, err := objects.Get(t.Context(), "0")
		require.NoError(t, err)
		content, err := io.ReadAll(body)
		require.NoError(t, err)
		require.Equal(t, "x", string(content))
		_, err = objects.Get(t.Context(), "1")
		require.ErrorIs(t, err, objectstore.ErrNotFound)
		_, err = objects.Stat(t.Context(), "1")
		require.ErrorIs(t, err, objectstore.ErrNotFound)
	})
}
