package server_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestAnAutomaticRestoreLeavesAChoiceToTheOperator(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.StoreProbeInterval = 20 * time.Millisecond
		old := t.StartReadyNode(c)
		_, err := runWorker(t, old, "archiver")
		require.NoError(t, err)
		topic := store.TopicID{7}
		_, err = old.Plane().CreateTopics(t.Context(),
			&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: topic, TopicName: "late", NumPartitions: 1}}})
		require.NoError(t, err)
		batches := []ops.CommitBatch{ops.PlainBatch(topic, 0, 1).At(0, 6)}
		_, err = old.Plane().CommitFile(t.Context(), &ops.CommitFileRequest{ObjectKey: "late", Format: 1, FileSize: 6, Batches: batches})
		require.NoError(t, err)
		standby := standbyOf(t, old, c)
		require.Empty(t, clusterAfterStart(t, standby), "a running cluster disarms the key, also while an object is missing")
		require.NoError(t, old.Close())

		standby.Node.DataDir = t.TempDir()
		_, err = server.Start(t.Context(), standby)
		require.Error(t, err)
		require.Regexp(t, `is missing 1 object, .* --to \d+, .* --allow-missing-objects`, err.Error())
		claims, err := os.ReadDir(filepath.Join(c.ObjectStore.Directory, ops.ArchivePrefix, "owners"))
		require.NoError(t, err)
		require.Len(t, claims, 1)

		require.NoError(t, os.WriteFile(filepath.Join(c.ObjectStore.Directory, "late"), []byte("record"), 0o600))
		require.NotEmpty(t, clusterAfterStart(t, standby), "the copy has caught up")
	})
}
