package goapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// source is a package as `go list` describes it.
type source struct {
	ImportPath, Name, Dir string
	GoFiles               []string
	ImportMap             map[string]string
	DepOnly               bool
}

// loader type-checks declarations from source. The compiler's export data would cost a build whenever the tests have
// other flags, and `go test` would not know which files its cached result depends on.
type loader struct {
	sources   map[string]*source
	checked   map[string]*types.Package
	positions *token.FileSet
}

// load returns the packages of the module in dir that public accepts by their import paths.
func load(dir string, public func(path string) bool) ([]*types.Package, error) {
	sources, err := listSources(dir)
	if err != nil {
		return nil, err
	}
	l := loader{map[string]*source{}, map[string]*types.Package{"unsafe": types.Unsafe}, token.NewFileSet()}
	for _, s := range sources {
		l.sources[s.ImportPath] = s
	}
	var packages []*types.Package
	for _, s := range sources {
		if s.DepOnly || s.Name == "main" || !public(s.ImportPath) {
			continue
		}
		p, err := l.check(s.ImportPath)
		if err != nil {
			return nil, err
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// listSources fixes the platform, so that every machine finds the same API.
func listSources(dir string) (sources []*source, _ error) {
	list := exec.Command("go", "list", "-deps", "-buildvcs=false", "-json=ImportPath,Name,Dir,GoFiles,ImportMap,DepOnly", "./...")
	list.Dir = dir
	list.Env = append(os.Environ(), "GOOS=linux", "GOARCH=amd64", "CGO_ENABLED=0")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		s := new(source)
		if err := decoder.Decode(s); err != nil {
			return nil, err
		}
		sources = append(sources, s)
	}
	return sources, nil
}

func (l loader) check(path string) (*types.Package, error) {
	if p := l.checked[path]; p != nil {
		return p, nil
	}
	s := l.sources[path]
	imports := importer{l, s, map[string]bool{}}
	var files []*ast.File
	for _, name := range s.GoFiles {
		file, err := parser.ParseFile(l.positions, filepath.Join(s.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		imports.noteNeeded(file)
		files = append(files, file)
	}
	config := types.Config{IgnoreFuncBodies: true, Importer: imports, Sizes: types.SizesFor("gc", "amd64")}
	p, err := config.Check(path, l.positions, files, nil)
	l.checked[path] = p
	return p, err
}

// importer resolves the imports of one package. Those that only function bodies use are empty, so that most
// dependencies are never read.
type importer struct {
	loader
	from   *source
	needed map[string]bool // by path
}

// noteNeeded notes the imports that the declarations of a file refer to.
func (i importer) noteNeeded(file *ast.File) {
	used := map[string]bool{".": true}
	ast.Inspect(file, func(node ast.Node) bool {
		if selector, ok := node.(*ast.SelectorExpr); ok {
			used[types.ExprString(selector.X)] = true
		}
		_, isBody := node.(*ast.BlockStmt)
		return !isBody
	})
	for _, spec := range file.Imports {
		s := i.source(strings.Trim(spec.Path.Value, `"`))
		name := s.Name
		if spec.Name != nil {
			name = spec.Name.Name
		}
		if used[name] {
			i.needed[s.ImportPath] = true
		}
	}
}

func (i importer) Import(path string) (*types.Package, error) {
	s := i.source(path)
	if i.needed[s.ImportPath] {
		return i.check(s.ImportPath)
	}
	empty := types.NewPackage(s.ImportPath, s.Name)
	empty.MarkComplete()
	return empty, nil
}

// source also finds the packages that the standard library vendors.
func (i importer) source(path string) *source { return i.sources[cmp.Or(i.from.ImportMap[path], path)] }
