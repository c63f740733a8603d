package protobuf

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/scanner"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/cpnode/cpnode/registry/format/internal/limit"
)

const (
	// maxNameBytes bounds a name with its dots, or with the messages around it. It is copied for all that it contains.
	maxNameBytes = 500
	// maxDeclarations bounds the messages, fields and the like of a file. Oneofs take quadratic time to compile.
	maxDeclarations = 10_000
)

const mapEntryOption = "map_entry"

var (
	errNameBytes    = fmt.Errorf("a name has more than %d bytes", maxNameBytes)
	errDeclarations = fmt.Errorf("the file has more than %d declarations: split it with references", maxDeclarations)
)

// load prepares one file for the compiler.
func load(path, text string) (protocompile.SearchResult, error) {
	if encoded, ok := serialized(text); ok {
		file, err := loadSerialized(path, encoded)
		return protocompile.SearchResult{Proto: file}, err
	}
	if err := checkText(text); err != nil {
		return protocompile.SearchResult{}, err
	}
	if strings.Contains(text, mapEntryOption) {
		if file := loadExplicitMaps(path, text); file != nil {
			return protocompile.SearchResult{Proto: file}, nil
		}
	}
	return protocompile.SearchResult{Source: strings.NewReader(text)}, nil
}

// serialized decodes a descriptor. No .proto text is valid base64: a statement needs a semicolon or braces.
func serialized(text string) ([]byte, bool) {
	encoded, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	return encoded, err == nil
}

func loadSerialized(path string, encoded []byte) (*descriptorpb.FileDescriptorProto, error) {
	if len(encoded) == 0 {
		return nil, errors.New("line 1: the schema is empty")
	}
	file := &descriptorpb.FileDescriptorProto{}
	if err := (proto.UnmarshalOptions{RecursionLimit: limit.Nesting}).Unmarshal(encoded, file); err != nil {
		return nil, fmt.Errorf("line 1: neither .proto text nor a FileDescriptorProto in base64: %w", err)
	}
	file.Name, file.SourceCodeInfo = &path, nil
	declarations := 0
	eachMessage(file.MessageType, func(m *descriptorpb.DescriptorProto) {
		declarations += 1 + len(m.Field)
		for _, f := range m.Field {
			f.JsonName = new(cmp.Or(f.GetJsonName(), jsonName(f.GetName()))) // generated code omits it, and the compiler needs it
		}
	})
	if max(len(file.GetPackage()), longestName(file.MessageType)) > maxNameBytes {
		return nil, errNameBytes
	}
	if declarations > maxDeclarations {
		return nil, errDeclarations
	}
	return file, nil
}

func longestName(messages []*descriptorpb.DescriptorProto) (longest int) {
	for _, m := range messages {
		longest = max(longest, len(m.GetName())+longestName(m.NestedType))
	}
	return longest
}

// jsonName is the default name of a field in JSON: lower camel case.
func jsonName(name string) string {
	words := strings.Split(name, "_")
	for i, word := range words {
		if i > 0 && word != "" {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

// checkText bounds nesting, names and declarations before the parser builds anything. Other errors are left to the parser.
func checkText(text string) error {
	var s scanner.Scanner
	s.Init(strings.NewReader(text))
	s.Error = func(*scanner.Scanner, string) {}
	s.Mode &^= scanner.ScanRawStrings | scanner.ScanFloats
	name, declarations, previous := 0, 0, rune(0)
	scopes := []int{0} // for each open bracket, the length of the names up to it
	for token := s.Scan(); token != scanner.EOF; previous, token = token, s.Scan() {
		if token == ';' || token == '{' {
			declarations++
		}
		switch token {
		case '{', '[', '<':
			scopes, name = append(scopes, scopes[len(scopes)-1]+name), 0
		case '}', ']', '>':
			scopes = scopes[:max(len(scopes)-1, 1)]
		case scanner.Ident:
			if previous != '.' {
				name = 0
			}
			name += len(s.TokenText())
		}
		switch {
		case len(scopes)-1 > limit.Nesting:
			return fmt.Errorf("line %d: %w", s.Line, limit.ErrNesting)
		case max(name, scopes[len(scopes)-1]) > maxNameBytes:
			return fmt.Errorf("line %d: %w", s.Line, errNameBytes)
		case declarations > maxDeclarations:
			return fmt.Errorf("line %d: %w", s.Line, errDeclarations)
		}
	}
	return nil
}

// loadExplicitMaps accepts a map that is written as a nested message with "option map_entry = true". Compilers reject
// that, but text that was printed from a descriptor has it. It returns nil if the text has none, or does not parse.
func loadExplicitMaps(path, text string) *descriptorpb.FileDescriptorProto {
	handler := reporter.NewHandler(nil)
	tree, err := parser.Parse(path, strings.NewReader(text), handler)
	if err != nil {
		return nil
	}
	result, err := parser.ResultFromAST(tree, false, handler)
	if err != nil {
		return nil
	}
	var file *descriptorpb.FileDescriptorProto
	eachMessage(result.FileDescriptorProto().MessageType, func(m *descriptorpb.DescriptorProto) {
		m.NestedType = entriesLast(m.NestedType)
		if at := slices.IndexFunc(m.GetOptions().GetUninterpretedOption(), isMapEntry); at >= 0 {
			m.Options.UninterpretedOption = slices.Delete(m.Options.UninterpretedOption, at, at+1)
			m.Options.MapEntry = new(true)
			file = result.FileDescriptorProto()
		}
	})
	return file
}

// entriesLast keeps the entries that "map<K, V>" declares from taking a position, as Java does.
func entriesLast(nested []*messageProto) []*messageProto {
	var messages, entries []*messageProto
	for _, m := range nested {
		if m.GetOptions().GetMapEntry() {
			entries = append(entries, m)
		} else {
			messages = append(messages, m)
		}
	}
	return append(messages, entries...)
}

func isMapEntry(option *descriptorpb.UninterpretedOption) bool {
	return len(option.Name) == 1 && option.Name[0].GetNamePart() == mapEntryOption && option.GetIdentifierValue() == "true"
}

func eachMessage(messages []*descriptorpb.DescriptorProto, visit func(*descriptorpb.DescriptorProto)) {
	for _, m := range messages {
		visit(m)
		eachMessage(m.NestedType, visit)
	}
}
