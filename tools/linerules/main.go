// Command linerules checks the rules for lines of Go code that `make lint` adds to golangci-lint:
//
//   - A line has at most 140 columns. A tab counts as four. A struct tag cannot be wrapped, so its line is exempt.
//   - The header of an if statement assigns only what its condition tests.
//   - A statement assigns the results of one expression. A swap and the clauses of a for loop are exempt.
//   - An expression that mixes && and || has parentheses.
//
// Older files still break them. backlog.txt has the number of findings in each such file, which must not grow.
// `make lint-backlog` writes the present numbers, after a cleanup or a move of files. The backlog is why golangci-lint's
// lll is not used: it can only exempt a whole file, so the older files would be free to gain long lines.
//
// The command checks the tree below the working directory, which must be the root of the repository.
package main

import (
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const backlogFile = "tools/linerules/backlog.txt"

func main() {
	update := flag.Bool("update", false, "rewrite "+backlogFile)
	flag.Parse()
	if err := run(*update); err != nil {
		fmt.Fprintln(os.Stderr, "linerules:", err)
		os.Exit(1)
	}
}

func run(update bool) error {
	findings, err := checkTree()
	if err != nil {
		return err
	}
	if update {
		return writeBacklog(findings)
	}
	allowed, err := readBacklog()
	if err != nil {
		return err
	}
	failed := 0
	for _, path := range slices.Sorted(maps.Keys(findings)) {
		if len(findings[path]) <= allowed[path] {
			continue
		}
		failed++
		for _, f := range findings[path] {
			fmt.Printf("%s:%d: %s\n", path, f.line, f.message)
		}
		if allowed[path] > 0 {
			fmt.Printf("%s: %d findings, of which %s allows %d\n", path, len(findings[path]), backlogFile, allowed[path])
		}
	}
	if failed > 0 {
		return fmt.Errorf("files with new findings: %d (if files were only moved, run make lint-backlog)", failed)
	}
	return nil
}

// checkTree returns the findings of each Go file below the working directory that has any.
func checkTree() (map[string][]finding, error) {
	findings := map[string][]finding{}
	err := filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		name := entry.Name()
		if entry.IsDir() && (name == "testdata" || name == "node_modules" || strings.HasPrefix(name, ".")) {
			return filepath.SkipDir
		}
		if entry.IsDir() || !strings.HasSuffix(name, ".go") {
			return nil
		}
		found, err := checkFile(path)
		if len(found) > 0 {
			findings[filepath.ToSlash(path)] = found
		}
		return err
	})
	return findings, err
}

func readBacklog() (map[string]int, error) {
	text, err := os.ReadFile(backlogFile)
	if err != nil {
		return nil, err
	}
	allowed := map[string]int{}
	for line := range strings.Lines(string(text)) {
		var path string
		var count int
		if _, err := fmt.Sscan(line, &path, &count); err != nil {
			return nil, fmt.Errorf("%s: %q is not a path and a number: %w", backlogFile, line, err)
		}
		allowed[path] = count
	}
	return allowed, nil
}

func writeBacklog(findings map[string][]finding) error {
	var text []byte
	for _, path := range slices.Sorted(maps.Keys(findings)) {
		text = fmt.Appendln(text, path, len(findings[path]))
	}
	return os.WriteFile(backlogFile, text, 0o644)
}
