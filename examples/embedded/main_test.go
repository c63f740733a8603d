package main

import (
	"go/parser"
	"go/token"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/loopback"
)

func TestExampleRuns(t *testing.T) {
	var addrs []string
	for range 3 {
		addr, err := loopback.FreeAddr()
		require.NoError(t, err)
		addrs = append(addrs, addr)
	}
	require.NoError(t, run(t.Context(), false, addrs...))
}

// Whoever copies the program gets all that it needs from the module.
func TestExampleCanBeCopied(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "main.go", nil, parser.ImportsOnly)
	require.NoError(t, err)
	for _, i := range file.Imports {
		require.NotContains(t, i.Path.Value, "/internal/")
	}
}

// The page about embedding shows lines of this program.
func TestPageShowsThisProgram(t *testing.T) {
	page, err := os.ReadFile("../../docs/embedding.md")
	require.NoError(t, err)
	known := map[string]bool{}
	for _, name := range []string{"main.go", "traced_test.go"} {
		source, err := os.ReadFile(name)
		require.NoError(t, err)
		for line := range strings.Lines(string(source)) {
			known[strings.TrimSpace(line)] = true
		}
	}
	_, rest, found := strings.Cut(string(page), "```go\n")
	require.True(t, found)
	for found {
		var code string
		code, rest, _ = strings.Cut(rest, "```")
		for line := range strings.Lines(code) {
			require.True(t, known[strings.TrimSpace(line)], "%q is not a line of the example", line)
		}
		_, rest, found = strings.Cut(rest, "```go\n")
	}
}
