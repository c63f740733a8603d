package main

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/loopback"
)

func TestReadmeShowsTheOutput(t *testing.T) {
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	var out strings.Builder
	require.NoError(t, run(t.Context(), addr, &out), "%s", &out)
	readme, err := os.ReadFile("README.md")
	require.NoError(t, err)
	require.Contains(t, string(readme), "$ go run ./examples/broker\n"+out.String()+"```")
}
