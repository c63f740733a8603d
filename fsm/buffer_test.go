package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/store"
)

// raft drops its log up to a record's position, and a process that dies loses what is buffered.
func TestRecordsNameOnlyWhatTheFileHolds(t *testing.T) {
	entries, m := history(t, 2000), newMachine(t)
	require.NoError(t, m.store.Close())
	s, err := store.Open(m.store.Path(), store.Options{Sync: store.SyncInterval, Buffer: true, MaxBytes: 128 << 10})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	m.store = s
	m.FSM, err = New(s, m.owner())
	require.NoError(t, err)

	m.ApplyBatch(entries[:10])
	require.NoError(t, m.Sync())
	require.EqualValues(t, 10, recorded(t, m).Index)

	m.ApplyBatch(entries[10:]) // more than the file may hold
	require.EqualValues(t, len(entries), m.meta(t).AppliedIndex)
	require.NoError(t, m.Sync())
	require.EqualValues(t, 10, recorded(t, m).Index)
	_, err = m.Snapshot()
	require.True(t, store.NoSpace(err), err)
	require.NoError(t, m.Err())
}
