package ops

import "github.com/cpnode/cpnode/store"

// groupAt is the row of a group, or why it is not the one with that epoch.
func groupAt(tx *store.ReadTx, id string, epoch int64) (store.Group, Code, error) {
	g, ok, err := tx.Group(id)
	if err != nil || !ok || g.Epoch != epoch {
		return g, NotCoordinator, err
	}
	return g, None, nil
}

// mayCoordinate says whether a broker lives under an epoch, or why not.
func mayCoordinate(tx *store.ReadTx, id int32, epoch int64) (Code, error) {
	b, code, err := brokerAt(tx, id, max(0, epoch)) // which no broker has, where anyEpoch is each
	if err == nil && code == None && b.Fenced {
		return BrokerNotAvailable, nil
	}
	return code, err
}

// groupExpired says whether a group has had no members since a time.
func groupExpired(g *store.Group, emptyBefore int64) bool {
	return g.Members == 0 && g.EmptySince < emptyBefore
}

// offsetsIn is the partitions that a group has committed, at most limit of them, which is 1 or more.
func offsetsIn(tx *store.ReadTx, group uint64, limit int64) (keys []store.LogKey, err error) {
	err = tx.GroupOffsets(group, store.LogKey{}, func(k store.LogKey, _ *store.GroupOffset) (bool, error) {
		keys = append(keys, k)
		return int64(len(keys)) < limit, nil
	})
	return keys, err
}

// hasOffsets says whether a group has an offset, pending or committed.
func hasOffsets(tx *store.ReadTx, group uint64) (bool, error) {
	if left, err := offsetsIn(tx, group, 1); err != nil || len(left) > 0 {
		return true, err
	}
	return hasPending(tx, group)
}

// dropIfEmpty removes a group that has neither offsets nor share partitions, and says whether it did.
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

// dropMembers removes MaxMemberStates rows of members at most. An empty group has some only if its coordinator
// stopped while it changed the group's type.
func dropMembers(tx *store.WriteTx, group uint64) (more bool, err error) {
	members := firstRows[string]{limit: MaxMemberStates}
	if err := tx.GroupMembers(group, "", func(id string, _ []byte) bool { return members.add(id) }); err != nil {
		return false, err
	}
	return members.more, each(members.rows, func(id string) error { return tx.PutGroupMember(group, id, nil) })
}

// liveTopics says which topics live, and reads the row of one once while it is asked for the
// same again.
type liveTopics struct {
	latest       store.TopicID
	known, lives bool
	migration    Migration // of the latest
}

func (l *liveTopics) read(tx *store.ReadTx, id store.TopicID) (known, lives bool, err error) {
	if id != l.latest || id.IsZero() {
		t, ok, err := tx.Topic(id)
		if err != nil {
			return false, false, err
		}
		l.latest = id
		l.known = ok
		l.lives = ok && !t.Deleted
		l.migration = migrationOf(&t)
	}
	return l.known, l.lives, nil
}
