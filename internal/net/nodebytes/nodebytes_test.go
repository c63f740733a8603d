package nodebytes

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFurtherNodesShareOneTotal(t *testing.T) {
	var c Counter
	for range 2 {
		for i := range maxNodes + 10 {
			c.Of(fmt.Sprint("n", i)).Add(1)
		}
	}
	totals := c.Totals()
	require.Len(t, totals, maxNodes+1)
	require.EqualValues(t, 2, totals["n0"])
	require.EqualValues(t, 20, totals[""])
}
