package protobuf

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/descriptorpb"
)

// writer prints a source in the order of Confluent's Java client: plain fields, oneofs, groups, messages and enums. Two texts
// that the client prints alike are printed alike here. Messages keep their order, because records name them by position.
type writer struct {
	*source
	// normalize also sorts imports, fields, enum values, reserved numbers and options, and writes all maps as maps.
	normalize bool
	// identity is for a text that is only compared. It drops the differences that a reprint by Java makes within options.
	identity bool
	// omitted has the paths of imports to leave out.
	omitted []string

	out   strings.Builder
	depth int
}

func (w *writer) linef(format string, args ...any) {
	w.out.WriteString(strings.Repeat("  ", w.depth))
	fmt.Fprintf(&w.out, format+"\n", args...)
}

func (w *writer) block(head string, options optionsProto, body func()) {
	w.linef("%s {", head)
	w.depth++
	w.statements(options)
	body()
	w.depth--
	w.linef("}")
}

func (w *writer) statements(options optionsProto) {
	for _, text := range w.options(options) {
		w.linef("option %s;", text)
	}
}

func (w *writer) brackets(options optionsProto) string {
	if texts := w.options(options); len(texts) > 0 {
		return " [" + strings.Join(texts, ", ") + "]"
	}
	return ""
}

func (w *writer) write() string {
	if w.file.GetSyntax() == "editions" {
		w.linef("edition = %q;", strings.TrimPrefix(w.file.GetEdition().String(), "EDITION_"))
	} else {
		w.linef("syntax = %q;", cmp.Or(w.file.GetSyntax(), "proto2"))
	}
	if w.file.GetPackage() != "" {
		w.linef("package %s;", w.file.GetPackage())
	}
	w.imports()
	w.statements(w.file.Options)
	w.body(&messageProto{NestedType: w.file.MessageType, EnumType: w.file.EnumType, Extension: w.file.Extension})
	for _, service := range w.file.Service {
		w.service(service)
	}
	return w.out.String()
}

func (w *writer) imports() {
	var plain, public []string
	isPublic := map[int32]bool{}
	for _, i := range w.file.PublicDependency {
		isPublic[i] = true
	}
	for i, path := range w.file.Dependency {
		if isPublic[int32(i)] {
			public = append(public, "public "+quote(path))
		} else if !slices.Contains(w.omitted, path) {
			plain = append(plain, quote(path))
		}
	}
	all := append(plain, public...)
	if w.normalize {
		slices.Sort(all)
	}
	for _, text := range slices.Compact(all) {
		w.linef("import %s;", text)
	}
}

// inline returns the nested messages of m that its fields declare: groups, and the entries of maps.
func (w *writer) inline(m *messageProto) map[*fieldProto]*messageProto {
	byName, inline := map[string]*messageProto{}, map[*fieldProto]*messageProto{}
	for _, nested := range m.NestedType {
		byName[nested.GetName()] = nested
	}
	for _, f := range slices.Concat(m.Field, m.Extension) {
		nested := byName[lastName(f.GetTypeName())]
		isEntry := nested.GetOptions().GetMapEntry() && len(nested.Field) == 2
		if nested != nil && (isGroup(f) || isEntry || w.normalize && isSpelledOut(nested) && fitsMap(f, nested)) {
			inline[f] = nested
			delete(byName, nested.GetName())
		}
	}
	return inline
}

func (w *writer) body(m *messageProto) {
	var reserved [][2]int32
	for _, r := range m.ReservedRange {
		reserved = append(reserved, [2]int32{r.GetStart(), r.GetEnd() - 1})
	}
	w.reserved(reserved, m.ReservedName)
	inline := w.inline(m)
	w.fields(m, inline)
	for _, r := range m.ExtensionRange {
		w.linef("extensions %s%s;", rangeText(r.GetStart(), r.GetEnd()-1), w.brackets(r.Options))
	}
	for _, f := range m.Extension {
		w.block("extend "+f.GetExtendee(), (*descriptorpb.FieldOptions)(nil), func() { w.field(f, inline[f]) })
	}
	written := map[*messageProto]bool{}
	for _, nested := range inline {
		written[nested] = true
	}
	for _, nested := range m.NestedType {
		if !written[nested] {
			w.block("message "+nested.GetName(), nested.Options, func() { w.body(nested) })
		}
	}
	for _, enum := range m.EnumType {
		w.block("enum "+enum.GetName(), enum.Options, func() { w.enum(enum) })
	}
}

