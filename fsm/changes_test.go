package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/store"
)

func TestReaderOfChangesIsToldWhenItMissedSome(t *testing.T) {
	m := newMachine(t)
	first := m.LogChanges(0, nil)
	require.True(t, first.Reset)

	logs := []store.LogKey{{Partition: 1}, {Partition: 2}}
	m.changes.add(7, logs)
	<-first.More
	second := m.LogChanges(first.Position, nil)
	require.Equal(t, Changes{Logs: logs, Index: 7, Position: second.Position, More: second.More}, second)

	m.changes.add(8, make([]store.LogKey, changeRingSize))
	require.Len(t, m.LogChanges(second.Position, nil).Logs, changeRingSize)
	require.True(t, m.LogChanges(first.Position, nil).Reset, "the ring has gone round")

	last := m.LogChanges(0, nil)
	require.NoError(t, m.load())
	<-last.More
	require.True(t, m.LogChanges(last.Position, nil).Reset, "the state was replaced")
}
