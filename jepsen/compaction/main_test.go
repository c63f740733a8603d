package main

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCommandLine(t *testing.T) {
	require.ErrorContains(t, start(t.Context(), []string{"--steps", "kill,flood", "dir"}, io.Discard), `"flood" is not one of boot,`)
	require.ErrorContains(t, start(t.Context(), []string{"--steps", "quick"}, io.Discard), "name one directory")
}
