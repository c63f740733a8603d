package protobuf

import (
	"cmp"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/cpnode/cpnode/registry/format/internal/compare"
)

type (
	message = protoreflect.MessageDescriptor
	field   = protoreflect.FieldDescriptor
)

// readAs maps a type to the one that stands for all that can read it.
var readAs = map[protoreflect.Kind]protoreflect.Kind{
	protoreflect.Int32Kind:    protoreflect.Int64Kind,
	protoreflect.Uint32Kind:   protoreflect.Int64Kind,
	protoreflect.Uint64Kind:   protoreflect.Int64Kind,
	protoreflect.BoolKind:     protoreflect.Int64Kind,
	protoreflect.EnumKind:     protoreflect.Int64Kind,
	protoreflect.Sint32Kind:   protoreflect.Sint64Kind,
	protoreflect.Sfixed32Kind: protoreflect.Fixed32Kind,
	protoreflect.Sfixed64Kind: protoreflect.Fixed64Kind,
	protoreflect.StringKind:   protoreflect.BytesKind,
}

// Incompatibilities applies "Updating A Message Type" of the Protobuf language guide. Fields are matched by number.
// Messages are matched by name, so the reader needs the writer's package and all its messages.
func (s *Schema) Incompatibilities(writer *Schema) []string {
	var c comparison
	if s.file.Package() != writer.file.Package() {
		var problems compare.Problems
		problems.Addf("package", "the reader's is %q and the writer's is %q", s.file.Package(), writer.file.Package())
		return c.Report(problems)
	}
	return c.Report(c.messages(s.file.Messages(), writer.file.Messages()))
}

type comparison struct{ compare.Pairs[message] }

func (c *comparison) messages(readers, writers protoreflect.MessageDescriptors) (problems compare.Problems) {
	byName := map[protoreflect.Name]message{}
	for i := range readers.Len() {
		byName[readers.Get(i).Name()] = readers.Get(i)
	}
	for i := range writers.Len() {
		writer := writers.Get(i)
		name, reader := string(writer.Name()), byName[writer.Name()]
		switch {
		case writer.IsMapEntry(): // compared with its field
		case strings.HasSuffix(name, enumScope): // no text declares it
		case reader == nil:
			problems.Addf(name, "the reader is missing this message")
		default:
			problems.Add(name, c.Compare(reader, writer, c.fields))
			problems.Add(name, c.messages(reader.Messages(), writer.Messages()))
		}
	}
	return problems
}

// byNumber indexes fields, which the compiler's descriptors search one by one.
func byNumber(m message) map[protoreflect.FieldNumber]field {
	fields := map[protoreflect.FieldNumber]field{}
	for i := range m.Fields().Len() {
		fields[m.Fields().Get(i).Number()] = m.Fields().Get(i)
	}
	return fields
}

func (c *comparison) fields(reader, writer message) (problems compare.Problems) {
	if !c.Spend(reader.Fields().Len() + writer.Fields().Len()) {
		return nil
	}
	read, written := byNumber(reader), byNumber(writer)
	for i := range reader.Fields().Len() {
		r := reader.Fields().Get(i)
		w := written[r.Number()]
		if required(r) && (w == nil || !required(w)) {
			problems.Addf(string(r.Name()), "the reader requires field %d, and the writer does not", r.Number())
		} else if w != nil {
			problems.Add(string(r.Name()), c.field(r, w))
		}
	}
	kept := keptOneofs(reader, written)
	for i := range writer.Fields().Len() {
		w := writer.Fields().Get(i)
		switch {
		case read[w.Number()] != nil:
		case required(w):
			problems.Addf(string(w.Name()), "the reader is missing the required field %d", w.Number())
		case inOneof(w) && kept[w.ContainingOneof().Name()]:
			problems.Addf(string(w.Name()), "the reader is missing field %d of oneof %s", w.Number(), w.ContainingOneof().Name())
		}
	}
	for i := range reader.Oneofs().Len() {
		problems.Add("", movedIntoOneof(reader.Oneofs().Get(i), written))
	}
	return problems
}

// keptOneofs returns the names of the oneofs that the reader has, or has a field of. Any other is removed as a whole.
func keptOneofs(reader message, written map[protoreflect.FieldNumber]field) map[protoreflect.Name]bool {
	kept := map[protoreflect.Name]bool{}
	for i := range reader.Fields().Len() {
		r := reader.Fields().Get(i)
		for _, f := range []field{r, written[r.Number()]} {
			if f != nil && inOneof(f) {
				kept[f.ContainingOneof().Name()] = true
			}
		}
	}
	return kept
}

func required(f field) bool { return f.Cardinality() == protoreflect.Required }
func repeated(f field) bool { return f.Cardinality() == protoreflect.Repeated }
func inOneof(f field) bool  { return f.ContainingOneof() != nil && !f.ContainingOneof().IsSynthetic() }

func wireKind(f field) protoreflect.Kind { return cmp.Or(readAs[f.Kind()], f.Kind()) }

func typeName(f field) string {
	switch {
	case f.IsMap():
		return "map"
	case f.Message() != nil:
		return string(f.Message().FullName())
	}
	return f.Kind().String()
}

// localName omits the package: a message may move to or from an import.
func localName(m message) string {
	return strings.TrimPrefix(string(m.FullName()), string(m.ParentFile().Package())+".")
}

func (c *comparison) field(r, w field) compare.Problems {
	// A map is a repeated message of a key and a value, whose name follows the field's.
	renamed := r.Message() != nil && w.Message() != nil && !r.IsMap() && !w.IsMap() && localName(r.Message()) != localName(w.Message())
	switch {
	case wireKind(r) != wireKind(w) || renamed:
		return compare.Problemf("field %d is %s for the reader and %s for the writer", r.Number(), typeName(r), typeName(w))
	case r.Message() != nil && (!declared(r.Message()) || !declared(w.Message())):
		return c.Compare(r.Message(), w.Message(), c.fields)
	case repeated(r) && !w.HasPresence(): // a list of at most one
	case repeated(r) != repeated(w) && r.Message() == nil && wireKind(r) != protoreflect.BytesKind:
		return compare.Problemf("field %d is a number that is repeated in only one of the schemas", r.Number())
	}
	return nil
}

// movedIntoOneof finds fields of a reader's oneof that the writer can set together. The reader would keep only one.
func movedIntoOneof(oneof protoreflect.OneofDescriptor, written map[protoreflect.FieldNumber]field) (problems compare.Problems) {
	var first field
	for i := range oneof.Fields().Len() {
		w := written[oneof.Fields().Get(i).Number()]
		switch {
		case w == nil:
		case first == nil:
			first = w
		case !inOneof(w) || w.ContainingOneof() != first.ContainingOneof():
			problems.Addf(string(w.Name()), "the writer can set it together with %s, and the reader has both in oneof %s",
				first.Name(), oneof.Name())
		}
	}
	return problems
}

// declared reports whether comparison.messages reaches m by itself.
func declared(m message) bool { return !m.IsMapEntry() && m.ParentFile().Path() == rootPath }
