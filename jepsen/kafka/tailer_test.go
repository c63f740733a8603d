package kafka

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/brokertest"
	"github.com/cpnode/cpnode/jepsen/history"
)

// A tailer that began new sessions all the time would notice no partition that one of them drops.
func TestTailerKeepsItsSession(t *testing.T) {
	broker := Broker{Node: "a", Addr: brokertest.StartCluster(t, 1).Bootstrap()}
	recorder, err := history.Create(filepath.Join(t.TempDir(), "history"))
	require.NoError(t, err)
	defer recorder.Close()
	l := &Load{clients: New(recorder, []string{broker.Addr})}
	admin, err := l.clients.Admin()
	require.NoError(t, err)
	defer admin.Close()
	topic, err := admin.ensureRef(t.Context(), history.Topic{Name: bulk, Partitions: bulkPartitions})
	require.NoError(t, err)
	tail, err := l.clients.tail(t.Context(), broker, topic)
	require.NoError(t, err)
	l.tailers = append(l.tailers, tail)

	err = l.probeSessions(t.Context())
	tail.stop()
	require.NoError(t, err)
	require.False(t, tail.stalled)
	require.Equal(t, map[int32]int64{0: 2, 1: 2, 2: 2, 3: 2, 4: 2, 5: 2}, tail.next)
	require.Equal(t, 1, tail.sessions)
}
