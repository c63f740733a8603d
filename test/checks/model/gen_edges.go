package model

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
)

// edges are the limits of types, and values at which sums overflow or meanings change.
var edges = []json.Number{
	"-9223372036854775809", "-9223372036854775808", "-2147483649", "-129", "-2", "-1", "0", "1", "127", "128", "32767", "32768",
	"2147483647", "2147483648", "4294967296", "9223372036854775806", "9223372036854775807", "9223372036854775808",
}

// place is the position of a value in a request.
type place struct {
	value any
	set   func(any)
}

// atEdge changes one value of a request: a number becomes an edge value, or a list is emptied or gets a duplicate.
func (g *Gen) atEdge(request []byte) []byte {
	var body any
	decoder := json.NewDecoder(bytes.NewReader(request))
	decoder.UseNumber() // a float cannot hold every int64
	if err := decoder.Decode(&body); err != nil {
		panic(err) // it was just encoded
	}
	all := places(body, nil)
	if len(all) == 0 {
		return request
	}
	switch at := pick(g, all...); value := at.value.(type) {
	case json.Number:
		at.set(pick(g, edges...))
	case []any:
		if len(value) == 0 || g.one(3) {
			at.set([]any{})
		} else {
			at.set(append(slices.Clone(value), pick(g, value...)))
		}
	}
	changed, err := json.Marshal(body)
	if err != nil {
		panic(err) // it was just decoded
	}
	return changed
}

// places finds all numbers and lists in a value, in a stable order. That includes the value itself, which set
// replaces, unless it is the whole body.
func places(value any, set func(any)) (found []place) {
	switch v := value.(type) {
	case json.Number:
		found = append(found, place{v, set})
	case []any:
		found = append(found, place{v, set})
		for i := range v {
			found = append(found, places(v[i], func(x any) { v[i] = x })...)
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			found = append(found, places(v[name], func(x any) { v[name] = x })...)
		}
	}
	return found
}
