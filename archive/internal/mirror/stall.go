package mirror

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// If the source's archive has stalled, a mirror that has copied the whole archive is still not up to date. The mirror detects a stall when
// brokers continue to write data objects. The mirror cannot detect a stall in a cluster whose records all go through the Raft log.

const (
	// The archive counts as stalled if a data object is more than maxArchiveDelay newer than the archive's last upload. The limit is twelve
	// times the default archive interval.
	maxArchiveDelay = time.Minute
	// stallKeys limits the listing to one page, which covers a few minutes of a busy broker's objects.
	stallKeys = 1000
	// recentFiles is how many of the newest files are searched for an object written by a broker.
	recentFiles = 100
)

// checkForStall sets upstream.hasStalled if the cluster still writes data objects, but has stopped uploading the archive. The check lists
// the data objects whose keys follow the newest produced object in the scratch state, and compares their upload times with the archive's
// last upload. No request is made while new segments keep arriving.
func (m *mirror) checkForStall(ctx context.Context) error {
	u := &m.upstream
	archivedAt := u.newestBase().PutAt
	for _, s := range u.listed.Segments {
		if s.PutAt.After(archivedAt) {
			archivedAt = s.PutAt
		}
	}
	hadStalled := u.hasStalled
	u.hasStalled = false
	if time.Since(archivedAt) < maxArchiveDelay {
		return nil
	}
	after, err := m.newestProducedKey()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, layout.ListTimeout)
	defer cancel()
	listed := 0
	err = m.Source.List(ctx, u.owner.ClusterID+"/", after, func(o objectstore.Object) bool {
		u.hasStalled = o.ModifiedAt.Sub(archivedAt) > maxArchiveDelay
		listed++
		return !u.hasStalled && listed < stallKeys
	})
	if u.hasStalled && !hadStalled {
		m.Logger.Warn("the cluster writes objects, but its archive has stalled, so the copy falls behind: check cpnode cluster status",
			"archived_at", archivedAt)
	}
	return err
}

// newestProducedKey returns the key of the newest object from a broker's write path, or "" if there is none among the recent files. A
// broker process's keys ascend, so checkForStall lists from this key on to find objects that were uploaded later.
func (m *mirror) newestProducedKey() (key string, _ error) {
	err := m.scratch.State.View(func(tx *store.ReadTx) error {
		last := tx.Meta().LastFileID
		return tx.Files(last-min(last, recentFiles), func(f *store.File) bool {
			if f.Reason == store.FileReasonProduce && ops.IsBrokerKey(f.ObjectKey) {
				key = f.ObjectKey
			}
			return true
		})
	})
	return key, err
}
