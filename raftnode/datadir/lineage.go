package datadir

import (
	"math"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// epochZero is the time from which leader epochs count seconds. They last until 2094.
var epochZero = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

// NextLeaderEpoch returns the leader epoch of a cluster that is restored at now. It follows the clock because a backup
// does not know the epochs that clusters used after it was taken, for example after an earlier restore of it.
func NextLeaderEpoch(used int32, now time.Time) int32 {
	return int32(min(max(int64(used)+1, int64(now.Sub(epochZero)/time.Second)), math.MaxInt32))
}

// beginLineage makes a restored or recovered state that of a new cluster. It needs no log entry: the other nodes join
// empty and receive this state. lineage is nil unless the caller has settled who owns the object store prefix;
// recovered is the id of the cluster that is being recovered, if any.
func beginLineage(s *store.Store, lineage *store.Lineage, recovered string) error {
	return s.Update(func(tx *store.WriteTx) error {
		if tx.Meta().FeatureLevel < ops.ArchiveLevel {
			return nil
		}
		if lineage != nil {
			return tx.SetLineage(*lineage)
		}
		before, err := tx.Lineage()
		if err != nil {
			return err
		}
		if recovered != "" && before.Archive == store.ArchiveRestored { // a recovery that is repeated
			recovered = before.Other
		}
		return tx.SetLineage(store.Lineage{LeaderEpoch: NextLeaderEpoch(before.LeaderEpoch, time.Now()), Archive: store.ArchiveRestored, Other: recovered})
	})
}
