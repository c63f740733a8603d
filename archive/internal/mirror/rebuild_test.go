package mirror

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/store"
)

// A merge job transposes the inputs: each output has a row of each input.
func TestGroupReadsEachInputOnce(t *testing.T) {
	const inputs, outputs, rowBytes = 100, 4, 8 << 10
	known := newChecksums()
	g := newGroup()
	for o := range int64(outputs) {
		var pieces []piece
		for i := range int64(inputs) {
			input := &store.File{ID: uint64(i), ObjectKey: fmt.Sprint("input-", i)}
			known.add(input.ObjectKey, blockSums{size: outputs * rowBytes})
			pieces = append(pieces, piece{position: i * rowBytes, size: rowBytes, input: input, from: o * rowBytes})
		}
		n := walk.Need{Key: fmt.Sprint("output-", o), Size: inputs * rowBytes}
		require.True(t, g.accepts(n, pieces))
		g.add(g.planOutput(n, pieces, known))
	}
	reads, bytes := g.planReads()
	require.Len(t, reads, inputs)
	require.EqualValues(t, inputs*outputs*rowBytes, bytes)
	require.False(t, g.accepts(walk.Need{Size: groupBytes}, nil), "the scratch space is bounded")
}

func TestGetsCostLessThanTheTransferThatTheySave(t *testing.T) {
	r := &rebuilder{spareGets: new(int64(10))}
	require.False(t, r.spendGets(12, bytesPerGet))
	require.True(t, r.spendGets(11, bytesPerGet))
	require.True(t, r.spendGets(1, 1000*bytesPerGet))
	require.False(t, r.spendGets(2, bytesPerGet), "savings do not refill the spare GETs")
}
