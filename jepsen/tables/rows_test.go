package tables

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/jepsen/report"
)

func TestCompareNamesEachViolation(t *testing.T) {
	first := row{position{0, 0}, content{key: "a", value: "1"}}
	tombstone := row{position{0, 2}, content{key: "b", isTombstone: true}}
	later := row{position{0, 3}, content{key: "c"}}
	consumed := map[position]content{first.position: first.content, tombstone.position: tombstone.content, later.position: later.content}
	for _, c := range []struct {
		rows []row
		want []string
	}{
		{[]row{tombstone, first}, nil},
		{[]row{first}, []string{RowLost}},
		{[]row{first, tombstone, first}, []string{RowTwice}},
		{[]row{first, tombstone, {position{0, 1}, content{key: abortedPrefix}}}, []string{RowAborted}},
		{[]row{first, tombstone, {position{0, 1}, content{}}}, []string{RowUnknown}},
		{[]row{first, tombstone, later}, []string{RowUnknown}},
		{[]row{first, {tombstone.position, content{key: "b"}}}, []string{RowDiffers}},
	} {
		found := report.Violations{}
		(&expectation{consumed: consumed, offsets: map[int32]int64{0: 3}}).compare(c.rows, found)
		require.Equal(t, c.want, slices.Sorted(maps.Keys(found)), "%v", c.rows)
	}
}
