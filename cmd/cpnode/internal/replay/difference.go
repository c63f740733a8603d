package replay

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// compareResponses returns nil if two responses are the same JSON, ignoring key order and "message" fields.
// Otherwise the error shows the first difference and both responses.
func compareResponses(op string, recorded, replayed []byte) error {
	want, err := exactJSON(recorded)
	if err != nil {
		return fmt.Errorf("the recorded response does not decode: %w", err)
	}
	got, err := exactJSON(replayed)
	if err != nil {
		return err
	}
	if found := firstDifference("", want, got); found != "" {
		return fmt.Errorf("%s differs at %s\nof\n  recorded  %s\n  replayed  %s", op, found, recorded, replayed)
	}
	return nil
}

func exactJSON(text []byte) (value any, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	return value, d.Decode(&value)
}

// absent stands for a field or element that one side does not have.
type absent struct{}

// firstDifference is the path of the first difference, with what either side has
// there; empty when there is none.
func firstDifference(path string, want, got any) (found string) {
	switch w := want.(type) {
	case map[string]any:
		if g, ok := got.(map[string]any); ok {
			all := maps.Clone(w)
			maps.Copy(all, g)
			delete(all, "message")
			for _, key := range slices.Sorted(maps.Keys(all)) {
				found = cmp.Or(found, firstDifference(path+"."+key, member(w, key), member(g, key)))
			}
			return found
		}
	case []any:
		if g, ok := got.([]any); ok {
			for i := 0; i < max(len(w), len(g)) && found == ""; i++ {
				found = firstDifference(fmt.Sprintf("%s[%d]", path, i), element(w, i), element(g, i))
			}
			return found
		}
	default:
		if want == got {
			return ""
		}
	}
	return fmt.Sprintf("%s\n  recorded  %s\n  replayed  %s", strings.TrimPrefix(path, "."), brief(want), brief(got))
}

func member(object map[string]any, key string) any {
	if v, ok := object[key]; ok {
		return v
	}
	return absent{}
}

func element(list []any, i int) any {
	if i < len(list) {
		return list[i]
	}
	return absent{}
}

// brief shows a value on one line.
func brief(v any) string {
	if v == (absent{}) {
		return "nothing"
	}
	text, err := json.Marshal(v)
	if err != nil {
		return err.Error()
	}
	return string(text)
}
