package reference

import (
	"bufio"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExamplesReadsLinesOfAnyLength(t *testing.T) {
	long := `{"op":"long","request":"` + strings.Repeat("x", bufio.MaxScanTokenSize) + `"}`
	examples := Examples([]byte(long + "\n" + `{"op":"next"}` + "\n"))
	require.Contains(t, examples, "long")
	require.Contains(t, examples, "next")
}
