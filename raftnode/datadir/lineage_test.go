package datadir

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

var orders = store.TopicID{1}

// formerState has a node's broker, another program's, and as many partitions as groups, each of which has a member.
// The last entry registered the brokers, unless idle entries follow.
func formerState(t *testing.T, level uint64, rows int, idle uint64) *store.Store {
	s, err := store.Open(filepath.Join(t.TempDir(), StateFile), store.Options{Sync: store.SyncNever})
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, s.Close())
		report, err := store.Check(s.Path())
		require.NoError(t, errors.Join(err, report.Err()))
	})
	require.NoError(t, s.Update(func(tx *store.WriteTx) error {
		tx.SetFeatureLevel(level)
		node := store.Broker{Epoch: tx.NextBrokerEpoch(), IncarnationID: "i", NodeID: "a"}
		err := errors.Join(tx.PutBroker(1_000_001, node), tx.PutBroker(1, store.Broker{Epoch: tx.NextBrokerEpoch(), IncarnationID: "j"}),
			tx.PutTopic(orders, store.Topic{Name: "orders", Origin: store.OriginDiskless}))
		for i := range rows {
			epoch := tx.NextGroupEpoch()
			g := store.Group{
				ID: uint64(epoch), Epoch: epoch, BrokerID: 1_000_001, BrokerEpoch: node.Epoch, Members: 1, EmptySince: store.Absent,
			}
			err = errors.Join(err, tx.CreateLog(store.LogKey{Topic: orders, Partition: int32(i)}, store.NewLog(0, int64(i))),
				tx.PutGroup(fmt.Sprint(i), g), tx.PutGroupState(g.ID, []byte("members")), tx.PutGroupMember(g.ID, "m", []byte("epoch")))
		}
		return errors.Join(err, tx.SetApplied(5, 1), tx.SetApplied(5+idle, 1))
	}))
	return s
}

func mustBeginLineage(t *testing.T, s *store.Store, origin store.RestoreOrigin) {
	_, err := beginLineage(s, nil, origin, nil)
	require.NoError(t, err)
}

func TestRestoreRaisesAnOldStateToTheServedLevel(t *testing.T) {
	for level := uint64(1); level <= ops.FeatureLevel; level++ {
		s := formerState(t, level, 1, 0)
		raised, err := beginLineage(s, nil, store.RestoreOrigin{Backup: true}, nil)
		require.NoError(t, err)
		require.Equal(t, ops.FeatureLevelRaised{From: level, To: max(level, ops.PreviousFeatureLevel)}, raised)
		require.NoError(t, s.View(func(tx *store.ReadTx) error {
			require.Equal(t, raised.To, tx.Meta().FeatureLevel)
			l, _, err := tx.Log(store.LogKey{Topic: orders})
			require.NotEmpty(t, l.LeaderEpochs(), "consumers detect the truncation at level %d", level)
			return err
		}))
	}
}

func TestRestoreNarrowsTheHoldThatABackupContains(t *testing.T) {
	for level, nextFileID := range map[uint64]uint64{ops.PreviousFeatureLevel: 0, ops.FeatureLevel: 1} {
		s := formerState(t, level, 1, 0)
		require.NoError(t, s.Update(func(tx *store.WriteTx) error { return tx.SetHolds(store.Holds{{From: 1, Until: 2}}) }))
		mustBeginLineage(t, s, store.RestoreOrigin{Backup: true})
		require.NoError(t, s.View(func(tx *store.ReadTx) error {
			holds, err := tx.Holds()
			require.Equal(t, store.Holds{{From: 1, Until: 2, NextFileID: nextFileID}}, holds)
			return err
		}))
	}
}

func TestLineageReachesEveryPartitionAndGroup(t *testing.T) {
	const rows = rowsPerStep + 1
	s, began := formerState(t, ops.FeatureLevel, rows, 0), time.Now().UnixMilli()
	mustBeginLineage(t, s, store.RestoreOrigin{ClusterID: "former", Term: 2, Index: 9})
	mustBeginLineage(t, s, store.RestoreOrigin{ClusterID: "killed", Term: 2, Index: 10})
	logs, groups := 0, 0
	require.NoError(t, s.View(func(tx *store.ReadTx) error {
		lineage, err := tx.Lineage()
		require.Equal(t, store.RestoreOrigin{ClusterID: "former", Term: 2, Index: 9}, lineage.Origin())
		return errors.Join(err, tx.LogsOfTopic(orders, -1, func(_ store.LogKey, l *store.Log) (bool, error) {
			require.Equal(t, store.LeaderEpochs{{Epoch: lineage.LeaderEpoch, StartOffset: l.HighWatermark}}, l.LeaderEpochs())
			logs++
			return true, nil
		}), tx.Groups("", func(_ string, g *store.Group) (bool, error) {
			state, err := tx.GroupState(g.ID)
			require.Empty(t, state)
			require.Zero(t, g.Members)
			require.GreaterOrEqual(t, g.EmptySince, began)
			groups++
			return true, errors.Join(err, tx.GroupMembers(g.ID, "", func(string, []byte) bool { groups = -1; return false }))
		}))
	}))
	require.Equal(t, []int{rows, rows}, []int{logs, groups})
}

