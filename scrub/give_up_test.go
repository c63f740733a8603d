package scrub

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func TestOnlyTheDamagedBatchesOfARowAreLost(t *testing.T) {
	var sound []byte
	for range 4 {
		sound = recordbatch.AppendGap(sound, 10)
	}
	const size = recordbatch.HeaderBytes
	flippedAt := func(at int) []byte {
		content := slices.Clone(sound)
		content[at] ^= 1
		return content
	}
	row := ops.BatchInFile{BaseOffset: 100, LastOffset: 139, ByteSize: 4 * size}
	for name, c := range map[string]struct {
		content     []byte
		first, last int64
	}{
		"sound":                {sound, 140, 139},
		"missing":              {nil, 100, 139},
		"a flipped record":     {flippedAt(2*size - 1), 110, 119},
		"a flipped length":     {flippedAt(size + 11), 110, 119},
		"cut within a batch":   {sound[:2*size+5], 120, 139},
		"cut between batches":  {sound[:2*size], 120, 139},
		"flipped and then cut": {flippedAt(size - 1)[:3*size], 100, 139},
	} {
		first, last := salvage(row, c.content).hole()
		require.Equal(t, []int64{c.first, c.last}, []int64{first, last}, name)
	}
}

// Like most real batches, each batch of this row ends in zero bytes, which padding can restore.
func TestATruncatedRowKeepsItsIntactBatchesAtEveryLength(t *testing.T) {
	const batches, offsetsPerBatch = 4, 10
	var intact []byte
	for range batches {
		intact = recordbatch.AppendGap(intact, offsetsPerBatch)
	}
	row := ops.BatchInFile{LastOffset: batches*offsetsPerBatch - 1, ByteSize: int64(len(intact))}
	corrupt := slices.Clone(intact)
	corrupt[recordbatch.HeaderBytes-1] ^= 1

	for length := range len(intact) {
		front := salvage(row, intact[:length]).front
		complete := int64(length / recordbatch.HeaderBytes)
		require.GreaterOrEqual(t, front.Offsets, complete*offsetsPerBatch, "truncated to %d bytes", length)
		require.True(t, bytes.HasPrefix(intact, front.Batches), "truncated to %d bytes", length)

		// The batches after a corrupt batch are numbered from the row's last offset, so they must include the row's last batch.
		if reachesLastBatch := length > len(intact)-recordbatch.HeaderBytes; !reachesLastBatch {
			require.Zero(t, salvage(row, corrupt[:length]).back.Offsets, "corrupt, and truncated to %d bytes", length)
		}
	}
}

func TestAGapHasTheAbortMarkersAndSpansNoLeaderEpoch(t *testing.T) {
	log := &ops.FoundBatches{
		Aborted:      []store.Abort{{ProducerID: 7, FirstOffset: 2, LastOffset: 12}, {ProducerID: 8, FirstOffset: 13, LastOffset: 25}},
		LeaderEpochs: store.LeaderEpochs{{Epoch: 1, StartOffset: 5}, {Epoch: 2, StartOffset: 15}},
	}
	var got []string
	for rest := fill(10, 19, log); len(rest) > 0; {
		var b recordbatch.Batch
		b, rest, _ = recordbatch.Cut(rest)
		require.True(t, b.Intact())
		got = append(got, fmt.Sprint(b.LastDelta()+1, " of ", b.ProducerID()))
	}
	require.Equal(t, []string{"2 of -1", "1 of 7", "2 of -1", "5 of -1"}, got)
}
