package main

import (
	"io"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/jepsen/nemesis"
)

func TestCommandLine(t *testing.T) {
	for want, args := range map[string][]string{
		"name one directory":         {"a", "b"},
		"nodes must be 3 to 7":       {"--nodes", "2", "a"},
		"ops must be at least 0":     {"--ops", "-1", "a"},
		`no fault is called "flood"`: {"--faults", "kill,flood", "a"},
		"file exists":                {t.TempDir()},
		"no such file":               {"--cpnode", "/nonexistent", filepath.Join(t.TempDir(), "new")},
	} {
		require.ErrorContains(t, start(t.Context(), args, io.Discard), want)
	}
}

// A fault that hid another one of its name would never let that one run.
func TestNamesOfFaults(t *testing.T) {
	for _, w := range workloads {
		names := append(nemesis.Names(), "all", "quick")
		for _, f := range w.Faults {
			require.NotContains(t, names, f.Name, w.Name)
			names = append(names, f.Name)
		}
		require.Subset(t, nemesis.Names(), w.Shared, w.Name)
		require.Subset(t, names, w.Quick, w.Name)
	}
}
