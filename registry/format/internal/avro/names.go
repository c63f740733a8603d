package avro

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/registry/format/internal/document"
)

// maxNameBytes bounds a full name. A namespace is inherited, so a long one would be copied for every type in it.
const maxNameBytes = 1000

// validName also takes letters outside ASCII, as Java does.
var validName = regexp.MustCompile(`^[\pL_][\pL\p{Nd}_]*$`)

func qualify(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

func split(fullName string) (namespace, name string) {
	dot := strings.LastIndexByte(fullName, '.')
	return fullName[:max(dot, 0)], fullName[dot+1:]
}

// fullNameOf returns the name that v defines within a namespace.
func fullNameOf(v *document.Value, namespace string) string {
	if own, ok := v.StringMember("namespace"); ok {
		namespace = own
	}
	name, _ := v.StringMember("name")
	return qualify(name, namespace)
}

func (b *builder) checkName(v *document.Value, name string) error {
	if name == "" || !b.lenient && !validName.MatchString(name) {
		return cmp.Or(v.Member("name"), v).Errorf("name %q must be a letter or _, followed by letters, digits or _", name)
	}
	return nil
}

// declaration is where a text defines a named type. Java's parser lets a use precede it.
type declaration struct {
	source    *document.Value
	namespace string
}

// declare finds the declarations in a type.
func (b *builder) declare(v *document.Value, namespace string) {
	if v == nil {
		return
	}
	switch kind, _ := v.StringMember("type"); {
	case v.Kind == document.Array:
		for _, branch := range v.Children {
			b.declare(branch, namespace)
		}
	case kind == "array":
		b.declare(v.Member("items"), namespace)
	case kind == "map":
		b.declare(v.Member("values"), namespace)
	case slices.Contains(namedKinds, kind):
		b.declareNamed(v, namespace)
	}
}

func (b *builder) declareNamed(v *document.Value, namespace string) {
	fullName := fullNameOf(v, namespace)
	if len(fullName) > maxNameBytes { // define rejects it
		return
	}
	if b.declared[fullName] == nil {
		b.declared[fullName] = &declaration{v, namespace}
	}
	if fields := v.Member("fields"); fields != nil {
		namespace, _ = split(fullName)
		for _, f := range fields.Children {
			b.declare(f.Member("type"), namespace)
		}
	}
}

// sameEncoding reports whether two definitions of a name describe the same bytes. Named types in them are compared by
// name, since each has been checked against its own first definition.
func sameEncoding(a, b *node) bool {
	sameField := func(a, b field) bool { return a.name == b.name && sameUse(a.typ, b.typ) }
	return a.kind == b.kind && a.size == b.size && slices.Equal(a.symbols, b.symbols) && slices.EqualFunc(a.fields, b.fields, sameField) &&
		a.logical == b.logical && a.scale == b.scale && slices.EqualFunc(a.branches, b.branches, sameUse) &&
		(a.element == nil || sameUse(a.element, b.element))
}

func sameUse(a, b *node) bool {
	if a.name != "" || b.name != "" {
		return a.fullName == b.fullName
	}
	return sameEncoding(a, b)
}
