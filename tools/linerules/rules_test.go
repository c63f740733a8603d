package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// writeFunction writes a Go file whose only function has the given body, indented by one tab.
func writeFunction(t *testing.T, path, body string) {
	t.Helper()
	if err := os.WriteFile(path, []byte("package p\n\nfunc f() {\n\t"+body+"\n}\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestRules(t *testing.T) {
	for _, c := range []struct {
		name, body string
		findings   int
	}{
		{"140 columns", "//" + strings.Repeat("x", 134), 0},
		{"141 columns", "//" + strings.Repeat("x", 135), 1},
		{"columns are not bytes", "//" + strings.Repeat("µ", 134), 0},
		{"inside a raw string", "_ = `\n" + strings.Repeat("x", 200) + "\n`", 0},
		{"a struct tag", "type s struct{ f int `doc:\"" + strings.Repeat("x", 200) + "\"` }", 0},
		{"no header", "if a {}", 0},
		{"one of two results", "if v, ok := m[k]; ok {}", 0},
		{"a field of the result", "if r := g(); r.ok {}", 0},
		{"two values, both tested", "if a, b := g(), h(); a < b {}", 1},
		{"two values, one tested", "if a, b := g(), h(); a {}", 2},
		{"another field", "if e.state = to; e.size > 0 {}", 1},
		{"a tested counter", "if n++; n > 3 {}", 0},
		{"an untested counter", "if n++; done {}", 1},
		{"a call", "if g(); done {}", 1},
		{"else if", "if a {} else if b = g(); c {}", 1},
		{"two results", "a, b := g()", 0},
		{"two expressions", "a, b = g(), 1", 1},
		{"a swap", "s[i], s[j] = s[j], s[i]", 0},
		{"half a swap", "a, b = b, nil", 1},
		{"a for clause", "for i, j := 0, n; i < j; i, j = i+1, j-1 {}", 0},
		{"mixed operators", "_ = a || b && c", 1},
		{"mixed operators with parentheses", "_ = (a && b) || (c && (d || e))", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "p.go")
			writeFunction(t, path, c.body)
			found, err := checkFile(path)
			if err != nil || len(found) != c.findings {
				t.Fatalf("got %v, %v; want %d findings", found, err, c.findings)
			}
		})
	}
}

func TestBacklogAllowsOnlyWhatItRecords(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.MkdirAll(filepath.Dir(backlogFile), 0o755); err != nil {
		t.Fatal(err)
	}
	expect := func(state string, update, passes bool) {
		t.Helper()
		if err := run(update); (err == nil) != passes {
			t.Fatalf("%s: got %v, want passing = %v", state, err, passes)
		}
	}
	const violation = "if g(); done {}\n"

	writeFunction(t, "old.go", violation)
	expect("writing the backlog", true, true)
	expect("a recorded finding", false, true)

	writeFunction(t, "old.go", violation+violation)
	expect("one more finding", false, false)

	writeFunction(t, "old.go", "")
	expect("a cleaned file", false, true)

	writeFunction(t, "new.go", violation)
	expect("a finding in another file", false, false)
	expect("rewriting the backlog", true, true)
	expect("a moved finding", false, true)
}
