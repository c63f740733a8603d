package store

import (
	"bytes"
	"slices"
)

// Group is the row of a consumer group.
func (tx *ReadTx) Group(id string) (Group, bool, error) { return tx.groups.read(tx, id) }

// Groups calls fn for each group from an id on, by id, until it returns false. fn must not
// write groups.
func (tx *ReadTx) Groups(from string, fn func(id string, g *Group) (bool, error)) error {
	return tx.groups.scan(tx, appendGroupKey(nil, from), 0, func(key []byte, g *Group) (bool, error) {
		return fn(decodeGroupKey(key), g)
	})
}

// PutGroup writes the row of a group.
func (tx *WriteTx) PutGroup(id string, g Group) error {
	return tx.groups.write(tx, id, g)
}

// DropGroup removes a group, whose offsets and members must be gone, with its state.
func (tx *WriteTx) DropGroup(id string, g Group) error {
	if err := tx.PutGroupState(g.ID, nil); err != nil {
		return err
	}
	return tx.groups.remove(tx, id)
}

// NextGroupEpoch is an epoch that no group and no broker has had.
func (tx *WriteTx) NextGroupEpoch() int64 { return tx.NextBrokerEpoch() }

// GroupState is what the coordinator of a group keeps; empty without.
func (tx *ReadTx) GroupState(group uint64) ([]byte, error) {
	payload, _, err := tx.get(bucketGroupStates, appendID(nil, group))
	return slices.Clone(payload), err
}

// PutGroupState writes it; an empty one removes the row.
func (tx *WriteTx) PutGroupState(group uint64, state []byte) error {
	return tx.putOrDelete(bucketGroupStates, appendID(nil, group), state)
}

// putOrDelete writes a row unless it is unchanged; an empty payload removes it.
func (tx *WriteTx) putOrDelete(b bucket, key, payload []byte) error {
	old, ok, err := tx.get(b, key)
	switch {
	case err != nil || (ok == (len(payload) > 0) && bytes.Equal(old, payload)):
		return err
	case len(payload) == 0:
		tx.changes++
		return tx.delete(b, key)
	}
	tx.changes++
	return tx.put(b, key, payload)
}

// GroupOffset is how far a group has read a partition.
func (tx *ReadTx) GroupOffset(group uint64, k LogKey) (GroupOffset, bool, error) {
	return tx.groupOffsets.read(tx, groupOffsetKey{group, k})
}

// GroupOffsets calls fn for each partition that a group has committed, from a key on, in
// order of topic id and partition, until it returns false. fn must not write offsets.
func (tx *ReadTx) GroupOffsets(group uint64, from LogKey, fn func(LogKey, *GroupOffset) (bool, error)) error {
	start := appendGroupOffsetKey(nil, groupOffsetKey{group, from})
	return tx.groupOffsets.scan(tx, start, groupStateKeySize, func(key []byte, o *GroupOffset) (bool, error) {
		return fn(decodeGroupOffsetKey(key).log, o)
	})
}

// PutGroupOffset writes how far a group has read a partition.
func (tx *WriteTx) PutGroupOffset(group uint64, k LogKey, o GroupOffset) error {
	return tx.groupOffsets.write(tx, groupOffsetKey{group, k}, o)
}

// DropGroupOffset forgets it.
func (tx *WriteTx) DropGroupOffset(group uint64, k LogKey) error {
	return tx.groupOffsets.remove(tx, groupOffsetKey{group, k})
}
