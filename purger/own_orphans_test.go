package purger

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/storeio/scratchkey"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/worker"
)

func brokerKey(clusterID string, number int) string {
	return fmt.Sprintf("%s/1700000000000-0123456789abcdef/%010d", clusterID, number)
}

func (w *world) clusterID() string { return w.node.Status().ClusterID }

// deleter deletes own orphans after an hour.
func (w *world) deleter(objects objectstore.Store, mayDelete func(context.Context) error) *OrphanScanner {
	s := NewOrphanScanner(OrphanScannerConfig{}, w, objects, worker.Deps{Clock: w.clock})
	s.DeleteOwn(OwnOrphans{Age: time.Hour, ClusterID: w.clusterID,
		MayDelete: func(ctx context.Context) (int64, error) { return 0, mayDelete(ctx) }})
	return s
}

func TestOnlyOwnOrphansAreDeleted(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	objects, id := objectstore.NewMemory(w.clock.Now), w.clusterID()
	w.create(1)
	orphan, committed, young, scratch := brokerKey(id, 1), brokerKey(id, 2), brokerKey(id, 3), brokerKey(id, 4)+scratchkey.Suffix
	foreign := []string{"of-another-program", id + "/notes", "copy/" + orphan, brokerKey(strings.Repeat("a", 32), 1)}
	for _, key := range append([]string{orphan, scratch}, foreign...) {
		putObject(t, objects, key, "12")
	}
	w.commit(objects, committed, 1)
	w.clock.Advance(time.Hour + time.Second)
	putObject(t, objects, young, "under way")
	refusal := errors.New("not the owner")
	s := w.deleter(objects, func(context.Context) error { return refusal })
	scan := func(orphans int64, left ...string) {
		t.Helper()
		totals, err := s.RunOnce(t.Context())
		require.NoError(t, err)
		require.Equal(t, orphans, totals.Orphans)
		require.ElementsMatch(t, append(left, foreign...), keysOf(t, objects))
	}

	scan(1, orphan, committed, young, scratch)
	refusal = nil
	scan(0, committed, young, scratch)
	_, err := w.CommitFile(t.Context(), &ops.CommitFileRequest{
		ObjectKey: orphan, Format: 1, FileSize: 2, Batches: []ops.CommitBatch{ops.PlainBatch(topicID(1), 0, 1).At(0, 1)},
	})
	require.ErrorIs(t, err, &ops.Error{Code: ops.ObjectKeyFenced})
	w.clock.Advance(OrphanAge + time.Second)
	scan(2, committed)
	require.EqualValues(t, 3, testutil.ToFloat64(s.deleted))
}

func TestOrphanThatIsCommittedBeforeItsFenceStays(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	objects, key := objectstore.NewMemory(w.clock.Now), brokerKey(w.clusterID(), 1)
	w.create(1)
	putObject(t, objects, key, key)
	w.clock.Advance(2 * time.Hour)
	totals, err := w.deleter(objects, func(context.Context) error {
		w.commit(nil, key, 1)
		return nil
	}).RunOnce(t.Context())
	require.NoError(t, err)
	require.Equal(t, ScanTotals{Objects: 1}, totals)
	require.Len(t, w.files(), 1)
	require.Equal(t, []string{key}, keysOf(t, objects))
}
