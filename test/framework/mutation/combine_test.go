package mutation

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

const program = `package main

const limit = 3

type counter struct{ n int }

func (c *counter) add(steps ...int) {
	for _, step := range steps {
		c.n += step
	}
}

func capped(n int) int { return min(n, limit) }

func first(n, _ int) int { return n + 0 }

func main() {
	var c counter
	c.add(2, 5)
	print(c.n, capped(c.n), first(1, 2))
}
`

func TestCombinedBuildActivatesOneMutation(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	require.NoError(t, os.WriteFile("main.go", []byte(program), 0o600))
	combined, err := combine(dir, []Row{
		{"method", "main.go", "c.n += step", "c.n = step", Test{}},
		{"same method", "main.go", "range steps", "range steps[:1]", Test{}},
		{"function", "main.go", "min(", "max(", Test{}},
		{"constant", "main.go", "limit = 3", "limit = 4", Test{}},
		{"blank parameter", "main.go", "n + 0", "n + 1", Test{}},
		{"two functions", "main.go", "n + 0 }\n\nfunc main() {", "n + 1 }\n\nfunc main() { return;", Test{}},
	})
	require.NoError(t, err)
	require.Equal(t, map[string]bool{
		"method": true, "same method": true, "function": true, "constant": false, "blank parameter": false, "two functions": false,
	}, combined.has)

	binary := filepath.Join(dir, "program")
	require.NoError(t, Build(t.Context(), binary, "main.go", "build", "-overlay", combined.overlay))
	for name, want := range map[string]string{"": "731", "method": "531", "same method": "221", "function": "771"} {
		t.Setenv(selector, name)
		out, err := exec.CommandContext(t.Context(), binary).CombinedOutput()
		require.NoError(t, err)
		require.Equal(t, want, string(out), name)
	}
}
