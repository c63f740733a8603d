package datadir

import (
	"errors"
	"time"

	"github.com/cpnode/cpnode/internal/kafka/leaderepoch"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// NextLeaderEpoch returns the leader epoch of a cluster that is restored at now. It follows the clock because a backup
// does not know the epochs that clusters used after it was taken, for example after an earlier restore of it.
func NextLeaderEpoch(used int32, now time.Time) int32 {
	return leaderepoch.Next(used, now)
}

// beginLineage prepares a restored or recovered state for its new cluster. It raises the state to a feature level that this release
// serves, records the lineage (the row that says where the state came from, and who owns the archive), fences the former brokers,
// begins a new Kafka leader epoch with an offset gap, fences transactions, and empties the consumer groups. It writes to the state
// directly, without log entries, because the other nodes join empty and receive this state.
//
// lineage is nil unless the caller has determined who owns the object store prefix. Otherwise the first leader
// determines that from origin. gaps is nil for a read-only restore, which assigns no offsets.
func beginLineage(
	s *store.Store, lineage *store.Lineage, origin store.RestoreOrigin, gaps *gapSizer,
) (raised ops.FeatureLevelRaised, err error) {
	err = s.Update(func(tx *store.WriteTx) (err error) {
		if raised, err = ops.RaiseRestoredState(tx); err != nil {
			return err
		}
		if err := setLineage(tx, lineage, origin); err != nil {
			return err
		}
		if gaps != nil {
			if err := gaps.known.addLaterHolds(tx, gaps.nowMs); err != nil {
				return err
			}
		}
		if err := tx.NarrowHolds(); err != nil {
			return err
		}
		return fenceNodeBrokers(tx)
	})
	if err != nil {
		return raised, err
	}
	if err := inSteps(s, func(tx *store.WriteTx, from store.LogKey) (*store.LogKey, error) {
		return tx.BeginLeaderEpoch(from, rowsPerStep)
	}); err != nil {
		return raised, err
	}
	var ends restoredEnds
	if gaps != nil {
		ends = gaps.restoredEnds
		if err := gaps.known.addLaterPartitions(s); err != nil {
			return raised, err
		}
		if err := inSteps(s, gaps.appendGaps); err != nil {
			return raised, err
		}
	}
	if err := inSteps(s, ends.moveGroups); err != nil {
		return raised, err
	}
	// This follows the new leader epoch and the gaps, because the transaction markers must not get the offsets of lost records.
	if err := inSteps(s, func(tx *store.WriteTx, from string) (*string, error) {
		return ops.FenceTransactions(tx, from, rowsPerStep)
	}); err != nil {
		return raised, err
	}
	return raised, inSteps(s, emptyGroups)
}

// rowsPerStep bounds the memory of a transaction.
const rowsPerStep = 10_000

// inSteps calls step in successive transactions, starting with the zero key, until it returns a nil next key or an
// error.
func inSteps[K any](s *store.Store, step func(tx *store.WriteTx, from K) (next *K, err error)) (err error) {
	for next := new(K); next != nil && err == nil; {
		from := *next
		err = s.Update(func(tx *store.WriteTx) (err error) {
			next, err = step(tx, from)
			return err
		})
	}
	return err
}

// setLineage stores lineage. If that is nil, it marks the state as restored from origin, with a new leader epoch.
func setLineage(tx *store.WriteTx, lineage *store.Lineage, origin store.RestoreOrigin) error {
	if lineage != nil {
		return tx.SetLineage(*lineage)
	}
	before, err := tx.Lineage()
	if err != nil {
		return err
	}
	switch {
	case origin.Backup:
	case before.Archive == store.ArchiveRestored: // a repeated recovery keeps its original origin
		origin = before.Origin()
	case before.Forked(): // the log may have grown past the archive, but is missing its entries as a backup would
		origin = store.RestoreOrigin{Backup: true}
	}
	now := time.Now()
	epoch := NextLeaderEpoch(before.LeaderEpoch, now)
	return tx.SetLineage(store.Lineage{
		LeaderEpoch: epoch, Archive: store.ArchiveRestored, ClaimedAt: now.UnixMilli(), Other: origin.String(),
	})
}

// fenceNodeBrokers fences the brokers that ran inside the former cluster's nodes. They may still be running, and clients
// would otherwise be sent to them until their sessions time out. They have no replicas, so no partition changes.
func fenceNodeBrokers(tx *store.WriteTx) error {
	var ids []int32
	var rows []store.Broker
	err := tx.Brokers(func(id int32, b *store.Broker) bool {
		if b.NodeID != "" && !b.Fenced {
			rows = append(rows, *b)
			ids = append(ids, id)
		}
		return true
	})
	for i := 0; i < len(ids) && err == nil; i++ {
		rows[i].Fenced = true
		err = tx.PutBroker(ids[i], rows[i])
	}
	if err != nil {
		return err
	}
	return tx.AmendLastEntry()
}

// emptyGroups removes the members of up to rowsPerStep consumer groups, starting at from, and returns the next group ID
// or nil. A member that continued would commit offsets from the lost part of the log, whereas one that rejoins starts at
// the restored offsets. The retention of those offsets counts from now, however old the state is.
func emptyGroups(tx *store.WriteTx, from string) (next *string, err error) {
	var ids []string
	var rows []store.Group
	err = tx.Groups(from, func(id string, g *store.Group) (bool, error) {
		if len(ids) == rowsPerStep {
			next = &id
			return false, nil
		}
		rows = append(rows, *g)
		ids = append(ids, id)
		return true, nil
	})
	now := max(time.Now().UnixMilli(), tx.Meta().LastClockMs)
	for i := 0; i < len(ids) && err == nil; i++ {
		if g := rows[i]; g.Members > 0 {
			g.Members = 0
			g.EmptySince = now
			err = errors.Join(dropClassicState(tx, &g), dropMembers(tx, g.ID), tx.PutGroup(ids[i], g))
		}
	}
	return next, err
}

// dropClassicState deletes the coordinator's state of a group, in which a classic group has its members. The state of a streams group has
// no members, and is kept: Kafka's tools find the group's input topics and internal topics in its topology.
func dropClassicState(tx *store.WriteTx, g *store.Group) error {
	if g.Streams {
		return nil
	}
	return tx.PutGroupState(g.ID, nil)
}

// dropMembers deletes all member rows of a group.
func dropMembers(tx *store.WriteTx, group uint64) error {
	var ids []string
	err := tx.GroupMembers(group, "", func(id string, _ []byte) bool {
		ids = append(ids, id)
		return true
	})
	for i := 0; i < len(ids) && err == nil; i++ {
		err = tx.PutGroupMember(group, ids[i], nil)
	}
	return err
}

// makeReadOnly marks a restored state as serving only consumers, from the prefix that the cluster owner owns.
func makeReadOnly(s *store.Store, owner string) error {
	return s.Update(func(tx *store.WriteTx) error {
		lineage, err := tx.Lineage()
		if err != nil {
			return err
		}
		lineage.Archive = store.ArchiveReadOnly
		lineage.Other = owner
		lineage.ClaimedAt = 0
		return tx.SetLineage(lineage)
	})
}
