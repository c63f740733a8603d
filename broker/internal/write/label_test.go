package write

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

func TestLabelsArePrintableAndBounded(t *testing.T) {
	require.Equal(t, `a\x1b[2J\nb`, label("a\x1b[2J\nb"))
	require.Len(t, label(strings.Repeat("\n", 30_000)), ops.MaxHeldBackName)
}
