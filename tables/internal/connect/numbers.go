package connect

import (
	"regexp"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/datum"
)

// generatedName matches the names that Debezium gives to rows and keys, and that Confluent's converter gives to a struct without one.
var generatedName = regexp.MustCompile(`^([^.]+\.){2,}(Value|Key)$|^ConnectDefault\d+$`)

// hasPositionalNumbers reports whether a Protobuf message comes from a converter, which only its names reveal.
//
// A converter numbers the fields by their position. After DROP COLUMN, the number of the dropped field belongs to the next one, or to
// one that is added later. A table would take that for a rename, and put the values of one field into the column of another.
func hasPositionalNumbers(t *datum.Type) bool {
	has := func(name string) bool {
		return slices.ContainsFunc(t.Fields, func(f datum.Field) bool { return f.Name == name })
	}
	switch {
	case len(t.Fields) == 0 || t.Fields[0].Number == "":
		return false
	case strings.HasSuffix(t.Name, ".Envelope"):
		return has("before") && has("after") && has("op")
	}
	return generatedName.MatchString(t.Name)
}

// withoutNumbers returns a copy in which fields are known only by their names.
func withoutNumbers(t *datum.Type) *datum.Type {
	copied := *t
	copied.Fields = slices.Clone(t.Fields)
	for i, f := range t.Fields {
		copied.Fields[i].Number = ""
		copied.Fields[i].Type = withoutNumbers(f.Type)
	}
	return &copied
}
