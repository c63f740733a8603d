package main

import (
	"math"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// recordOffsetGaps adds to the history the gaps of a recovery that began at the time invoked. The node must be stopped.
func (t *tour) recordOffsetGaps(n *localcluster.Node, invoked int64) {
	copied := filepath.Join(t.dir, "recovered.state") // opening a state may write to it
	must.Do(os.WriteFile(copied, must.Get(os.ReadFile(filepath.Join(n.Dir, datadir.StateFile))), 0o600))
	state := must.Get(store.Open(copied, store.Options{Child: store.Child{Command: t.binaryPath()}}))
	defer state.Close() //nolint:errcheck // only read
	must.Do(state.View(func(tx *store.ReadTx) error {
		return tx.Logs(store.LogKey{}, func(key store.LogKey, l *store.Log) (bool, error) {
			t.recorder.Add(&history.Record{
				Op: history.OffsetGap, Node: n.ID, Logs: []string{history.Log(key.Topic, key.Partition)},
				Invoke: invoked, Return: t.recorder.Now(), Outcome: history.OK,
				Request: history.Encode(struct{}{}), Response: history.Encode(lastGap(tx, key, l)),
			})
			return true, nil
		})
	}))
}

// lastGap returns the gap with which a recovered log must end.
func lastGap(tx *store.ReadTx, key store.LogKey, l *store.Log) history.Gap {
	request := ops.FindBatchesRequest{Inline: true, FetchMaxBytes: math.MaxInt32, Requests: []ops.FindBatches{
		{TopicID: key.Topic, Partition: key.Partition, StartingOffset: l.HighWatermark - 1, MaxPartitionFetchBytes: math.MaxInt32},
	}}
	rows := must.Get(request.Query(tx, ops.DefaultSettings().Limits)).(*ops.FindBatchesResponse).Responses[0].Batches
	must.Hold(len(rows) == 1 && l.HighWatermark-rows[0].BaseOffset >= store.MinOffsetGap, "log %v ends with %+v, not with a gap", key, rows)
	row := rows[0]
	return history.Gap{TopicID: key.Topic, Partition: key.Partition, From: row.BaseOffset, To: l.HighWatermark, ByteSize: row.ByteSize}
}
