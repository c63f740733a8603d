package mutation

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// testIndex holds the test functions of the packages that have been parsed, by directory.
type testIndex map[string][]testFunc

type testFunc struct {
	name string
	// literals are the strings in its body, spelled as names of subtests are. Only a run can tell which of them are such names.
	literals []string
}

// check fails unless each alternative of t.Run matches a test. go test is content if any does.
func (x testIndex) check(t Test) (err error) {
	if x[t.Package] == nil {
		if x[t.Package], err = parseTests(t.Package); err != nil {
			return err
		}
	}
	for name := range strings.SplitSeq(t.Run, "|") {
		var levels []*regexp.Regexp
		for level := range strings.SplitSeq("^"+name, "/") {
			expression, err := regexp.Compile(level)
			if err != nil {
				return err
			}
			levels = append(levels, expression)
		}
		if !slices.ContainsFunc(x[t.Package], func(f testFunc) bool { return f.matches(levels) }) {
			return fmt.Errorf("%s has no test %s", t.Package, name)
		}
	}
	return nil
}

func (f testFunc) matches(levels []*regexp.Regexp) bool {
	lacks := func(subtest *regexp.Regexp) bool { return !slices.ContainsFunc(f.literals, subtest.MatchString) }
	return levels[0].MatchString(f.name) && !slices.ContainsFunc(levels[1:], lacks)
}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

func parseTests(dir string) (tests []testFunc, err error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		return nil, err
	}
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, declaration := range file.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok && f.Recv == nil && testName.MatchString(f.Name.Name) {
				tests = append(tests, testFunc{f.Name.Name, stringLiterals(f)})
			}
		}
	}
	return tests, nil
}

func stringLiterals(f *ast.FuncDecl) (all []string) {
	for node := range ast.Preorder(f) {
		if l, ok := node.(*ast.BasicLit); ok && l.Kind == token.STRING {
			all = append(all, strings.ReplaceAll(l.Value[1:len(l.Value)-1], " ", "_"))
		}
	}
	return all
}
