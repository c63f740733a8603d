package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/mutation"
)

// The lines that are to be wrong must be there, or a run says nothing.
func TestBugsApply(t *testing.T) {
	t.Chdir("../..")
	require.NoError(t, mutation.Check(bugs))
	for _, bug := range bugs {
		for further, ok := bug.By.(also); ok; further, ok = further.by.(also) {
			_, err := further.change.Apply()
			require.NoError(t, err, bug.Name)
		}
	}
}
