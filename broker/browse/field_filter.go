package browse

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/api/console"
)

// partHas looks at a path in the JSON of a key, a value or a header. The empty path is the part itself, which need not be JSON. Any
// value matches an empty text.
func partHas(part console.Field, path, wanted string) bool {
	if part.Size < 0 {
		return path == "" && wanted == "null"
	}
	if path == "" && equals(string(part.Bytes), wanted) {
		return true
	}
	decoder := json.NewDecoder(bytes.NewReader(part.Bytes))
	decoder.UseNumber() // so that long ids keep their digits
	var document any
	return decoder.Decode(&document) == nil && jsonHas(document, path, wanted)
}

// jsonHas follows a path through objects, and through each element of an array. A member's name may itself contain dots.
func jsonHas(value any, path, wanted string) bool {
	switch value := value.(type) {
	case []any:
		if path == "" && wanted == "" {
			return true
		}
		return slices.ContainsFunc(value, func(element any) bool { return jsonHas(element, path, wanted) })
	case map[string]any:
		for name, member := range value {
			rest, isBelow := strings.CutPrefix(path, name+".")
			if name == path {
				rest = ""
			} else if !isBelow {
				continue
			}
			if jsonHas(member, rest, wanted) {
				return true
			}
		}
		return path == "" && wanted == ""
	case nil:
		return path == "" && wanted == "null"
	}
	return path == "" && equals(fmt.Sprint(value), wanted)
}

func equals(text, wanted string) bool { return wanted == "" || strings.EqualFold(text, wanted) }