func TestRestoreEndsShareMembershipsAndKeepsTheirRows(t *testing.T) {
	s, row := formerState(t, ops.FeatureLevel, 1, 0), store.SharePartition{StartOffset: 4}
	var g store.Group
	require.NoError(t, s.Update(func(tx *store.WriteTx) (err error) {
		g, _, err = tx.Group("0")
		g.Sequence, g.Share, row.HolderEpoch = 1, true, tx.NextGroupEpoch()
		return errors.Join(err, tx.PutGroup("0", g), tx.PutShareMember(g.ID, "m", "worker"),
			tx.PutSharePartition(g.ID, store.LogKey{Topic: orders}, row))
	}))
	mustBeginLineage(t, s, store.RestoreOrigin{ClusterID: "former", Term: 2, Index: 9})
	require.NoError(t, s.View(func(tx *store.ReadTx) error {
		kept, _, err := tx.SharePartition(g.ID, store.LogKey{Topic: orders})
		require.Equal(t, row.StartOffset, kept.StartOffset)
		return errors.Join(err, tx.ShareClients("", func(id string) bool { t.Errorf("client %s is left", id); return false }))
	}))
}

func TestRestoreEndsStreamsMembershipsAndKeepsTheTopology(t *testing.T) {
	s := formerState(t, ops.FeatureLevel, 1, 0)
	require.NoError(t, s.Update(func(tx *store.WriteTx) error {
		g, _, err := tx.Group("0")
		g.Sequence = 1
		g.Streams = true
		return errors.Join(err, tx.PutGroup("0", g), tx.PutGroupState(g.ID, []byte("topology")))
	}))
	mustBeginLineage(t, s, store.RestoreOrigin{Backup: true})
	require.NoError(t, s.View(func(tx *store.ReadTx) error {
		g, _, err := tx.Group("0")
		require.NoError(t, err)
		require.Zero(t, g.Members)
		state, err := tx.GroupState(g.ID)
		require.Equal(t, "topology", string(state))
		return errors.Join(err, tx.GroupMembers(g.ID, "", func(id string, _ []byte) bool {
			t.Errorf("member %s is left", id)
			return false
		}))
	}))
}

// With the origin of a recovery, the cluster would take over once its log has grown past the archive.
func TestAForkedClusterIsRecoveredLikeABackup(t *testing.T) {
	s := formerState(t, ops.FeatureLevel, 1, 0)
	forked := store.Lineage{LeaderEpoch: 1, Archive: store.ArchiveReadOnly, Other: store.ForkedOwner}
	require.NoError(t, s.Update(func(tx *store.WriteTx) error { return tx.SetLineage(forked) }))
	mustBeginLineage(t, s, store.RestoreOrigin{ClusterID: "forked", Term: 2, Index: 9})
	require.NoError(t, s.View(func(tx *store.ReadTx) error {
		lineage, err := tx.Lineage()
		require.Equal(t, store.RestoreOrigin{Backup: true}, lineage.Origin())
		return err
	}))
}

// Brokers learn of each other by replaying the events, so these must have it too.
func TestFormerBrokersAreFencedAtEveryLevel(t *testing.T) {
	const firstLevelWithBrokers = 4
	for level := uint64(firstLevelWithBrokers); level <= ops.FeatureLevel; level++ {
		s := formerState(t, level, 1, level%2)
		mustBeginLineage(t, s, store.RestoreOrigin{Backup: true})
		fenced, topics := map[int32]bool{}, 0
		require.NoError(t, s.View(func(tx *store.ReadTx) error {
			events, _, err := ops.WatchFrom(0).Read(tx)
			for _, e := range events {
				topics += len(e.Topics)
				for _, b := range e.Brokers {
					fenced[b.BrokerID] = b.Fenced
				}
			}
			return err
		}))
		require.Equal(t, map[int32]bool{1: false, 1_000_001: true}, fenced, "level %d", level)
		require.Equal(t, 1, topics)
	}
}
