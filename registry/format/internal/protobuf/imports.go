package protobuf

import (
	"fmt"
	"strings"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	// These register the files google/type/*.proto.
	_ "google.golang.org/genproto/googleapis/type/calendarperiod"
	_ "google.golang.org/genproto/googleapis/type/color"
	_ "google.golang.org/genproto/googleapis/type/date"
	_ "google.golang.org/genproto/googleapis/type/datetime"
	_ "google.golang.org/genproto/googleapis/type/dayofweek"
	_ "google.golang.org/genproto/googleapis/type/decimal"
	_ "google.golang.org/genproto/googleapis/type/expr"
	_ "google.golang.org/genproto/googleapis/type/fraction"
	_ "google.golang.org/genproto/googleapis/type/interval"
	_ "google.golang.org/genproto/googleapis/type/latlng"
	_ "google.golang.org/genproto/googleapis/type/localized_text"
	_ "google.golang.org/genproto/googleapis/type/money"
	_ "google.golang.org/genproto/googleapis/type/month"
	_ "google.golang.org/genproto/googleapis/type/phone_number"
	_ "google.golang.org/genproto/googleapis/type/postaladdress"
	_ "google.golang.org/genproto/googleapis/type/quaternion"
	_ "google.golang.org/genproto/googleapis/type/timeofday"
)

// confluentFiles declares the options and the types that Confluent's clients import without a reference.
var confluentFiles = map[string]string{
	"confluent/meta.proto": `syntax = "proto3"; package confluent; import "google/protobuf/descriptor.proto";
		message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; repeated Rule rules = 4; }
		message Rule { string name = 1; string doc = 2; string expr = 3; string sql = 4; }
		extend google.protobuf.FileOptions { Meta file_meta = 1088; }
		extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
		extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
		extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
		extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`,
	"confluent/type/decimal.proto": `syntax = "proto3"; package confluent.type;
		message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`,
	"confluent/type/variant.proto": `syntax = "proto3"; package confluent.type; message Variant { bytes metadata = 1; bytes value = 2; }`,
	// The path in earlier clients for Python.
	"confluent/types/decimal.proto": `syntax = "proto3"; import public "confluent/type/decimal.proto";`,
}

func isGoogles(path string) bool {
	return strings.HasPrefix(path, "google/protobuf/") || strings.HasPrefix(path, "google/type/")
}

// builtInPathOf returns the file that may declare a type, whose full name follows a dot.
func builtInPathOf(name string) string {
	if typ, ok := strings.CutPrefix(name, ".confluent.type."); ok {
		return "confluent/type/" + strings.ToLower(typ) + ".proto"
	}
	if name == ".confluent.Meta" {
		return "confluent/meta.proto"
	}
	const mostDots = 4 // of ".google.protobuf.Field.Kind"
	if !strings.HasPrefix(name, ".google.") || strings.Count(name, ".") > mostDots {
		return ""
	}
	if d, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name[1:])); err == nil {
		return d.ParentFile().Path()
	}
	return ""
}

// builtIn returns a file that needs no reference. Google's well-known types take precedence over references, because
// the JSON mapping depends on their exact fields.
func builtIn(path string, references map[string]string) (protocompile.SearchResult, error) {
	if text, ok := confluentFiles[path]; ok {
		return load(path, text)
	}
	if isGoogles(path) {
		if file, err := protoregistry.GlobalFiles.FindFileByPath(path); err == nil {
			return protocompile.SearchResult{Desc: file}, nil
		}
	}
	if text, ok := references[path]; ok {
		return load(path, text)
	}
	return protocompile.SearchResult{}, fmt.Errorf("import %q is unknown: add a reference with that name", path)
}
