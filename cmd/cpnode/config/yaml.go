package config

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/cpnode/cpnode/internal/base/quantity"
	"github.com/cpnode/cpnode/internal/base/spelling"
)

// DecodeYAML reads the one document of a file that a person wrote into what v points to. A key that no yaml tag names
// is an error. An empty file leaves v as it is.
// Each of parts also receives the keys that it has, so that a large document is parsed only once.
func DecodeYAML(data []byte, v any, parts ...any) error {
	root, err := onlyDocument(data)
	if err != nil || root == nil {
		return err
	}
	if err = checkKeys(root, reflect.TypeOf(v)); err == nil {
		err = root.Decode(v)
	}
	for _, part := range parts {
		err = cmp.Or(err, root.Decode(part))
	}
	if err != nil {
		return explainYAML(data, err)
	}
	return nil
}

// checkKeys does not follow aliases, which may form a cycle, or look into types that decode themselves.
func checkKeys(node *yaml.Node, t reflect.Type) error {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch {
	case node.Kind == yaml.AliasNode || node.Tag == "!!null" || reflect.PointerTo(t).Implements(reflect.TypeFor[yaml.Unmarshaler]()):
	case t.Kind() == reflect.Slice && node.Kind != yaml.SequenceNode:
		return fmt.Errorf("line %d: must be a list, such as [a, b]", node.Line)
	case (t.Kind() == reflect.Map || t.Kind() == reflect.Struct) && node.Kind != yaml.MappingNode:
		return fmt.Errorf("line %d: must be lines of `key: value`", node.Line)
	case t.Kind() == reflect.Struct:
		return checkFields(node, fieldsOf(t))
	case t.Kind() == reflect.Slice || t.Kind() == reflect.Map:
		for i, item := range node.Content {
			if t.Kind() == reflect.Map && i%2 == 0 {
				continue
			}
			if t.Kind() == reflect.Slice && item.Tag == "!!null" { // the decoder would drop it
				return fmt.Errorf("line %d: a list item is empty; remove it, or quote it if it is a name", item.Line)
			}
			if err := checkKeys(item, t.Elem()); err != nil {
				return err
			}
		}
	}
	return nil
}

func checkFields(node *yaml.Node, fields map[string]reflect.Type) error {
	for pair := range slices.Chunk(node.Content, 2) {
		key := pair[0]
		if key.Tag == "!!merge" {
			continue
		}
		if fields[key.Value] == nil {
			hint := spelling.Suggest(key.Value, slices.Sorted(maps.Keys(fields)))
			return fmt.Errorf("line %d: %s: unknown key%s", key.Line, key.Value, hint)
		}
		if err := checkKeys(pair[1], fields[key.Value]); err != nil {
			return err
		}
	}
	return nil
}

func fieldsOf(t reflect.Type) map[string]reflect.Type {
	fields := map[string]reflect.Type{}
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("yaml"), ","); name != "" && name != "-" {
			fields[name] = f.Type
		}
	}
	return fields
}

// ParseBytes reads 8388608, 8MiB, and 8MB, which is 8 million.
func ParseBytes(text string) (int64, error) {
	n, err := quantity.Bytes(strings.TrimSpace(text))
	if err != nil {
		return 0, fmt.Errorf("%q is not a size such as 1048576, 1MiB or 5MB", text)
	}
	return n, nil
}
