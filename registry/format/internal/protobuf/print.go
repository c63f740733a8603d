package protobuf

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jhump/protoreflect/v2/protoprint"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Field numbers of descriptor.proto, of which the path of a source location consists.
const (
	fileMessages  = 4
	messageFields = 2
	messageNested = 3
)

// style is how a file is printed.
type style struct {
	normalize bool
	// spellOutMaps writes the entry of a map as a nested message wherever that affects the position of another.
	spellOutMaps bool
}

// printFile returns .proto text that depends on the descriptor and the style alone.
// Messages keep their order even if normalize is set, because records name their message by its position.
func printFile(file protoreflect.FileDescriptor, how style) (text string, err error) {
	defer func() {
		// The printer panics on options that it cannot represent.
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the schema cannot be written as .proto text: %v", cause)
		}
	}()
	descriptor := protodesc.ToFileDescriptorProto(file)
	if how.normalize {
		sortElements(descriptor)
	}
	if how.spellOutMaps {
		eachMessage(descriptor.MessageType, spellOutMaps)
	}
	var order layout
	for i, message := range descriptor.MessageType {
		order.message(message, []int32{fileMessages, int32(i)})
	}
	descriptor.SourceCodeInfo = &descriptorpb.SourceCodeInfo{Location: order.locations}
	ordered, err := protodesc.NewFile(descriptor, importsOf(file))
	if err != nil {
		return "", err
	}
	var out strings.Builder
	printer := protoprint.Printer{Compact: true, ForceFullyQualifiedNames: true}
	err = printer.PrintProtoFile(ordered, &out)
	return withoutPlusInExponents(out.String()), err
}

var stringOrExponent = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\de\+`)

// withoutPlusInExponents writes 1e+30 as 1e30, since Confluent's Java client cannot read the former.
func withoutPlusInExponents(text string) string {
	if !strings.Contains(text, "e+") {
		return text
	}
	return stringOrExponent.ReplaceAllStringFunc(text, func(match string) string { return strings.TrimSuffix(match, "+") })
}

// spellOutMaps turns the entries of m's maps into messages that the printer does not recognize, if one precedes another message.
func spellOutMaps(m *descriptorpb.DescriptorProto) {
	isEntry := func(nested *descriptorpb.DescriptorProto) bool { return nested.GetOptions().GetMapEntry() }
	entries := slices.DeleteFunc(slices.Clone(m.NestedType), func(nested *descriptorpb.DescriptorProto) bool { return !isEntry(nested) })
	if !slices.ContainsFunc(m.NestedType[:len(m.NestedType)-len(entries)], isEntry) {
		return
	}
	for _, entry := range entries {
		name := []*descriptorpb.UninterpretedOption_NamePart{{NamePart: new(mapEntryOption), IsExtension: new(false)}}
		entry.Options = &descriptorpb.MessageOptions{
			UninterpretedOption: []*descriptorpb.UninterpretedOption{{Name: name, IdentifierValue: new("true")}},
		}
	}
}

// importsOf returns all that file imports, directly or not.
func importsOf(file protoreflect.FileDescriptor) *protoregistry.Files {
	files := &protoregistry.Files{}
	var add func(protoreflect.FileImports)
	add = func(imports protoreflect.FileImports) {
		for i := range imports.Len() {
			imported := imports.Get(i).FileDescriptor
			if _, err := files.FindFileByPath(imported.Path()); err != nil && files.RegisterFile(imported) == nil {
				add(imported.Imports())
			}
		}
	}
	add(file.Imports())
	return files
}

func sortElements(file *descriptorpb.FileDescriptorProto) {
	if len(file.PublicDependency)+len(file.WeakDependency) == 0 { // they are positions in the list
		slices.Sort(file.Dependency)
	}
	sortEnums(file.EnumType)
	eachMessage(file.MessageType, func(m *descriptorpb.DescriptorProto) {
		sortEnums(m.EnumType)
		// The fields of a oneof stay together, at the place of the lowest.
		lowest := map[int32]int32{}
		for _, f := range m.Field {
			if f.OneofIndex != nil {
				lowest[*f.OneofIndex] = min(cmp.Or(lowest[*f.OneofIndex], f.GetNumber()), f.GetNumber())
			}
		}
		place := func(f *descriptorpb.FieldDescriptorProto) int32 {
			if f.OneofIndex != nil {
				return lowest[*f.OneofIndex]
			}
			return f.GetNumber()
		}
		slices.SortFunc(m.Field, func(a, b *descriptorpb.FieldDescriptorProto) int {
			return cmp.Or(cmp.Compare(place(a), place(b)), cmp.Compare(a.GetNumber(), b.GetNumber()))
		})
	})
}

// sortEnums sorts all values but the first, which is the default.
func sortEnums(enums []*descriptorpb.EnumDescriptorProto) {
	for _, enum := range enums {
		slices.SortStableFunc(enum.Value[1:], func(a, b *descriptorpb.EnumValueDescriptorProto) int {
			return cmp.Compare(a.GetNumber(), b.GetNumber())
		})
	}
}

// layout invents the source locations by which the printer orders a message's elements. A map field declares a nested
// message where it stands, so the printer's own order, fields first, would change the positions of nested messages.
type layout struct {
	locations []*descriptorpb.SourceCodeInfo_Location
}

func (l *layout) place(parent []int32, kind int32, index int) []int32 {
	path := append(slices.Clone(parent), kind, int32(index))
	l.locations = append(l.locations, &descriptorpb.SourceCodeInfo_Location{Path: path, Span: []int32{int32(len(l.locations)), 0, 1}})
	return path
}

func (l *layout) message(m *descriptorpb.DescriptorProto, path []int32) {
	entries := map[string]int{}
	for i, nested := range m.NestedType {
		if nested.GetOptions().GetMapEntry() {
			entries[nested.GetName()] = i
		}
	}
	next := 0
	placeNested := func(end int) {
		for ; next < end; next++ {
			l.message(m.NestedType[next], l.place(path, messageNested, next))
		}
	}
	for i, f := range m.Field {
		placeNested(entries[string(protoreflect.FullName(f.GetTypeName()).Name())])
		l.place(path, messageFields, i)
	}
	placeNested(len(m.NestedType))
}
