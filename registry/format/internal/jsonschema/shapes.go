package jsonschema

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/registry/format/internal/document"
)

// shape is what the value of a keyword must be.
type shape int

const (
	aText shape = iota + 1
	aFlag
	aNumber
	aDivisor
	aCount
	anAnnotation // of any shape, and without a meaning here
	typeNames
	distinctValues
	distinctNames
	aSchema
	schemaOrList
	schemaList
	schemaMap
	definitionMap
	dependencyMap
)

var keywordShapes = func() map[string]shape {
	shapes := map[string]shape{}
	for of, keywords := range map[shape]string{
		anAnnotation:   "$comment examples deprecated $vocabulary contentEncoding contentMediaType contentSchema",
		aText:          "title description format pattern $ref",
		aFlag:          "readOnly writeOnly uniqueItems",
		aNumber:        "minimum maximum",
		aDivisor:       "multipleOf",
		aCount:         "minLength maxLength minItems maxItems minContains maxContains minProperties maxProperties",
		typeNames:      "type",
		distinctValues: "enum",
		distinctNames:  "required",
		aSchema: "not if then else additionalItems unevaluatedItems contains " +
			"additionalProperties unevaluatedProperties propertyNames",
		schemaOrList:  "items",
		schemaList:    "allOf anyOf oneOf prefixItems",
		schemaMap:     "properties patternProperties dependentSchemas",
		definitionMap: "definitions $defs",
		dependencyMap: "dependencies dependentRequired",
	} {
		for keyword := range strings.FieldsSeq(keywords) {
			shapes[keyword] = of
		}
	}
	return shapes
}()

func listOf(v any) []any {
	if list, ok := v.([]any); ok {
		return list
	}
	return []any{v}
}

func isNumber(v any) bool {
	_, ok := v.(json.Number)
	return ok
}

func isText(v any) bool {
	_, ok := v.(string)
	return ok
}

var knownTypes = []any{"null", "boolean", "integer", "number", "string", "array", "object"}

// value returns the repaired value of a keyword, or nil if it demands nothing. It reports whether the value has the shape.
func (d *repairer) value(of shape, v any) (_ any, wellFormed bool) {
	list, isList := v.([]any)
	switch of {
	case aText:
		return v, isText(v)
	case aFlag:
		return v, v == true || v == false
	case aNumber, aDivisor, aCount:
		return d.number(of, v)
	case typeNames:
		isUnknown := func(name any) bool { return !isText(name) || !slices.Contains(knownTypes, name) }
		return distinct(listOf(v)), !slices.ContainsFunc(listOf(v), isUnknown)
	case distinctValues:
		return distinct(list), isList
	case distinctNames:
		return distinct(list), isList && !slices.ContainsFunc(list, func(name any) bool { return !isText(name) })
	case aSchema, schemaOrList, schemaList:
		if isList && of != aSchema {
			return d.schemas(list), true
		}
		schema, ok := d.schema(v)
		return schema, ok && of != schemaList
	case schemaMap, definitionMap, dependencyMap:
		return d.members(of, v)
	}
	return nil, true
}

func (d *repairer) number(of shape, v any) (_ any, wellFormed bool) {
	text, ok := v.(json.Number)
	value, _ := strconv.ParseFloat(string(text), 64)
	switch {
	case !ok || of == aNumber:
		return v, ok
	case value < 0:
		return nil, true
	case of == aDivisor && value == 0:
		return nil, d.draft >= draft2019
	}
	return v, of == aDivisor || !strings.Contains(document.ExactNumber(string(text)), "e-")
}

// distinct returns nil for an empty list, which early drafts forbid.
func distinct(list []any) any {
	seen := map[string]bool{}
	kept := slices.DeleteFunc(slices.Clone(list), func(v any) bool {
		text, _ := json.Marshal(v) // it was JSON
		key := string(text)
		if isNumber(v) {
			key = document.ExactNumber(key)
		}
		repeated := seen[key]
		seen[key] = true
		return repeated
	})
	if len(kept) == 0 {
		return nil
	}
	return kept
}

func (d *repairer) schema(v any) (_ any, wellFormed bool) {
	switch schema := v.(type) {
	case object:
		d.keywords(schema, false)
		return schema, true
	case bool:
		if d.draft > draft4 {
			return schema, true
		}
		if !schema {
			return object{"not": object{}}, true
		}
		return object{}, true
	}
	return v, false
}

// member is schema for a place that cannot be left empty.
func (d *repairer) member(v any) any {
	schema, wellFormed := d.schema(v)
	if !wellFormed && d.tolerates() {
		return object{}
	}
	return schema
}

func (d *repairer) schemas(list []any) any {
	if len(list) == 0 {
		return nil
	}
	for i, v := range list {
		list[i] = d.member(v)
	}
	return list
}

func (d *repairer) members(of shape, v any) (_ any, wellFormed bool) {
	members, ok := v.(object)
	defer func(before bool) { d.unused = before }(d.unused)
	inUnused := d.unused
	for _, name := range slices.Sorted(maps.Keys(members)) {
		d.unused = inUnused || of == definitionMap && !d.targetNames[name]
		names, isList := members[name].([]any)
		switch {
		case of != dependencyMap || !isList:
			members[name] = d.member(members[name])
		case len(names) == 0:
			delete(members, name)
		default:
			members[name] = distinct(names)
		}
	}
	if !ok && of == definitionMap {
		return nil, true
	}
	return v, ok
}
