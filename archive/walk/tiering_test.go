package walk

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
)

// tieredStore is a bucket with S3 Intelligent-Tiering: only Stat shows that the object "cold" is in an archive tier.
type tieredStore struct{ objectstore.Store }

func (s tieredStore) List(ctx context.Context, prefix, after string, fn func(objectstore.Object) bool) error {
	return s.Store.List(ctx, prefix, after, func(o objectstore.Object) bool {
		o.MayBeArchived = true
		return fn(o)
	})
}

func (s tieredStore) Stat(ctx context.Context, key string) (objectstore.Object, error) {
	o, err := s.Store.Stat(ctx, key)
	o.IsArchived = key == "cold"
	return o, err
}

func TestExaminationFindsAnArchiveTierThatTheListingOmits(t *testing.T) {
	objects := tieredStore{objectstore.NewMemory(nil)}
	keys := []string{"cold", "hot"}
	for _, key := range keys {
		require.NoError(t, objects.Put(t.Context(), key, strings.NewReader("abc"), 3))
	}
	found := map[string]Problem{}
	e := &Examination{Place: Place{Objects: objects}, UsesListing: true, Found: func(n Need, p Problem) { found[n.Key] = p }}
	_, err := Examine(t.Context(), e, func(c Collector) error {
		for _, key := range keys {
			if err := c.AddObject(Need{Key: key, Size: 3}); err != nil {
				return err
			}
		}
		return nil
	})
	require.NoError(t, err)
	require.Equal(t, map[string]Problem{"cold": isArchived}, found)
}
