// Package goapi lists the exported API of a module, in lines like those of Go's own api/*.txt. A change that breaks
// a program makes a line disappear, and an addition only adds lines.
package goapi

import (
	"fmt"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

// API is what programs can use of a module.
type API struct {
	// Lines has one line for each constant, variable, function, type, field and method.
	Lines []string

	module  string
	aliases map[string]string          // the type that each exported alias stands for
	exposed map[*types.TypeName]string // the alias by which programs know a type of an internal package
}

// Read returns the API of the module in dir. public chooses packages by their paths within the module.
func Read(dir, module string, public func(path string) bool) (*API, error) {
	a := &API{module: module, aliases: map[string]string{}, exposed: map[*types.TypeName]string{}}
	packages, err := load(dir, func(path string) bool { return public(a.shorten(path)) })
	if err != nil {
		return nil, err
	}
	var objects []types.Object
	for _, p := range packages {
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				objects = append(objects, o)
			}
		}
	}
	slices.SortFunc(objects, func(x, y types.Object) int { return strings.Compare(a.qualify(x), a.qualify(y)) })
	for _, o := range objects {
		a.noteAlias(o, packages)
	}
	for _, o := range objects {
		for _, line := range a.describe(o) {
			a.Lines = append(a.Lines, "pkg "+a.shorten(o.Pkg().Path())+", "+line)
		}
	}
	return a, nil
}

var qualifiedName = regexp.MustCompile(`[\w/-][\w./-]*\.[A-Z]\w*`)

// Respell rewrites a line of an earlier version, so that a type may move if it leaves an alias behind.
func (a *API) Respell(line string) string {
	return qualifiedName.ReplaceAllStringFunc(line, func(name string) string {
		if target, ok := a.aliases[name]; ok {
			return target
		}
		return name
	})
}

func (a *API) noteAlias(o types.Object, public []*types.Package) {
	alias, ok := o.(*types.TypeName)
	if !ok || !alias.IsAlias() {
		return
	}
	target, ok := types.Unalias(alias.Type()).(*types.Named)
	if !ok {
		return
	}
	if a.owns(target) && !slices.Contains(public, target.Obj().Pkg()) && a.exposed[target.Obj()] == "" {
		a.exposed[target.Obj()] = a.qualify(alias)
	}
	a.aliases[a.qualify(alias)] = a.spell(target)
}

func (a *API) owns(t *types.Named) bool {
	return t.Obj().Pkg() != nil && strings.HasPrefix(t.Obj().Pkg().Path(), a.module+"/")
}

func (a *API) describe(o types.Object) []string {
	switch o := o.(type) {
	case *types.Const:
		return []string{fmt.Sprintf("const %s %s = %s", o.Name(), a.spell(o.Type()), o.Val().ExactString())}
	case *types.Var:
		return []string{fmt.Sprintf("var %s %s", o.Name(), a.spell(o.Type()))}
	case *types.Func:
		return []string{"func " + o.Name() + a.signature(o.Signature())}
	}
	named, ok := types.Unalias(o.Type()).(*types.Named)
	if !ok || !a.owns(named) {
		return []string{fmt.Sprintf("type %s = %s", o.Name(), a.spell(o.Type()))}
	}
	declared := "type " + o.Name() + a.typeParameters(named.TypeParams())
	switch t := named.Underlying().(type) {
	case *types.Interface:
		return a.describeInterface(declared+" interface", t)
	case *types.Struct:
		return append(a.describeStruct(declared+" struct", t), a.describeMethods(o.Name(), named)...)
	default:
		return append(a.describeMethods(o.Name(), named), declared+" "+a.spell(t))
	}
}

// describeInterface names all methods in one line, which disappears if the interface gains one. That is harmless only
// if programs cannot implement the interface.
func (a *API) describeInterface(declared string, t *types.Interface) (lines []string) {
	var names []string
	for m := range t.Methods() {
		if m.Exported() {
			names = append(names, m.Name())
			lines = append(lines, declared+", "+m.Name()+a.signature(m.Signature()))
		}
	}
	if len(names) < t.NumMethods() {
		return append(lines, declared+", unexported methods")
	}
	return append(lines, declared+" { "+strings.Join(names, ", ")+" }")
}

func (a *API) describeStruct(declared string, t *types.Struct) []string {
	lines := []string{declared}
	if types.Comparable(t) {
		lines = append(lines, declared+", comparable")
	}
	return append(lines, a.describeFields(declared, t)...)
}

func (a *API) describeFields(declared string, t *types.Struct) (lines []string) {
	for f := range t.Fields() {
		inner, isStruct := f.Type().Underlying().(*types.Struct)
		switch {
		case f.Exported() && f.Embedded():
			lines = append(lines, declared+", embedded "+f.Name()+" "+a.spell(f.Type()))
		case f.Exported():
			lines = append(lines, declared+", "+f.Name()+" "+a.spell(f.Type()))
		case f.Embedded() && isStruct: // its exported fields are promoted
			lines = append(lines, a.describeFields(declared, inner)...)
		}
	}
	return lines
}

// describeMethods includes promoted methods.
func (a *API) describeMethods(name string, t *types.Named) (lines []string) {
	ofValue := types.NewMethodSet(t)
	for m := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		if !m.Obj().Exported() {
			continue
		}
		receiver := name
		if ofValue.Lookup(nil, m.Obj().Name()) == nil {
			receiver = "*" + name
		}
		lines = append(lines, fmt.Sprintf("method (%s) %s%s", receiver, m.Obj().Name(), a.signature(m.Type().(*types.Signature))))
	}
	return lines
}
