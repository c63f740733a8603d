package convert

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/tables/internal/columns"
)

// The passes take the files in reverse order, so the first pass creates a column of integers.
func TestNoPassOfARewriteSplitsAField(t *testing.T) {
	x := newTable(t, columns.New(), "bytes")
	x.isLevel13 = true
	x.convertText(`{"a": 0.5}`)
	x.convertText(`{"a": 1}`)
	x.config["table.format"] = "json"
	for range 2 {
		x.rewriteOne()
		require.Empty(t, x.current.Schema().Splits(false))
	}
	require.Equal(t, []any{nil, int64(1)}, x.column("a"))
	require.Equal(t, []any{errDeferred.Error(), nil}, x.kafka("error"))

	job := x.job()
	job.Schema = job.Schema.BeginWidening(job.Schema.WantedJoins())
	widened, err := Widen(x.ctx, job, x.files, true)
	require.NoError(t, err)
	x.files = widened.Entries
	x.commit(widened.Schema)
	require.Empty(t, x.current.Schema().WantedJoins())

	x.rewrite()
	require.Equal(t, []any{0.5, 1.0}, x.column("a"))
	require.Equal(t, []any{nil, nil}, x.kafka("error"))
}
