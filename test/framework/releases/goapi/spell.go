package goapi

import (
	"cmp"
	"fmt"
	"go/types"
	"strings"
)

// formerNames maps the types that the standard library has moved to the aliases that remain, which the released lists use.
var formerNames = map[string]string{"encoding/json/jsontext.Value": "encoding/json.RawMessage"}

func (a *API) shorten(path string) string { return strings.TrimPrefix(path, a.module+"/") }

func (a *API) qualify(o types.Object) string {
	if o.Pkg() == nil {
		return o.Name()
	}
	return a.shorten(o.Pkg().Path()) + "." + o.Name()
}

// spell differs from types.TypeString in leaving out what no program depends on: aliases and the names of parameters.
func (a *API) spell(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Pointer:
		return "*" + a.spell(t.Elem())
	case *types.Slice:
		return "[]" + a.spell(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), a.spell(t.Elem()))
	case *types.Map:
		return "map[" + a.spell(t.Key()) + "]" + a.spell(t.Elem())
	case *types.Chan:
		return map[types.ChanDir]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] +
			a.spell(t.Elem())
	case *types.Signature:
		return "func" + a.signature(t)
	case *types.TypeParam:
		return fmt.Sprintf("$%d", t.Index())
	case *types.Named:
		var arguments []string
		for argument := range t.TypeArgs().Types() {
			arguments = append(arguments, a.spell(argument))
		}
		name := a.qualify(t.Obj())
		return cmp.Or(a.exposed[t.Obj()], formerNames[name], name) + bracketed(arguments)
	default:
		if types.Identical(t, types.Universe.Lookup("any").Type()) {
			return "any"
		}
		return types.TypeString(t, func(p *types.Package) string { return a.shorten(p.Path()) })
	}
}

func (a *API) signature(s *types.Signature) string {
	parameters := a.spellEach(s.Params())
	if s.Variadic() {
		last := len(parameters) - 1
		parameters[last] = "..." + strings.TrimPrefix(parameters[last], "[]")
	}
	text := a.typeParameters(s.TypeParams()) + "(" + strings.Join(parameters, ", ") + ")"
	switch results := a.spellEach(s.Results()); len(results) {
	case 0:
		return text
	case 1:
		return text + " " + results[0]
	default:
		return text + " (" + strings.Join(results, ", ") + ")"
	}
}

func (a *API) spellEach(tuple *types.Tuple) (spelled []string) {
	for v := range tuple.Variables() {
		spelled = append(spelled, a.spell(v.Type()))
	}
	return spelled
}

func (a *API) typeParameters(list *types.TypeParamList) string {
	var parameters []string
	for p := range list.TypeParams() {
		parameters = append(parameters, a.spell(p)+" "+a.spell(p.Constraint()))
	}
	return bracketed(parameters)
}

func bracketed(items []string) string {
	if len(items) == 0 {
		return ""
	}
	return "[" + strings.Join(items, ", ") + "]"
}
