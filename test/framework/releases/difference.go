package releases

import (
	"fmt"
	"maps"
	"slices"
)

// Difference describes the first value of want that got lacks or has changed, or returns "" if there is none. Both are
// decoded JSON, and path names them. An object may have gained fields, but an array must have kept its length.
func Difference(path string, want, got any) string {
	switch want := want.(type) {
	case map[string]any:
		if got, ok := got.(map[string]any); ok {
			return objectDifference(path, want, got)
		}
	case []any:
		if got, ok := got.([]any); ok {
			return arrayDifference(path, want, got)
		}
	default:
		if want == got {
			return ""
		}
	}
	return fmt.Sprintf("%s is %.200s, but was %.200s", path, fmt.Sprint(got), fmt.Sprint(want))
}

func objectDifference(path string, want, got map[string]any) string {
	for _, name := range slices.Sorted(maps.Keys(want)) {
		value, ok := got[name]
		if !ok {
			return fmt.Sprintf("%s.%s is gone", path, name)
		}
		if difference := Difference(path+"."+name, want[name], value); difference != "" {
			return difference
		}
	}
	return ""
}

func arrayDifference(path string, want, got []any) string {
	for i := range min(len(want), len(got)) {
		if difference := Difference(fmt.Sprintf("%s[%d]", path, i), want[i], got[i]); difference != "" {
			return difference
		}
	}
	if len(got) != len(want) {
		return fmt.Sprintf("%s has %d items, but had %d", path, len(got), len(want))
	}
	return ""
}
