package browse

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/api/console"
)

// arrayIndex matches an index in brackets, and anyElement matches the brackets that stand for every element.
var arrayIndex, anyElement = regexp.MustCompile(`\[(\d+)]`), regexp.MustCompile(`\[\*?]`)

// parseField splits the Field of a request into a part of the record and a path with dots. It also accepts the notation of JSONPath.
func parseField(field string) (part, path string) {
	if name, isHeader := strings.CutPrefix(field, inHeader+"."); isHeader {
		return inHeader, name
	}
	if belowRoot, hasRoot := strings.CutPrefix(field, "$"); hasRoot && strings.IndexAny(belowRoot, ".[") == 0 {
		field = inValue + belowRoot
	}
	field = withoutBrackets(field)
	if part, path, _ = strings.Cut(field, "."); part == inKey || part == inValue {
		return part, path
	}
	return inValue, field
}

// withoutBrackets rewrites items[0].sku to items.0.sku, and items[*].sku to items.sku.
func withoutBrackets(path string) string {
	if !strings.Contains(path, "[") {
		return path
	}
	path = anyElement.ReplaceAllString(path, "")
	return strings.TrimPrefix(arrayIndex.ReplaceAllString(path, ".$1"), ".")
}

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
		first, rest, _ := strings.Cut(path, ".")
		if i, err := strconv.ParseUint(first, 10, 31); err == nil {
			return int(i) < len(value) && jsonHas(value[i], rest, wanted)
		}
		return slices.ContainsFunc(value, func(element any) bool { return jsonHas(element, path, wanted) })
	case map[string]any:
		for name, member := range value {
			name = withoutBrackets(name) // as the path is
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
	case json.Number:
		return path == "" && equals(trimFraction(string(value)), trimFraction(wanted))
	case nil:
		return path == "" && equals("null", wanted)
	}
	return path == "" && equals(fmt.Sprint(value), wanted)
}

func equals(text, wanted string) bool { return wanted == "" || strings.EqualFold(text, wanted) }

// trimFraction removes the trailing zeros of a decimal fraction, so that 10.0 equals 10.
func trimFraction(number string) string {
	whole, fraction, _ := strings.Cut(number, ".")
	if whole == "" || strings.ContainsAny(fraction, "eE") {
		return number
	}
	return strings.TrimSuffix(whole+"."+strings.TrimRight(fraction, "0"), ".")
}

// mayBeEscaped reports whether a JSON encoder may write a character of a text as an escape sequence. Besides what JSON requires, common
// encoders escape all characters beyond ASCII, the slash, and the characters that are special in HTML.
func mayBeEscaped(text string) bool {
	return strings.ContainsFunc(text, func(c rune) bool { return c < ' ' || c > '~' || strings.ContainsRune(`"\/<>&'=+`, c) })
}

// anyJSONString reports whether a string or a member's name in a JSON text matches, once its escape sequences are decoded.
func anyJSONString(data []byte, matches func([]byte) bool) bool {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	for {
		token, err := decoder.Token()
		if err != nil {
			return false
		}
		if text, isString := token.(string); isString && matches([]byte(text)) {
			return true
		}
	}
}
