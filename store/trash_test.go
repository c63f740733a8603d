package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// sampleTrash writes a topic that can be brought back.
func sampleTrash(t testing.TB, tx *WriteTx) {
	id := TopicID{0xdd, 15: 4}
	require.NoError(t, tx.PutTopic(id, Topic{Name: "mistake", Origin: OriginDiskless, CreatedAt: 1_700_000_000_003}))
	require.NoError(t, tx.CreateLog(LogKey{id, 0}, NewLog(0, 0)))
	topic, _, err := tx.Topic(id)
	require.NoError(t, err)
	require.NoError(t, tx.TrashTopic(id, topic, 1_700_000_000_004, 1_700_086_400_004))
}

func TestPurgeDoesNotFindTheTrash(t *testing.T) {
	s := openTest(t)
	update(t, s, func(tx *WriteTx) { sampleTrash(t, tx) })
	view(t, s, func(tx *ReadTx) {
		logs, err := tx.LogsInTrash()
		require.NoError(t, err)
		require.EqualValues(t, 1, logs)
		require.NoError(t, tx.DeletedLogs(nil, func(DeletedLog) bool { t.Fatal("found"); return false }))
	})
}
