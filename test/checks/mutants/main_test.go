package main

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/mutation"
)

// The lines that mutations replace must be there, or `make mutants` says nothing.
func TestMutationsApply(t *testing.T) {
	t.Chdir("../../..")
	require.NoError(t, mutation.Check(mutations))
}

func TestOneMutationIsCaught(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: builds the tests of two packages")
	}
	t.Chdir("../../..")
	i := slices.IndexFunc(mutations, func(m mutation.Row) bool { return m.Name == "checksum of a row not compared" })
	require.NoError(t, mutation.Try(t.Context(), mutations[i:i+1], 1))

	harmless := mutations[0]
	harmless.New = harmless.Old
	require.ErrorIs(t, mutation.Try(t.Context(), []mutation.Row{harmless}, 1), mutation.ErrMissed, "the code as it is cannot fail its test")
}
