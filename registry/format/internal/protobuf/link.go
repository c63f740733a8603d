package protobuf

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/cpnode/cpnode/registry/format/internal/document"
)

// Confluent's registry does not compile a schema. It only checks the syntax, and that each type is declared somewhere. Its
// own converters rely on that: they use options without importing them. What the compiler rejects is therefore linked here.
// Its text keeps all options, and its descriptor is repaired until the runtime can read records with it.

var errEditions = errors.New("a file of an edition must compile")

// looseLinker has the files that are built so far. Several of them may declare the same type.
type looseLinker struct {
	files  map[string]protoreflect.FileDescriptor
	types  map[string][]protoreflect.Descriptor // by full name after a dot
	digits looseDigits
}

// parseLoosely is Parse for a schema that does not compile. Unless stored is set, it rejects what no client can use.
func parseLoosely(text string, references []document.Named, stored bool) (*Schema, error) {
	l := looseLinker{files: map[string]protoreflect.FileDescriptor{}, types: map[string][]protoreflect.Descriptor{}, digits: looseDigits{}}
	for _, reference := range references {
		if err := l.add(reference.Name, reference.Text); err != nil {
			return nil, fmt.Errorf("reference %q: %w", reference.Name, err)
		}
	}
	root, imported, err := l.open(rootPath, text)
	if err != nil {
		return nil, err
	}
	if root.file.GetSyntax() == "editions" { // their options decide the encoding, and Confluent's registry takes none
		return nil, errEditions
	}
	s := &Schema{canonical: (&writer{source: root}).write(), loose: true, digits: l.digits}
	eachMessage(root.file.MessageType, func(m *messageProto) { s.countsMaps = s.countsMaps || isSpelledOut(m) })
	if fault := repair(root, imported); fault != nil && !stored {
		return nil, fault
	}
	// What is stored is the canonical text, so that is what records are read with.
	s.file, err = l.build(rootPath, s.canonical)
	return s, err
}

func (l *looseLinker) add(path, text string) error {
	if strings.HasPrefix(path, "google/protobuf/") && l.file(path) != nil {
		return nil
	}
	file, err := l.build(path, text)
	if err == nil {
		l.register(file)
	}
	return err
}

func (l *looseLinker) register(file protoreflect.FileDescriptor) {
	l.files[file.Path()] = file
	eachType(file, func(d protoreflect.Descriptor) {
		name := "." + string(d.FullName())
		if scope := d.Parent(); strings.HasSuffix(string(scope.Name()), enumScope) { // importers know it by its own name
			name = "." + string(scope.FullName().Parent().Append(d.Name()))
		}
		l.types[name] = append(l.types[name], d)
	})
}

type container interface {
	Messages() protoreflect.MessageDescriptors
	Enums() protoreflect.EnumDescriptors
}

func eachType(in container, visit func(protoreflect.Descriptor)) {
	for i := range in.Enums().Len() {
		visit(in.Enums().Get(i))
	}
	for i := range in.Messages().Len() {
		visit(in.Messages().Get(i))
		eachType(in.Messages().Get(i), visit)
	}
}

// file returns a reference or a built-in file, or nil.
func (l *looseLinker) file(path string) protoreflect.FileDescriptor {
	if l.files[path] != nil {
		return l.files[path]
	}
	if text, ok := confluentFiles[path]; ok {
		_ = l.add(path, text) // they are valid
	} else if file, err := protoregistry.GlobalFiles.FindFileByPath(path); err == nil && isGoogles(path) {
		l.register(file)
	}
	return l.files[path]
}

// imports is what one file uses of others. It is the runtime's resolver for that file.
type imports struct {
	files map[string]protoreflect.FileDescriptor
	paths []string
	types map[string]protoreflect.Descriptor
}

func (i *imports) add(file protoreflect.FileDescriptor) {
	if i.files[file.Path()] == nil {
		i.files[file.Path()], i.paths = file, append(i.paths, file.Path())
	}
}

func (i *imports) FindFileByPath(path string) (protoreflect.FileDescriptor, error) {
	if i.files[path] == nil {
		return nil, protoregistry.NotFound
	}
	return i.files[path], nil
}

