package protobuf

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/cpnode/cpnode/registry/format/internal/document"
	"github.com/cpnode/cpnode/registry/format/internal/limit"
)

// codec has the descriptors of the Protobuf runtime. Unlike the compiler's, they find a field in constant time.
type codec struct {
	file       protoreflect.FileDescriptor
	types      *dynamicpb.Types // for Any and extensions
	countsMaps bool
}

func newCodec(s *Schema) (*codec, error) {
	c, files := &codec{file: s.file, countsMaps: s.countsMaps}, &protoregistry.Files{}
	var err error
	if s.loose { // its descriptors are the runtime's already
		files = importsOf(s.file)
		_ = files.RegisterFile(s.file) // Any cannot hold a type of a file that repeats another's
	} else {
		c.file, err = rebuild(s.file, files)
	}
	c.types = dynamicpb.NewTypes(files)
	return c, err
}

func rebuild(compiled protoreflect.FileDescriptor, files *protoregistry.Files) (protoreflect.FileDescriptor, error) {
	if file, err := files.FindFileByPath(compiled.Path()); err == nil {
		return file, nil
	}
	for i := range compiled.Imports().Len() {
		if _, err := rebuild(compiled.Imports().Get(i).FileDescriptor, files); err != nil {
			return nil, err
		}
	}
	file, err := protodesc.NewFile(protodesc.ToFileDescriptorProto(compiled), files)
	if err != nil {
		return nil, err
	}
	return file, files.RegisterFile(file)
}

// unmarshal reads a record as the first candidate that knows all its fields, or else as the first.
func (c *codec) unmarshal(record []byte, candidates []message) (*dynamicpb.Message, error) {
	first := measurer{types: c.types}
	m, err := first.unmarshal(record, candidates[0], 0)
	if len(candidates) == 1 || err == nil && !first.unknown {
		return m, err
	}
	second := measurer{types: c.types}
	if other, err := second.unmarshal(record, candidates[1], 0); err == nil && !second.unknown {
		return other, nil
	}
	return m, err
}

// Decode returns Protobuf's JSON mapping, with the field names of the schema, and with the zero values that the wire omits.
func (s *Schema) Decode(record []byte, position []int) ([]byte, error) {
	c, err := s.codec()
	if err != nil {
		return nil, err
	}
	candidates, err := c.messagesAt(position)
	if err != nil {
		return nil, err
	}
	m, err := c.unmarshal(record, candidates)
	if err != nil {
		return nil, plain(err)
	}
	text, err := protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true, Resolver: c.types}.Marshal(m)
	if err != nil {
		return nil, plain(err)
	}
	if len(text) > limit.RecordBytes {
		return nil, limit.ErrRecordBytes
	}
	var compact bytes.Buffer // protojson varies its spaces on purpose
	err = json.Compact(&compact, text)
	return compact.Bytes(), err
}

// Encode reads Protobuf's JSON mapping.
func (s *Schema) Encode(text []byte, position []int) ([]byte, error) {
	c, err := s.codec()
	if err != nil {
		return nil, err
	}
	candidates, err := c.messagesAt(position)
	if err != nil {
		return nil, err
	}
	if _, err := document.ParseRecord(text); err != nil { // which applies the limits
		return nil, err
	}
	m := dynamicpb.NewMessage(candidates[0])
	if err := (protojson.UnmarshalOptions{Resolver: c.types}).Unmarshal(text, m); err != nil {
		return nil, plain(err)
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend([]byte{}, m)
}

// runtimePrefix begins the errors of the runtime, which follows it with one of two kinds of space.
var runtimePrefix = regexp.MustCompile(`^proto:\pZ(\(line \d+:\d+\): )?`)

func plain(err error) error {
	return fmt.Errorf("%.500s", runtimePrefix.ReplaceAllString(err.Error(), ""))
}
