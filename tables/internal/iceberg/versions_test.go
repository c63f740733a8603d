package iceberg

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/tables/internal/columns"
)

func TestVersionsLeaveOutWhatARestoreHasUndone(t *testing.T) {
	// The first restore is from below feature level 13 if its version is less than portableFrom.
	for _, portableFrom := range []int64{1, 4, 100} {
		folder := NewFolder(objectstore.NewMemory(time.Now), "s3://lake", "orders")
		commit := func(base *Table, version int64, cluster string) *Table {
			origin := NewOrigin(version, time.Now(), strings.Repeat(cluster, 32))
			isPortable := version >= portableFrom
			if !isPortable {
				origin.nonce = "xyz" + origin.nonce[3:] // as release 0.8.0 wrote it
			}
			change := &Change{Origin: origin, Operation: Append, Schema: columns.New(), NeedsPortablePath: isPortable}
			next, err := folder.Prepare(t.Context(), base, change)
			require.NoError(t, err)
			require.Equal(t, isPortable, next.HasPortablePath(), next.Path)
			require.LessOrEqual(t, len(next.Path), 256)
			return next
		}
		first := commit(NewTable("id", V2, columns.New()), 1, "a")
		restored := commit(first, 2, "a")
		commit(restored, 3, "a")
		third := commit(restored, 3, "b")
		commit(third, 4, "b")
		current := commit(third, 4, "c")

		versions, err := folder.VersionsUpTo(t.Context(), current.Path)
		require.NoError(t, err)
		require.Equal(t, Versions{current.Path, third.Path, restored.Path, first.Path}, versions)
		require.Equal(t, Versions{restored.Path, first.Path}, versions.Before(third.Path))

		for n := range int64(10) {
			current = commit(current, 99_999_000+n, fmt.Sprint(n))
		}
	}
}
