package rest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/registry/internal/index"
	"github.com/cpnode/cpnode/registry/internal/journal"
	"github.com/cpnode/cpnode/registry/internal/records"
)

// largeVersion counts as 1 MiB.
func largeVersion(n int) records.Record {
	r := records.OfSchema(&records.Schema{Subject: fmt.Sprintf("s%04d", n), Version: 1, ID: 1})
	r.Schema.Text = largeText[r.Size():]
	return r
}

var largeText = strings.Repeat(" ", 1<<20)

func tombstone(n int) records.Record {
	return records.Record{Kind: records.KindSchema, Subject: largeVersion(n).Subject, Version: 1}
}

// write applies a record unless it exceeds a limit.
func write(view *journal.View, caller string, r records.Record) error {
	planned := []records.Record{r}
	err := charge(view, caller, planned)
	if err == nil {
		view.Apply([]index.Entry{index.Prepare(planned[0])})
	}
	return err
}

func TestAUsersSchemasAreBounded(t *testing.T) {
	const shop, fitting = "User:shop", maxBytesOfUser >> 20
	view := &journal.View{Index: index.New()}
	for n := range fitting {
		require.NoError(t, write(view, shop, largeVersion(n)))
	}
	more := largeVersion(fitting)
	require.ErrorContains(t, write(view, shop, more), "the limit of a user is 64 MiB")
	require.Error(t, write(view, shop, records.Record{Kind: records.KindMode, Subject: "s", Mode: records.Import}))
	require.NoError(t, write(view, "User:other", largeVersion(100)))
	require.NoError(t, write(view, "", largeVersion(101)))

	deleted := largeVersion(0)
	deleted.Schema.Deleted = true
	require.NoError(t, write(view, "", deleted))
	require.Error(t, write(view, shop, more), "a soft-deleted version is still in memory")
	require.NoError(t, write(view, shop, tombstone(0)))
	require.NoError(t, write(view, shop, more))
}

func TestTheRegistryIsBoundedButLoadsAndShrinks(t *testing.T) {
	const stored = maxBytesOfCluster>>20 + 1
	view := &journal.View{Index: index.New()}
	for n := range stored {
		view.Apply([]index.Entry{index.Prepare(largeVersion(n))})
	}
	require.Equal(t, stored, view.Len())
	require.ErrorContains(t, write(view, "", largeVersion(stored)), "its limit is 512 MiB")
	require.NoError(t, write(view, "", tombstone(0)))
	require.NoError(t, write(view, "", tombstone(1)))
	require.NoError(t, write(view, "", largeVersion(stored)))
}

// largestWrite counts what it is given.
type largestWrite struct{ largest, total int }

func (w *largestWrite) Write(p []byte) (int, error) {
	w.largest = max(w.largest, len(p))
	w.total += len(p)
	return len(p), nil
}

func TestAListIsWrittenVersionByVersion(t *testing.T) {
	v := &index.Version{Text: strings.Repeat("x", 1000)}
	var w largestWrite
	require.NoError(t, versionList{v, v, v}.writeTo(&w))
	require.Greater(t, w.total, 3000)
	require.Less(t, w.largest, 2000)
}
