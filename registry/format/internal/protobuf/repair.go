package protobuf

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// enumScope ends the name of a message that only exists to give an enum's values a scope of their own.
const enumScope = "_EnumScope"

// renamed and a number follow a name that was taken.
const renamed = "__"

// repairer makes a descriptor of a source whose names are resolved. It keeps what the encoding of a record depends on.
type repairer struct {
	*source
	imported *imports
	// moved has the new full names of enums.
	moved map[string]string
	// entries has the messages that the text marks as the entries of maps.
	entries map[string]*messageProto
	// fault is the first one after which no client can use the schema.
	fault error
}

// repair changes s, and returns the first fault that makes the schema useless to clients.
func repair(s *source, imported *imports) error {
	r := repairer{source: s, imported: imported, moved: map[string]string{}, entries: map[string]*messageProto{}}
	r.dependencies()
	s.file.Options, s.file.Service = nil, nil
	s.eachScope(r.declarations)
	s.eachScope(r.uses)
	return r.fault
}

func (r *repairer) dependencies() {
	public := map[string]bool{}
	for _, i := range r.file.PublicDependency {
		if i >= 0 && int(i) < len(r.file.Dependency) {
			public[r.file.Dependency[i]] = true
		}
	}
	r.file.Dependency, r.file.PublicDependency, r.file.WeakDependency = r.imported.paths, nil, nil
	for i, path := range r.imported.paths {
		if public[path] {
			r.file.PublicDependency = append(r.file.PublicDependency, int32(i))
		}
	}
}

// names are those that one scope has.
type names map[string]bool

// claim makes a name unique.
func (taken names) claim(name *string) {
	for taken[*name] {
		*name += renamed + strconv.Itoa(len(taken))
	}
	taken[*name] = true
}

func (r *repairer) declarations(scope string, m *messageProto) {
	isEntry := isSpelledOut(m) || m.GetOptions().GetMapEntry()
	m.Options, m.ReservedRange, m.ReservedName = nil, nil, nil
	if isEntry {
		m.Options, r.entries[scope] = &descriptorpb.MessageOptions{MapEntry: new(true)}, m
	}
	for _, extensions := range m.ExtensionRange {
		extensions.Options = nil
	}
	if strings.HasSuffix(m.GetName(), enumScope) && m.Field == nil && len(m.EnumType) == 1 { // it is repaired already
		return
	}
	taken := names{}
	for _, nested := range m.NestedType {
		nested.Name = r.typeName(nested, nested.GetName(), taken)
	}
	for _, enum := range m.EnumType {
		enum.Name = r.typeName(enum, enum.GetName(), taken)
	}
	r.fields(m, taken)
	r.oneofs(m, taken)
	r.enums(scope, m, taken)
}

func (r *repairer) typeName(declaration proto.Message, name string, taken names) *string {
	if taken[name] {
		r.fault = cmp.Or(r.fault, r.errorf(declaration, "type %s is declared twice", name))
	}
	taken.claim(&name)
	return &name
}

func (r *repairer) fields(m *messageProto, taken names) {
	numbers, own := map[int32]bool{}, names{}
	m.Field = slices.DeleteFunc(m.Field, func(f *fieldProto) bool {
		f.Name = new(f.GetName())
		switch number := f.GetNumber(); {
		case numbers[number] || !protowire.Number(number).IsValid():
			r.fault = cmp.Or(r.fault, r.errorf(f, "field %s needs a valid number of its own, and has %d", f.GetName(), number))
			return true
		case own[f.GetName()]:
			r.fault = cmp.Or(r.fault, r.errorf(f, "message %s has two fields named %s", m.GetName(), f.GetName()))
		}
		numbers[f.GetNumber()], own[f.GetName()] = true, true
		taken.claim(f.Name)
		return false
	})
}

