package rewrite

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestObjectsThatAreAllRefusedAreGivenUp(t *testing.T) {
	r := &Transfer{failing: map[string]failures{}}
	for range GiveUpAfter - 1 {
		require.False(t, r.recordFailure("a@0"))
	}
	require.True(t, r.recordFailure("a@0"))
}
