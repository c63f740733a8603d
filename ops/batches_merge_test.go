package ops_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
)

// merges asks to merge into an object, and wants the errors of its batches.
func merges(key string, batches []string, errors ...ops.Code) step {
	answers := make([]string, len(errors))
	for i, e := range errors {
		answers[i] = fmt.Sprintf(`{"topic_id": "@a", "partition": 0, "error": %q}`, e)
	}
	return step{"merge-batches", fmt.Sprintf(`{"object_key": %q, "uploader_broker_id": 2, "file_size": 9000, "batches": [%s]}`, key, strings.Join(batches, ", ")),
		fmt.Sprintf(`{"batches": [%s], "replayed": false}`, strings.Join(answers, ", ")), 1}
}

// run is a run of batches of partition 0 of @a, 100 bytes each, by the id of its first.
func run(first, replaced, at int) string {
	return fmt.Sprintf(`{"topic_id": "@a", "partition": 0, "first_batch_id": %d, "replaced": %d, "byte_offset": %d, "byte_size": %d}`, first, replaced, at, 100*replaced)
}

func (s step) again() step {
	s.want, s.entries = strings.Replace(s.want, `"replayed": false`, `"replayed": true`, 1), 0
	return s
}

// eachAlone commits n batches of 10 records of partition 0 of @a, with a file each.
func eachAlone(n int) []step {
	steps := []step{createA}
	for i := range n {
		steps = append(steps, commit(fmt.Sprint("wal/", i), batch(0, int64(500+i))))
	}
	return steps
}

// batchIDs are those of partition 0 of @a, in the order of offsets.
func (n *node) batchIDs() (ids []int64) {
	answer, _ := n.do("find-batches", startMs, []byte(expand(
		`{"requests": [{"topic_id": "@a", "partition": 0, "starting_offset": 0, "max_partition_fetch_bytes": 10000}], "fetch_max_bytes": 10000}`)))
	var found ops.FindBatchesResponse
	require.NoError(n.t, json.Unmarshal(answer, &found))
	for _, b := range found.Responses[0].Batches {
		ids = append(ids, b.BatchID)
	}
	return ids
}

func TestMergeBatches(t *testing.T) {
	n := newNode(t, ops.DefaultSettings())
	now := n.play(startMs, eachAlone(9)...)
	two := merges("merged/1", []string{run(1, 3, 0), run(4, 2, 300)}, ops.None, ops.None)
	now = n.play(now, two, two.again(),
		merges("merged/2", []string{run(1, 3, 0)}, ops.OffsetOutOfRange).logs(0),                                 // they are gone
		merges("merged/2", []string{run(7, 2, 0)}, ops.OffsetOutOfRange).logs(0),                                 // there is an older one
		merges("merged/2", []string{run(6, 5, 0)}, ops.OffsetOutOfRange).logs(0),                                 // there are fewer
		merges("merged/2", []string{strings.Replace(run(6, 2, 0), "200", "201", 1)}, ops.InvalidRequest).logs(0), // other bytes
		merges("merged/2", []string{strings.Replace(run(6, 2, 0), "@a", "@b", 1)}, ops.UnknownTopicOrPartition).logs(0).wants(""),
		merges("merged/1", []string{run(6, 2, 0)}).logs(0).wants(string(ops.ObjectKeyConflict)),
		merges("wal/7", []string{run(6, 2, 0)}).logs(0).wants(string(ops.ObjectKeyConflict)),
		commit("merged/1", batch(0, 1)).logs(0).wants(string(ops.ObjectKeyConflict)),
	)
	require.Equal(t, []int64{10, 11, 6, 7, 8, 9}, n.batchIDs())
	n.play(now,
		merges("merged/3", []string{strings.Replace(run(10, 1, -1), "100", "300", 1), run(6, 1, -1)}, ops.None, ops.None), // they stay in their objects
		step{"delete-records", `{"requests": [{"topic_id": "@a", "partition": 0, "offset": 35}]}`, `{"responses": [{"topic_id": "@a", "partition": 0, "error": "NONE", "log_start_offset": 35}]}`, 1},
		step{"get-log-info", `{"requests": [{"topic_id": "@a", "partition": 0}]}`, `{"responses": [{"topic_id": "@a", "partition": 0, "error": "NONE", "log_start_offset": 35,
			"high_watermark": 90, "diskless_start_offset": 0, "byte_size": 600, "remote_log_start_offset": -1}]}`, 0},
		step{"is-safe-to-delete-file", `{"object_key": "merged/4", "fence": true}`, `{"safe": true}`, 1},
		merges("merged/4", []string{run(7, 2, 0)}).logs(0).wants(string(ops.ObjectKeyFenced)),
	)
	require.Equal(t, int64(5), n.meta().Totals.Batches)
}

func TestMergedBatchesAreNotMergedIntoTheirOwnObject(t *testing.T) {
	n := newNode(t, ops.DefaultSettings())
	now := n.play(startMs, eachAlone(2)...)
	n.play(now, merges("merged/1", []string{run(1, 2, 0), strings.Replace(run(3, 1, 200), "100", "200", 1)}, ops.None, ops.InvalidRequest))
}

// A request that takes several entries goes on where it stopped, whoever asks again.
func TestMergeGoesOnWhereItStopped(t *testing.T) {
	whole := merges("merged/1", []string{run(1, 2, 0), run(2, 2, 0), run(3, 2, 200), run(5, 2, 400), run(99, 2, 600)},
		ops.None, ops.OffsetOutOfRange, ops.None, ops.None, ops.OffsetOutOfRange)
	for stopped := range 5 {
		n := newNode(t, rows(2))
		now := n.play(startMs, eachAlone(8)...)
		var request ops.MergeBatchesRequest
		require.NoError(t, wire.Decode(wire.JSON, []byte(expand(whole.request)), &request, wire.Limits{}))
		n.interrupted(&request, stopped)
		left := whole.logs(5 - stopped)
		if stopped > 0 {
			left = whole.again().logs(5 - stopped)
		}
		n.play(now, left, whole.again())
	}
}

func TestMergeRefusesWhatCannotBe(t *testing.T) {
	n := newNode(t, ops.DefaultSettings())
	for _, bad := range []string{run(1, 0, 0), run(1, 257, 0), run(1, 2, -1), run(1, 1, -2), strings.Replace(run(1, 1, 0), "100", "0", 1)} {
		n.play(startMs, merges("merged/1", []string{bad}).logs(0).wants(string(ops.InvalidRequest)))
	}
	n.play(startMs, merges("", []string{run(1, 1, 0)}).logs(0).wants(string(ops.InvalidRequest)), merges("merged/1", nil).logs(0))
}