// oneofs drops those without a field.
func (r *repairer) oneofs(m *messageProto, taken names) {
	used := map[int32]bool{}
	for _, f := range m.Field {
		used[f.GetOneofIndex()] = used[f.GetOneofIndex()] || f.OneofIndex != nil
	}
	var kept []*descriptorpb.OneofDescriptorProto
	places := map[int32]*int32{}
	for i, oneof := range m.OneofDecl {
		if used[int32(i)] {
			places[int32(i)] = new(int32(len(kept)))
			kept = append(kept, &descriptorpb.OneofDescriptorProto{Name: new(oneof.GetName())})
			taken.claim(kept[len(kept)-1].Name)
		}
	}
	m.OneofDecl = kept
	for _, f := range m.Field {
		if f.OneofIndex != nil {
			f.OneofIndex = places[*f.OneofIndex]
		}
	}
}

// enums moves an enum into a message of its own if a value's name is taken, as UNKNOWN often is by a sibling.
func (r *repairer) enums(scope string, m *messageProto, taken names) {
	m.EnumType = slices.DeleteFunc(m.EnumType, func(enum *enumProto) bool {
		r.values(enum)
		isTaken := func(v *descriptorpb.EnumValueDescriptorProto) bool { return taken[v.GetName()] }
		if slices.ContainsFunc(enum.Value, isTaken) {
			own := &messageProto{Name: new(enum.GetName() + enumScope), EnumType: []*enumProto{enum}}
			m.NestedType = append(m.NestedType, own)
			r.moved[scope+"."+enum.GetName()] = scope + "." + own.GetName() + "." + enum.GetName()
			return true
		}
		for _, v := range enum.Value {
			taken[v.GetName()] = true
		}
		return false
	})
}

// values gives an enum the zero, the option for aliases and the distinct names that the runtime demands.
func (r *repairer) values(enum *enumProto) {
	enum.Options, enum.ReservedRange, enum.ReservedName = nil, nil, nil
	switch zero := slices.IndexFunc(enum.Value, func(v *descriptorpb.EnumValueDescriptorProto) bool { return v.GetNumber() == 0 }); {
	case r.isProto3() && zero >= 0:
		enum.Value[0], enum.Value[zero] = enum.Value[zero], enum.Value[0]
	case r.isProto3() || len(enum.Value) == 0:
		unspecified := &descriptorpb.EnumValueDescriptorProto{Name: new(enum.GetName() + "_UNSPECIFIED"), Number: new(int32(0))}
		enum.Value = slices.Insert(enum.Value, 0, unspecified)
	}
	numbers, folded := map[int32]bool{}, names{}
	for i, v := range enum.Value {
		key := v.GetName()
		if r.isProto3() { // where neither case nor the enum's name as a prefix tells two apart
			key = strings.TrimPrefix(fold(key), fold(enum.GetName()))
		}
		if folded[key] || v.GetName() == enum.GetName() {
			v.Name = new(v.GetName() + renamed + strconv.Itoa(i))
		}
		if numbers[v.GetNumber()] {
			enum.Options = &descriptorpb.EnumOptions{AllowAlias: new(true)}
		}
		v.Options, numbers[v.GetNumber()], folded[key] = nil, true, true
	}
}

func fold(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

func (r *repairer) uses(scope string, m *messageProto) {
	for _, f := range slices.Concat(m.Field, m.Extension) {
		f.Options, f.DefaultValue = nil, nil
		if r.isProto3() && f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REQUIRED {
			r.fault = cmp.Or(r.fault, r.errorf(f, "field %s is required, which proto3 does not allow", f.GetName()))
			f.Label = descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum()
		}
		name := f.GetTypeName()
		if entry := r.entries[name]; entry != nil && (name != scope+"."+entry.GetName() || !fitsMap(f, entry)) {
			entry.Options = nil // it is an ordinary message then
		}
		switch enum, isImported := r.imported.types[name].(protoreflect.EnumDescriptor); {
		case r.moved[name] != "":
			f.TypeName = new(r.moved[name])
		case isImported && enum.IsClosed() && r.isProto3():
			f.Type, f.TypeName = descriptorpb.FieldDescriptorProto_TYPE_INT32.Enum(), nil
		case isImported:
			f.TypeName = new("." + string(enum.FullName()))
		}
	}
}
