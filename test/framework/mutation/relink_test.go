package mutation

import (
	"debug/buildinfo"
	"path/filepath"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/overlay"
)

func TestAChangeKeepsTheLinesAfterIt(t *testing.T) {
	const before = "func f() {\n\ta()\n\tb()\n}\n"
	for after, want := range map[string]string{
		"func f() {\n\tc()\n\tb()\n}\n":                              "func f() {\n\tc()\n\tb()\n}\n",
		"func f() {\n\tb()\n}\n":                                     "func f() {\n\tb()\n\n}\n",
		"func f() {\n\tif x { // why\n\t\tc(\"s\")\n\t}\n\tb()\n}\n": "func f() {\nif x { c ( \"s\" ) ; } ;\n\tb()\n}\n",
	} {
		require.Equal(t, want, onSameLines(before, after))
	}
}

func TestRelinkedProgramKeepsItsTags(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: links a program")
	}
	t.Chdir("../../..")
	dir := t.TempDir()
	changed, err := overlay.Write(dir, "", overlay.Change{File: "test/framework/mutation/mutation.go", Old: "NO RESULT", New: "no result"})
	require.NoError(t, err)
	binary := filepath.Join(dir, "program")
	require.NoError(t, relink(t.Context(), binary, "./test/checks/mutants", "faults", changed))
	info, err := buildinfo.ReadFile(binary)
	require.NoError(t, err)
	require.Contains(t, info.Settings, debug.BuildSetting{Key: "-tags", Value: "faults"})
}
