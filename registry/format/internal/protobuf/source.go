package protobuf

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

type (
	messageProto = descriptorpb.DescriptorProto
	fieldProto   = descriptorpb.FieldDescriptorProto
	enumProto    = descriptorpb.EnumDescriptorProto
)

// source is a file of which only the syntax is known to be right. Its names and options are as they were written.
type source struct {
	file   *descriptorpb.FileDescriptorProto
	parsed parser.Result // nil for a file that came as a descriptor
}

func readSource(path, text string) (*source, error) {
	if encoded, ok := serialized(text); ok {
		file, err := loadSerialized(path, encoded)
		eachMessage(file.GetMessageType(), spellOutMaps)
		return &source{file: file}, err
	}
	if err := checkText(text); err != nil {
		return nil, err
	}
	tree, err := parser.Parse(path, strings.NewReader(withoutUnknownEscapes(text)), reporter.NewHandler(nil))
	if err != nil {
		return nil, locate(err)
	}
	// The result is complete in spite of the errors, which are about numbers and empty blocks. A repair deals with those.
	goOn := reporter.NewReporter(func(reporter.ErrorWithPos) error { return nil }, nil)
	parsed, _ := parser.ResultFromAST(tree, false, reporter.NewHandler(goOn))
	return &source{file: parsed.FileDescriptorProto(), parsed: parsed}, nil
}

var escape = regexp.MustCompile(`\\(?:[xX][0-9a-fA-F]|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}|.)`)

// withoutUnknownEscapes reads "\d" as "d", as Confluent's parser does. Patterns in options have such escapes.
func withoutUnknownEscapes(text string) string {
	return escape.ReplaceAllStringFunc(text, func(match string) string {
		if len(match) == 2 && !strings.Contains(`abfnrtv01234567\'"?`, match[1:]) {
			return match[1:]
		}
		return match
	})
}

// errorf returns an error that begins with the line of an element.
func (s *source) errorf(element proto.Message, format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	if s.parsed == nil || s.parsed.Node(element) == nil {
		return err
	}
	return fmt.Errorf("line %d: %w", s.parsed.AST().NodeInfo(s.parsed.Node(element)).Start().Line, err)
}

func (s *source) isProto3() bool { return s.file.GetSyntax() == "proto3" }

// isSpelledOut reports whether m is the entry of a map that the text declares as a message.
func isSpelledOut(m *messageProto) bool {
	return slices.ContainsFunc(m.GetOptions().GetUninterpretedOption(), isMapEntry)
}

func isGroup(f *fieldProto) bool { return f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP }

// fitsMap reports whether f and its type have the form that "map<K, V>" stands for.
func fitsMap(f *fieldProto, entry *messageProto) bool {
	name := jsonName("_"+f.GetName()) + "Entry"
	isPart := func(part *fieldProto, name string, number int32) bool {
		isPlain := part.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL && part.OneofIndex == nil
		return isPlain && part.GetName() == name && part.GetNumber() == number
	}
	return f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED && entry.GetName() == name &&
		len(entry.Field) == 2 && isPart(entry.Field[0], "key", 1) && isPart(entry.Field[1], "value", 2) &&
		entry.Field[0].TypeName == nil && !slices.Contains([]string{"float", "double", "bytes"}, typeText(entry.Field[0])) &&
		len(entry.NestedType)+len(entry.EnumType)+len(entry.Extension)+len(entry.ExtensionRange) == 0
}

func typeText(f *fieldProto) string {
	if f.TypeName != nil {
		return f.GetTypeName()
	}
	return strings.ToLower(strings.TrimPrefix(f.GetType().String(), "TYPE_"))
}

func lastName(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

// eachScope visits the file, as a message without a name, and then all messages, each with its full name after a dot.
func (s *source) eachScope(visit func(scope string, m *messageProto)) {
	var walk func(string, *messageProto)
	walk = func(scope string, m *messageProto) {
		visit(scope, m)
		for _, nested := range m.NestedType {
			walk(scope+"."+nested.GetName(), nested)
		}
	}
	top := &messageProto{NestedType: s.file.MessageType, EnumType: s.file.EnumType, Extension: s.file.Extension}
	walk(strings.TrimSuffix("."+s.file.GetPackage(), "."), top)
	s.file.MessageType, s.file.EnumType, s.file.Extension = top.NestedType, top.EnumType, top.Extension
}
