package mutation

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// Every mutation is in one share.
func TestShares(t *testing.T) {
	var table []Row
	for i := range 20 {
		table = append(table, Row{Name: fmt.Sprint("row ", i)})
	}
	for _, share := range []string{"", "1", "3/3", "-1/3"} {
		_, err := choose(table, "", share)
		require.ErrorContains(t, err, "share", share)
	}
	var all []Row
	for _, share := range []string{"0/3", "1/3", "2/3"} {
		chosen, err := choose(table, "", share)
		require.NoError(t, err)
		require.InDelta(t, len(table)/3, len(chosen), 1)
		all = append(all, chosen...)
	}
	require.ElementsMatch(t, table, all)
	one, err := choose(table, "row 17", "0/1")
	require.NoError(t, err)
	require.Len(t, one, 1)
}

// A row whose code is gone, or whose name is another's, is found.
func TestCheck(t *testing.T) {
	t.Chdir("../..")
	row := Row{Name: "a", File: "test/mutation/mutation.go", Old: "package mutation", New: "package other"}
	require.NoError(t, Check([]Row{row}))
	gone := row
	gone.Old = "package " + "nowhere"
	err := Check([]Row{row, gone})
	require.ErrorContains(t, err, "a: two have this name")
	require.ErrorContains(t, err, "0 times, not once")
}
