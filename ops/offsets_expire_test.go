package ops_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

// expires removes what was empty before a time, and wants offsets and groups removed.
func expires(emptyBefore, offsets, groups int) step {
	return step{"expire-offsets", fmt.Sprintf(`{"empty_before": %d, "max_rows": 0}`, emptyBefore),
		fmt.Sprintf(`{"offsets": %d, "groups": %d, "next": ""}`, offsets, groups), min(1, offsets+groups)}
}

// Offsets go when their group has been empty, and they were not committed, since the time. So
// do those of a purged topic, of any group.
func TestExpireOffsets(t *testing.T) {
	n := play(t, ops.DefaultSettings(), append(nodeBrokers(), createA, // at 1040
		claims("g", 1, 1).claimed(1, 1, 3), // at 1050
		offsets("g", 3, 1, 5, 6),           // at 1060
		claims("busy", 1, 1).claimed(1, 1, 4), puts("busy", 4, 1, 1, "AA=="), offsets("busy", 4, 1, 7),
		claims("bare", 1, 1).claimed(1, 1, 5), // at 1100
		offsets("g", 3, 2, 8),                 // at 1110
		expires(1050, 0, 0),
		expires(1061, 1, 0), // partition 1
		expires(1110, 0, 1), // bare
		expires(1111, 1, 1),
		claims("g", 1, 1).claimed(1, 1, 6),
		deleteA, expires(1000, 0, 0),
		step{"purge-deleted-logs", `{"max_batches": 0}`, "", 1},
		expires(1000, 1, 0),
		puts("busy", 4, 2, 0, ""), // at 1210
		expires(1210, 0, 1), expires(1211, 0, 1),
	)...)
	totals := n.meta().Totals
	require.Equal(t, []int64{0, 0}, []int64{totals.Groups, totals.GroupOffsets})
}

// A request looks at so many rows, removes up to its cap and says where to go on; each entry
// takes its budget.
func TestExpireOffsetsGoesOn(t *testing.T) {
	for _, c := range []struct{ entry, maxRows, look int64 }{{1, 0, 1000}, {3, 0, 5}, {3, 2, 1000}, {250, 1, 1}, {2, 3, 4}} {
		n := newNode(t, rows(c.entry))
		n.settings.ItemRows = 500
		n.play(startMs, append(nodeBrokers(), createA)...)
		for i, group := range []string{"a:0:", "", "b", "c"} {
			n.later(claims(group, 1, 1).claimed(1, 1, 3+i))
			if group != "b" {
				n.later(offsets(group, 3+i, 1, 5, 6))
			}
		}
		n.later(puts("a:0:", 3, 1, 1, ""))
		n.settings.Limits.AnswerRows = int(c.look)
		var total ops.ExpireOffsetsResponse
		for requests := 0; requests == 0 || total.Next != ""; requests++ {
			require.Less(t, requests, 20)
			r := &ops.ExpireOffsetsRequest{EmptyBefore: 1 << 40, After: total.Next, MaxRows: c.maxRows}
			require.NoError(t, r.Validate(n.settings.Limits))
			answer, err := n.run(r, 5000)
			require.NoError(t, err)
			got := answer.(*ops.ExpireOffsetsResponse)
			require.True(t, c.maxRows == 0 || got.Offsets <= c.maxRows)
			total = ops.ExpireOffsetsResponse{Offsets: total.Offsets + got.Offsets, Groups: total.Groups + got.Groups, Next: got.Next}
		}
		require.Equal(t, ops.ExpireOffsetsResponse{Offsets: 4, Groups: 3}, total, "%+v", c)
	}
	for _, after := range []string{"x", "a:b", "00000000-0000-4000-8000-00000000000a:x:g", "00000000-0000-4000-8000-00000000000a:4294967296:g"} {
		require.Error(t, (&ops.ExpireOffsetsRequest{After: after}).Validate(ops.DefaultLimits()), after)
	}
}
