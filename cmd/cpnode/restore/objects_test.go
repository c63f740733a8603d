package restore

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
)

func TestManyObjectsAreFoundByAListing(t *testing.T) {
	const count = maxStats + 100
	key := func(i int) string { return fmt.Sprintf("%05d", i) }
	files := func(fn func(store.File) bool) (store.Meta, error) {
		for i := 0; i < count && fn(store.File{ObjectKey: key(i), State: store.FileUploaded, Size: 1}); i++ {
		}
		return store.Meta{}, nil
	}
	memory := objectstore.NewMemory(nil)
	var requests atomic.Int64
	objects := objectstore.Intercept(memory, func(_ context.Context, _ objectstore.Request, do func() error) error {
		requests.Add(1)
		return do()
	})
	var found Objects
	require.NoError(t, found.lookUp(t.Context(), files, objects, true))
	require.EqualValues(t, count, found.Missing)
	require.EqualValues(t, 1+maxStats, requests.Swap(0))

	require.NoError(t, memory.Put(t.Context(), key(1), strings.NewReader("xx"), 2))
	for i := 2; i < count; i++ {
		require.NoError(t, memory.Put(t.Context(), key(i), strings.NewReader("x"), 1))
	}
	found = Objects{}
	require.NoError(t, found.lookUp(t.Context(), files, objects, true))
	require.Equal(t, []string{key(0), key(1)}, found.MissingKeys)
	require.EqualValues(t, 1+2, requests.Load())
}
