package ops

import "github.com/cpnode/cpnode/store"

// groupAt returns the row of a group. The code is NOT_COORDINATOR unless the group exists and has the given group epoch. Every
// write of a coordinator makes this check, which fences a coordinator that has been replaced.
func groupAt(tx *store.ReadTx, id string, epoch int64) (store.Group, Code, error) {
	g, ok, err := tx.Group(id)
	if err != nil || !ok || g.Epoch != epoch {
		return g, NotCoordinator, err
	}
	return g, None, nil
}

// checkLiveBroker returns None if the broker is registered with the given epoch and is not fenced, and otherwise the error code.
func checkLiveBroker(tx *store.ReadTx, id int32, epoch int64) (Code, error) {
	// A negative epoch must not be taken for anyEpoch. No broker has the epoch 0.
	b, code, err := brokerAt(tx, id, max(0, epoch))
	if err == nil && code == None && b.Fenced {
		return BrokerNotAvailable, nil
	}
	return code, err
}

// groupExpired reports whether a group has had no members since before emptyBefore.
func groupExpired(g *store.Group, emptyBefore int64) bool {
	return g.Members == 0 && g.EmptySince < emptyBefore
}

// committedPartitions returns up to limit partitions for which the group has a committed offset. limit must be at least 1.
func committedPartitions(tx *store.ReadTx, group uint64, limit int64) (keys []store.LogKey, err error) {
	err = tx.GroupOffsets(group, store.LogKey{}, func(k store.LogKey, _ *store.GroupOffset) (bool, error) {
		keys = append(keys, k)
		return int64(len(keys)) < limit, nil
	})
	return keys, err
}

// hasOffsets reports whether a group has any committed or pending offset.
func hasOffsets(tx *store.ReadTx, group uint64) (bool, error) {
	if left, err := committedPartitions(tx, group, 1); err != nil || len(left) > 0 {
		return true, err
	}
	return hasPending(tx, group)
}

// dropIfEmpty removes a group that has neither offsets nor share partitions, and reports whether it did. A group with more member
// rows than one call removes also stays, until a later call.
func dropIfEmpty(tx *store.WriteTx, id string, g store.Group) (bool, error) {
	if some, err := hasOffsets(&tx.ReadTx, g.ID); err != nil || some {
		return false, err
	}
	if left, err := sharePartitionsIn(&tx.ReadTx, g.ID, 1); err != nil || len(left) > 0 {
		return false, err
	}
	if more, err := dropMembers(tx, g.ID); err != nil || more {
		return false, err
	}
	return true, tx.DropGroup(id, g)
}

// dropMembers removes at most MaxMemberStates member rows of a group, and reports whether more are left. An empty group has such
// rows only if its coordinator stopped while it was changing the group's type.
func dropMembers(tx *store.WriteTx, group uint64) (more bool, err error) {
	members := rowCollector[string]{limit: MaxMemberStates}
	if err := tx.GroupMembers(group, "", func(id string, _ []byte) bool { return members.add(id) }); err != nil {
		return false, err
	}
	return members.more, each(members.rows, func(id string) error { return tx.PutGroupMember(group, id, nil) })
}

// topicCache remembers the topic that was looked up last. Offsets are ordered by topic, so a scan reads each topic's row once.
type topicCache struct {
	latest      store.TopicID
	known, live bool      // it has a row; it is not deleted
	migration   Migration // zero unless it is being migrated
}

// lookup reports whether a topic has a row, and whether it is live. A soft-deleted topic is known but not live.
func (l *topicCache) lookup(tx *store.ReadTx, id store.TopicID) (known, live bool, err error) {
	if id != l.latest || id.IsZero() {
		t, ok, err := tx.Topic(id)
		if err != nil {
			return false, false, err
		}
		l.latest = id
		l.known = ok
		l.live = ok && !t.Deleted
		l.migration = migrationOf(&t)
	}
	return l.known, l.live, nil
}
