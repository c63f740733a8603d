package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/mutation"
)

// The lines that are to be wrong must be there, or a run says nothing.
func TestBugsApply(t *testing.T) {
	t.Chdir("../..")
	require.NoError(t, mutation.Check(bugs))
	for _, bug := range bugs {
		if second, ok := bug.By.(also); ok {
			_, err := second.change.Apply()
			require.NoError(t, err, bug.Name)
		}
	}
}
