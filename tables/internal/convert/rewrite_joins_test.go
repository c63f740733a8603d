package convert

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/tables/internal/columns"
)

func TestARewriteJoinsASplitWithoutRoundingALong(t *testing.T) {
	for long, want := range map[string]string{
		"7":                "[a double] [7 0.5]",
		"9007199254740993": "[a decimal(38, 18)] [9.007199254740993e+15 0.5]",
	} {
		x := newTable(t, columns.New(), "json")
		x.convertText(`{"a": ` + long + `}`)
		x.convertText(`{"a": 0.5}`)
		require.Len(t, x.splits(), 1)
		x.isLevel13 = true
		x.rewrite()
		require.Equal(t, want, fmt.Sprint(x.types(), x.column("a")))
		require.Equal(t, []any{nil, nil}, x.kafka("error"))
	}
}
