package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A state with brokers and without groups has no byte that releases before groups did not
// write, also after the last group has gone.
func TestStateWithoutGroupsIsAsBefore(t *testing.T) {
	s := openTest(t)
	update(t, s, func(tx *WriteTx) { sampleSwitch(t, tx) })
	var before, after Meta
	view(t, s, func(tx *ReadTx) {
		before = tx.Meta()
		for _, b := range []bucket{bucketGroups, bucketGroupStates, bucketGroupOffsets} {
			require.Nil(t, tx.bucket(b), b)
		}
		_, ok, err := tx.Group("g")
		require.NoError(t, err)
		require.False(t, ok)
	})
	update(t, s, func(tx *WriteTx) {
		require.NoError(t, tx.PutGroup("g", Group{ID: 1, Epoch: 1}))
		require.NoError(t, tx.PutGroupState(1, []byte("s")))
		require.NotEqual(t, appendMeta(nil, &before), appendMeta(nil, &tx.meta))
	})
	update(t, s, func(tx *WriteTx) { require.NoError(t, tx.DropGroup("g", Group{ID: 1, Epoch: 1})) })
	view(t, s, func(tx *ReadTx) { after = tx.Meta() })
	require.Equal(t, appendMeta(nil, &before), appendMeta(nil, &after))
	broker := Broker{Epoch: 1, Fenced: true}
	require.Equal(t, byte(WalkNone), appendBroker(nil, &broker)[len(appendBroker(nil, &broker))-1], "ends in the kind of its walk")
}

// Offsets lie by group, topic and partition, and each group has its own.
func TestGroupOffsetsAreByGroup(t *testing.T) {
	s := openTest(t)
	a, b := LogKey{TopicID{1}, 3}, LogKey{TopicID{2}, 0}
	update(t, s, func(tx *WriteTx) {
		for i, id := range []string{"", "a", "a\x00", "b"} {
			epoch := tx.NextGroupEpoch()
			require.NoError(t, tx.PutGroup(id, Group{ID: uint64(epoch), Epoch: epoch}))
			require.NoError(t, tx.PutGroupOffset(uint64(epoch), b, GroupOffset{Offset: int64(i), GroupEpoch: epoch}))
			require.NoError(t, tx.PutGroupOffset(uint64(epoch), a, GroupOffset{Offset: int64(10 + i), GroupEpoch: epoch}))
		}
		require.NoError(t, tx.DropGroupOffset(2, b))
		require.NoError(t, tx.DropGroupOffset(2, b))
	})
	read := func(group uint64, from LogKey) (found []int64) {
		view(t, s, func(tx *ReadTx) {
			require.NoError(t, tx.GroupOffsets(group, from, func(_ LogKey, o *GroupOffset) (bool, error) {
				found = append(found, o.Offset)
				return true, nil
			}))
		})
		return found
	}
	require.Equal(t, []int64{10, 0}, read(1, LogKey{}))
	require.Equal(t, []int64{0}, read(1, LogKey{TopicID{1}, 4}))
	require.Equal(t, []int64{11}, read(2, LogKey{}))
	require.Empty(t, read(9, LogKey{}))
	view(t, s, func(tx *ReadTx) {
		var ids []string
		require.NoError(t, tx.Groups("a", func(id string, _ *Group) (bool, error) {
			ids = append(ids, id)
			return len(ids) < 2, nil
		}))
		require.Equal(t, []string{"a", "a\x00"}, ids)
		require.Equal(t, Totals{Groups: 4, GroupOffsets: 7}, tx.Meta().Totals)
	})
}

// What the rules never make is a problem that Check names.
func TestCheckOfGroups(t *testing.T) {
	for name, c := range map[string]struct {
		damage func(tx *WriteTx) error
		want   string
	}{
		"epoch given twice":    {func(tx *WriteTx) error { return tx.PutGroup("other", Group{ID: 4, Epoch: 5}) }, "used twice"},
		"epoch never assigned": {func(tx *WriteTx) error { return tx.PutGroup("other", Group{ID: 7, Epoch: 99}) }, "never assigned"},
		"empty with members":   {func(tx *WriteTx) error { return tx.PutGroup("", Group{ID: 6, Epoch: 6, Members: 1}) }, "1 members, and empty since 0"},
		"state of no group":    {func(tx *WriteTx) error { return tx.PutGroupState(99, []byte("s")) }, "state of group 99"},
		"offset of no group":   {func(tx *WriteTx) error { return tx.PutGroupOffset(99, LogKey{}, GroupOffset{GroupEpoch: 99}) }, "offset of group 99"},
		"two brokers of a node": {func(tx *WriteTx) error {
			return tx.PutBroker(1_000_002, Broker{Epoch: tx.NextBrokerEpoch(), NodeID: "a"})
		}, "the node is broker 1000001 too"},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := Open(t.TempDir()+"/state.db", Options{Sync: SyncNever})
			require.NoError(t, err)
			update(t, s, func(tx *WriteTx) {
				sampleSwitch(t, tx)
				sampleGroups(t, tx)
			})
			require.NoError(t, s.Update(c.damage))
			require.NoError(t, s.Close())
			report, err := Check(s.Path())
			require.NoError(t, err)
			require.ErrorContains(t, report.Err(), c.want)
		})
	}
}
