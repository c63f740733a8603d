package ops_test

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
)

// sequence is one batch of one producer with the error it gets.
type sequence struct {
	base, last int32
	want       ops.Code
	duplicate  bool
}

// commitSequences commits each batch in an object of its own.
func commitSequences(t *testing.T, batches []sequence) {
	const id = "965eda32-dae4-4550-8201-e2bd73ab4876"
	n := newNode(t, ops.DefaultSettings())
	_, code := n.do("create-topics", 2000, []byte(`{"topics": [{"topic_id": "`+id+`", "topic_name": "t", "num_partitions": 1}]}`))
	require.Empty(t, code)
	for i, b := range batches {
		answer, code := n.do("commit-file", 2000, fmt.Appendf(nil, `{"object_key": "k%d", "uploader_broker_id": 1, "file_size": 1, "batches": [
			{"topic_id": "`+id+`", "partition": 0, "byte_offset": 0, "byte_size": 1, "base_offset": 0, "last_offset": %d, "batch_max_timestamp": 1,
			 "producer_id": 7, "producer_epoch": 0, "base_sequence": %d, "last_sequence": %d}]}`, i, (b.last-b.base)&math.MaxInt32, b.base, b.last))
		require.Empty(t, code)
		require.Contains(t, string(answer), fmt.Sprintf(`"error":%q`, b.want), "batch %d", i)
		require.Contains(t, string(answer), fmt.Sprintf(`"duplicate":%t`, b.duplicate), "batch %d", i)
	}
}

// 0 follows 2147483647, between batches and within one.
func TestSequencesWrap(t *testing.T) {
	commitSequences(t, []sequence{
		{0, 2147483645, ops.None, false},
		{2147483646, 2147483647, ops.None, false},
		{1, 5, ops.OutOfOrderSequence, false},
		{0, 2147483646, ops.None, false},
		{2147483647, 3, ops.None, false}, // wraps within the batch
		{5, 6, ops.OutOfOrderSequence, false},
		{4, 9, ops.None, false},
	})
}

// A producer without state begins anywhere if its batch says so, and a plain batch follows. One
// with a state does not, whatever its batch says; nor does a new epoch of it.
func TestBeginsProducer(t *testing.T) {
	begins := func(b string) string { return b + `, "begins_producer": true` }
	n := newNode(t, ops.DefaultSettings())
	n.play(startMs, createA)
	first := begins(sequenced(batch(0, 5), 7, 0, 40))
	n.level(ops.GroupsLevel)
	for i, c := range []struct {
		batch string
		want  ops.Code
	}{
		{sequenced(batch(0, 5), 7, 0, 40), ops.OutOfOrderSequence},
		{first, ops.None},
		{first, ops.None}, // a duplicate
		{begins(sequenced(batch(0, 5), 7, 0, 60)), ops.OutOfOrderSequence},
		{begins(sequenced(batch(0, 5), 7, 1, 50)), ops.OutOfOrderSequence},
		{sequenced(batch(0, 5), 7, 0, 50), ops.None},
		{begins(sequenced(batch(1, 5), 7, 1, 0)), ops.None},
	} {
		answer, err := n.ask("commit-file", startMs, []byte(expand(commit(fmt.Sprint("k", i), c.batch).request)))
		require.NoError(t, err)
		require.Contains(t, string(answer), fmt.Sprintf(`"error":%q`, c.want), "batch %d: %s", i, answer)
		require.Equal(t, i == 2, strings.Contains(string(answer), `"duplicate":true`))
	}
	plain, err := wire.Append(wire.JSON, nil, &ops.CommitFileRequest{Batches: []ops.CommitBatch{ops.PlainBatch(idOf("@a"), 0, 1)}})
	require.NoError(t, err)
	require.NotContains(t, string(plain), "begins_producer", "nodes of earlier releases refuse fields that they do not know")
	_, err = n.ask("commit-file", startMs, []byte(expand(commit("plain", begins(batch(0, 5))).request)))
	require.ErrorContains(t, err, "batches[0].begins_producer: needs an idempotent producer")
}

func TestDuplicateHasBothSequences(t *testing.T) {
	commitSequences(t, []sequence{
		{0, 4, ops.None, false},
		{5, 9, ops.None, false},
		{0, 5, ops.OutOfOrderSequence, false},
		{1, 4, ops.OutOfOrderSequence, false},
		{0, 4, ops.None, true},
	})
}