func (i *imports) FindDescriptorByName(name protoreflect.FullName) (protoreflect.Descriptor, error) {
	if d := i.types["."+string(name)]; d != nil {
		return d, nil
	}
	return nil, protoregistry.NotFound
}

// open reads a file, and replaces the names of the types that it uses by full ones.
func (l *looseLinker) open(path, text string) (*source, *imports, error) {
	s, err := readSource(path, text)
	if err != nil {
		return nil, nil, err
	}
	n := namer{looseLinker: l, source: s, own: map[string]bool{}}
	n.imported = &imports{files: map[string]protoreflect.FileDescriptor{}, types: map[string]protoreflect.Descriptor{}}
	for _, dependency := range s.file.Dependency {
		if file := l.file(dependency); file != nil {
			n.imported.add(file)
		} else {
			n.missing = cmp.Or(n.missing, dependency)
		}
	}
	n.qualifyAll()
	return s, n.imported, n.err
}

// namer resolves the names of one file.
type namer struct {
	*looseLinker
	source   *source
	own      map[string]bool
	imported *imports
	missing  string // the first import that is unknown
	err      error
}

func (n *namer) qualifyAll() {
	n.source.eachScope(func(scope string, m *messageProto) {
		n.own[scope] = m.Name != nil
		for _, enum := range m.EnumType {
			n.own[scope+"."+enum.GetName()] = true
		}
	})
	n.source.eachScope(func(scope string, m *messageProto) {
		for _, f := range slices.Concat(m.Field, m.Extension) {
			f.TypeName, f.Extendee = n.qualify(f, scope, f.TypeName), n.qualify(f, scope, f.Extendee)
		}
	})
	scope := strings.TrimSuffix("."+n.source.file.GetPackage(), ".")
	for _, service := range n.source.file.Service {
		for _, m := range service.Method {
			m.InputType, m.OutputType = n.qualify(m, scope, m.InputType), n.qualify(m, scope, m.OutputType)
		}
	}
}

func (n *namer) qualify(user proto.Message, scope string, name *string) *string {
	if name == nil || n.err != nil {
		return name
	}
	if strings.HasPrefix(*name, ".") {
		scope = ""
	}
	for {
		if full := scope + "." + strings.TrimPrefix(*name, "."); n.own[full] || n.use(full) {
			return &full
		}
		if scope == "" {
			break
		}
		scope = scope[:strings.LastIndexByte(scope, '.')]
	}
	n.err = n.source.errorf(user, "unknown type %s: declare it, or add a reference", *name)
	if n.missing != "" {
		n.err = n.source.errorf(user, "unknown type %s, and import %q is unknown: add a reference with that name", *name, n.missing)
	}
	return name
}

// use looks for a type in the imports, then in all references, and then in the built-in files.
func (n *namer) use(name string) bool {
	if n.imported.types[name] != nil {
		return true
	}
	if n.types[name] == nil {
		n.file(builtInPathOf(name))
	}
	all := n.types[name]
	if all == nil {
		return false
	}
	isImported := func(d protoreflect.Descriptor) bool { return n.imported.files[d.ParentFile().Path()] == d.ParentFile() }
	d := all[max(slices.IndexFunc(all, isImported), 0)]
	n.imported.types[name], n.imported.types["."+string(d.FullName())] = d, d
	n.imported.add(d.ParentFile())
	return true
}

func (l *looseLinker) build(path, text string) (protoreflect.FileDescriptor, error) {
	s, imported, err := l.open(path, text)
	if err != nil {
		return nil, err
	}
	l.digits.add(s)
	_ = repair(s, imported) // only a stored schema has a fault here
	file, err := protodesc.NewFile(s.file, imported)
	if err != nil { // extensions are the one thing that a repair leaves unchecked
		s.eachScope(func(_ string, m *messageProto) { m.Extension, m.ExtensionRange = nil, nil })
		file, err = protodesc.NewFile(s.file, imported)
	}
	if err != nil {
		return nil, plain(err)
	}
	return file, nil
}
