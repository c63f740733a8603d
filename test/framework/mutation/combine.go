package mutation

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/test/framework/overlay"
)

// selector is the environment variable that names the mutation to activate in a combined build.
const selector = "CPNODE_MUTATION"

// combination is one build that holds many mutations, because compiling each takes far longer than testing it. A mutated
// function is added as a copy, and the original calls that copy if selector names its mutation.
type combination struct {
	dir     string // for its test binaries
	overlay string
	has     map[string]bool // by the names of rows
}

// combine takes the rows that a test must catch, and whose change lies within one function. It must run in the module root.
func combine(dir string, rows []Row) (*combination, error) {
	c, files := &combination{dir: dir, has: map[string]bool{}}, map[string]*combinedFile{}
	for i, r := range rows {
		if _, ok := r.By.(Test); !ok {
			continue
		}
		mutated, err := Change(r).Apply()
		if err == nil && files[r.File] == nil {
			files[r.File], err = parseCombinedFile(r.File)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", r.Name, err)
		}
		c.has[r.Name] = files[r.File].add(i, r.Name, string(mutated))
	}
	var changes []overlay.Change
	for path, f := range files {
		changes = append(changes, overlay.Change{File: path, Old: f.code, New: f.String()})
	}
	var err error
	c.overlay, err = overlay.Write(dir, "", changes...)
	return c, err
}

// combinedFile is a source file, and the text that its mutations add.
type combinedFile struct {
	code     string
	syntax   *ast.File
	inserted map[int]string // by offset in code
}

func parseCombinedFile(path string) (*combinedFile, error) {
	code, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	syntax, err := parser.ParseFile(token.NewFileSet(), path, code, parser.SkipObjectResolution)
	return &combinedFile{code: string(code), syntax: syntax, inserted: map[int]string{}}, err
}

func (f *combinedFile) offset(p token.Pos) int { return int(p - f.syntax.FileStart) }

// add reports whether it could add the mutation that turns the file into mutated. Its number keeps identifiers apart.
func (f *combinedFile) add(number int, name, mutated string) bool {
	function, body := f.changedFunction(mutated)
	if function == nil {
		return false
	}
	active, copied := fmt.Sprint("mutationActive", number), fmt.Sprint("mutated", number)
	call, ok := callOf(function, copied)
	if !ok || strings.Contains(body, "recover()") { // recover has no effect one call further down
		return false
	}
	opening := f.offset(function.Body.Lbrace)
	signature := f.code[f.offset(function.Pos()):f.offset(function.Name.Pos())] + copied + f.code[f.offset(function.Name.End()):opening]
	f.inserted[f.offset(f.syntax.Name.End())] = `; import mutationOS "os"`
	f.inserted[opening+1] += fmt.Sprintf("if %s { %s }; ", active, call)
	f.inserted[len(f.code)] += fmt.Sprintf("\nvar %s = mutationOS.Getenv(%q) == %q\n\n%s%s\n", active, selector, name, signature, body)
	return true
}

// changedFunction returns the function outside whose body nothing differs in mutated, and its body there.
func (f *combinedFile) changedFunction(mutated string) (*ast.FuncDecl, string) {
	for _, declaration := range f.syntax.Decls {
		function, ok := declaration.(*ast.FuncDecl)
		if !ok || function.Body == nil {
			continue
		}
		rest, sameBefore := strings.CutPrefix(mutated, f.code[:f.offset(function.Body.Lbrace)])
		body, sameAfter := strings.CutSuffix(rest, f.code[f.offset(function.Body.End()):])
		if !sameBefore || !sameAfter {
			continue
		}
		if _, err := parser.ParseExpr("func()" + body); err == nil {
			return function, body
		}
	}
	return nil, ""
}

// callOf returns statements that call another function with this one's arguments, and return. They must all have names.
func callOf(function *ast.FuncDecl, other string) (string, bool) {
	if function.Recv != nil {
		receiver, named := argumentsOf(function.Recv)
		if !named {
			return "", false
		}
		other = receiver + "." + other
	}
	arguments, named := argumentsOf(function.Type.Params)
	if !named || function.Type.TypeParams != nil {
		return "", false
	}
	if function.Type.Results == nil {
		return fmt.Sprintf("%s(%s); return", other, arguments), true
	}
	return fmt.Sprintf("return %s(%s)", other, arguments), true
}

func argumentsOf(parameters *ast.FieldList) (list string, named bool) {
	var names []string
	for _, field := range parameters.List {
		for _, name := range field.Names {
			names = append(names, name.Name)
		}
		if _, variadic := field.Type.(*ast.Ellipsis); variadic {
			list = "..."
		}
	}
	return strings.Join(names, ", ") + list, len(names) == parameters.NumFields() && !slices.Contains(names, "_")
}

// String returns the file with all that was added. The original lines keep their numbers.
func (f *combinedFile) String() string {
	code := f.code
	for _, at := range slices.Backward(slices.Sorted(maps.Keys(f.inserted))) {
		code = code[:at] + f.inserted[at] + code[at:]
	}
	return code
}
