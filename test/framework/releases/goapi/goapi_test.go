package goapi

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

// read returns the API of a module whose package p has these declarations.
func read(t *testing.T, declarations string) *API {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		"go.mod":            {Data: []byte("module m\ngo 1.26\n")},
		"p/p.go":            {Data: []byte("package p\n" + declarations)},
		"q/q.go":            {Data: []byte("package q\ntype T struct{ A int }")},
		"internal/in/in.go": {Data: []byte("package in\ntype T struct{ A int }")},
	}))
	a, err := Read(dir, "m", func(path string) bool { return !strings.HasPrefix(path, "internal/") })
	require.NoError(t, err)
	return a
}

func TestOnlyBreakingChangesLoseALine(t *testing.T) {
	const defined = "type T struct{ A int }; func F(T) {}"
	for _, c := range []struct{ before, after, gone string }{
		{"func F(a int, f func(b int)) {}", "func F(c int, g func(d int)) {}; func G() {}", ""},
		{"type T struct{ A int }", "type T struct{ A, B int }", ""},
		{defined, `import "m/q"; type T = q.T; func F(q.T) {}`, ""},
		{defined, `import "m/internal/in"; type T = in.T; func F(in.T) {}`, ""},
		{"type I interface{ A(); x() }", "type I interface{ A(); B(); x() }", ""},
		{"func F() {}", "", "pkg p, func F()"},
		{"func F(...int) {}", "func F([]int) {}", "pkg p, func F(...int)"},
		{"const C = 1", "const C = 2", "pkg p, const C untyped int = 1"},
		{"type I interface{ A() }", "type I interface{ A(); B() }", "pkg p, type I interface { A }"},
		{"type I interface{ A() }", "type I interface{ A(); x() }", "pkg p, type I interface { A }"},
		{"type T struct{}", "type T struct{ a []int }", "pkg p, type T struct, comparable"},
		{"type T struct{ e }; type e struct{ A int }", "type T struct{}", "pkg p, type T struct, A int"},
		{"type T int; func (T) M() {}", "type T int; func (*T) M() {}", "pkg p, method (T) M()"},
	} {
		after := read(t, c.after)
		gone := slices.DeleteFunc(read(t, c.before).Lines, func(line string) bool {
			return slices.Contains(after.Lines, after.Respell(line))
		})
		require.Equal(t, c.gone, strings.Join(gone, "\n"), "from %q to %q", c.before, c.after)
	}
}