func inRealOneof(f *fieldProto) bool { return f.OneofIndex != nil && !f.GetProto3Optional() }

func (w *writer) fields(m *messageProto, inline map[*fieldProto]*messageProto) {
	all := slices.Clone(m.Field)
	if w.normalize {
		slices.SortStableFunc(all, func(a, b *fieldProto) int { return cmp.Compare(a.GetNumber(), b.GetNumber()) })
	}
	var plain []*fieldProto
	var oneofs []int32
	members := map[int32][]*fieldProto{}
	for _, f := range all {
		i := f.GetOneofIndex()
		if !inRealOneof(f) || i < 0 || int(i) >= len(m.OneofDecl) {
			plain = append(plain, f)
			continue
		}
		if members[i] == nil {
			oneofs = append(oneofs, i)
		}
		members[i] = append(members[i], f)
	}
	w.someFields(plain, inline, false)
	for _, i := range oneofs {
		w.block("oneof "+m.OneofDecl[i].GetName(), m.OneofDecl[i].Options, func() {
			w.someFields(members[i], inline, false)
			w.someFields(members[i], inline, true)
		})
	}
	w.someFields(plain, inline, true)
}

func (w *writer) someFields(all []*fieldProto, inline map[*fieldProto]*messageProto, groups bool) {
	for _, f := range all {
		if isGroup(f) == groups {
			w.field(f, inline[f])
		}
	}
}

func (w *writer) field(f *fieldProto, inline *messageProto) {
	label := strings.ToLower(strings.TrimPrefix(f.GetLabel().String(), "LABEL_")) + " "
	hasNoLabels := w.isProto3() || w.file.GetSyntax() == "editions"
	if inRealOneof(f) || hasNoLabels && label == "optional " && !f.GetProto3Optional() {
		label = ""
	}
	number := strconv.Itoa(int(f.GetNumber())) + w.brackets(f.Options)
	switch {
	case inline == nil:
		w.linef("%s%s %s = %s;", label, typeText(f), f.GetName(), number)
	case isGroup(f):
		w.block(label+"group "+inline.GetName()+" = "+number, inline.Options, func() { w.body(inline) })
	default:
		w.linef("map<%s, %s> %s = %s;", typeText(inline.Field[0]), typeText(inline.Field[1]), f.GetName(), number)
	}
}

func rangeText(first, last int32) string {
	switch {
	case first == last:
		return strconv.Itoa(int(first))
	case last >= int32(protowire.MaxValidNumber): // Java prints all of these as max
		return fmt.Sprintf("%d to max", first)
	}
	return fmt.Sprintf("%d to %d", first, last)
}

func (w *writer) reserved(ranges [][2]int32, names []string) {
	if w.normalize {
		slices.SortFunc(ranges, func(a, b [2]int32) int { return slices.Compare(a[:], b[:]) })
		names = slices.Sorted(slices.Values(names))
	}
	for _, r := range ranges {
		w.linef("reserved %s;", rangeText(r[0], r[1]))
	}
	for _, name := range names {
		w.linef("reserved %s;", quote(name))
	}
}

func (w *writer) enum(enum *enumProto) {
	var reserved [][2]int32
	for _, r := range enum.ReservedRange {
		reserved = append(reserved, [2]int32{r.GetStart(), r.GetEnd()})
	}
	w.reserved(reserved, enum.ReservedName)
	values := slices.Clone(enum.Value)
	if w.normalize && len(values) > 0 {
		sorted := values[1:] // the first is the default
		if w.identity {      // Confluent's registry has stored them sorted all the same
			sorted = values
		}
		slices.SortFunc(sorted, func(a, b *descriptorpb.EnumValueDescriptorProto) int {
			return cmp.Or(cmp.Compare(a.GetNumber(), b.GetNumber()), cmp.Compare(a.GetName(), b.GetName()))
		})
	}
	for _, v := range values {
		w.linef("%s = %d%s;", v.GetName(), v.GetNumber(), w.brackets(v.Options))
	}
}

func (w *writer) service(service *descriptorpb.ServiceDescriptorProto) {
	stream := map[bool]string{true: "stream "}
	w.block("service "+service.GetName(), service.Options, func() {
		for _, m := range service.Method {
			input, output := stream[m.GetClientStreaming()]+m.GetInputType(), stream[m.GetServerStreaming()]+m.GetOutputType()
			w.block(fmt.Sprintf("rpc %s (%s) returns (%s)", m.GetName(), input, output), m.Options, func() {})
		}
	})
}
