package jsonschema

import (
	"maps"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/registry/format/internal/document"
	"github.com/cpnode/cpnode/registry/format/internal/limit"
)

// Generators write schemas that their draft's meta-schema rejects, and Confluent's registry does not consult that. A repair
// turns such a schema into one that the compiler takes, and that accepts the records that its author meant. The result is
// only compiled: the stored text stays as it was written.

type object = map[string]any

// repair has what the documents of one schema share.
type repair struct {
	// stored drops even the faults that Confluent's registry rejects, so that a subject is never stuck with them.
	stored bool
	// targets are the values of $ref in all documents, and targetNames the last segments of their addresses and pointers.
	targets     []string
	targetNames map[string]bool
}

func newRepair(tree *document.Value, references []document.Named, stored bool) *repair {
	r := &repair{stored: stored, targetNames: map[string]bool{}}
	r.collect(tree)
	for _, reference := range references {
		if referenced, err := document.Parse([]byte(reference.Text)); err == nil { // or else the loader reports it
			r.collect(referenced)
		}
	}
	slices.Sort(r.targets)
	r.targets = slices.Compact(r.targets)
	r.targets = r.targets[:min(len(r.targets), maxURLs)] // the loader rejects more, unless their documents are unused
	return r
}

func (r *repair) collect(tree *document.Value) {
	tree.Walk(func(v *document.Value) {
		if v.Name != "$ref" || v.Kind != document.String {
			return
		}
		r.targets = append(r.targets, v.Text)
		address, _, _ := strings.Cut(v.Text, "#")
		r.targetNames[lastSegment(address)] = true
		if path := pointerOf(v.Text); path != nil {
			r.targetNames[path[len(path)-1]] = true
		}
	})
}

func lastSegment(address string) string { return address[strings.LastIndexByte(address, '/')+1:] }

// standIn replaces a document that the registry which stored the schema has fetched. It allows anything, at any pointer.
func (r *repair) standIn() object {
	root := object{}
	for _, target := range r.targets {
		path, parent := pointerOf(target), root
		if strings.HasPrefix(target, "#") || len(path) > limit.Nesting {
			continue
		}
		for _, step := range path {
			child, ok := parent[step].(object)
			if !ok {
				child = object{}
				parent[step] = child
			}
			parent = child
		}
	}
	return root
}

// The drafts, in order.
const (
	draft4    = 4
	draft6    = 6
	draft7    = 7
	draft2019 = 2019
	draft2020 = 2020
)

var drafts = map[string]int{
	"draft-04": draft4, "draft-06": draft6, "draft-07": draft7, "draft/2019-09": draft2019, "draft/2020-12": draft2020,
}

var draftURL = regexp.MustCompile(`^https?://json-schema\.org/(.*)/schema#?$`)

// repairer repairs one document.
type repairer struct {
	*repair
	root  object
	draft int
	ids   map[string]bool
	// repaired has the schemas that are done. Pointers lead to them again.
	repaired map[uintptr]bool
	// embeds means that a subschema has an address of its own, against which its pointers resolve.
	embeds bool
	// unused is set within definitions. Confluent's registry reads those only where a $ref leads.
	unused bool
}

// document repairs a schema in place.
func (r *repair) document(schema any) any {
	root, ok := schema.(object)
	if !ok {
		return schema
	}
	d := repairer{repair: r, root: root, draft: draft7, ids: map[string]bool{}, repaired: map[uintptr]bool{}}
	dialect, _ := root["$schema"].(string)
	match := draftURL.FindStringSubmatch(dialect)
	known := match != nil && drafts[match[1]] != 0
	if known {
		d.draft = drafts[match[1]]
	}
	d.bridgeDefinitions()
	d.keywords(root, true)
	d.targetsOfPointers()
	if known {
		root["$schema"] = dialect
	}
	return root
}

// bridgeDefinitions lets "#/$defs/a" find a schema that is under "definitions".
func (d *repairer) bridgeDefinitions() {
	old, _ := d.root["definitions"].(object)
	for _, target := range d.targets {
		path := pointerOf(target)
		if len(path) < 2 || path[0] != "$defs" || old[path[1]] == nil || descendAny(d.root, path[:2]) != nil {
			continue
		}
		defs, ok := d.root["$defs"].(object)
		if !ok {
			defs = object{}
			d.root["$defs"] = defs
		}
		defs[path[1]] = object{"$ref": "#/definitions/" + pointerEscapes.Replace(path[1])}
	}
}

var pointerEscapes = strings.NewReplacer("~", "~0", "/", "~1", "%", "%25")

// targetsOfPointers repairs the schemas that no keyword leads to, such as those under OpenAPI's "components".
func (d *repairer) targetsOfPointers() {
	for _, target := range d.targets {
		path := pointerOf(target)
		if schema, ok := descendAny(d.root, path).(object); ok && path != nil {
			d.keywords(schema, false)
		}
	}
}

// pointerOf returns the steps of the JSON pointer in a reference, or nil.
func pointerOf(reference string) []string {
	_, pointer, ok := strings.Cut(reference, "#/")
	if !ok {
		return nil
	}
	steps := strings.Split(unescaped(pointer), "/")
	for i, step := range steps {
		steps[i] = strings.ReplaceAll(strings.ReplaceAll(step, "~1", "/"), "~0", "~")
	}
	return steps
}

func unescaped(fragment string) string {
	if plain, err := url.PathUnescape(fragment); err == nil {
		return plain
	}
	return fragment
}

func descendAny(v any, path []string) any {
	for _, step := range path {
		switch parent := v.(type) {
		case object:
			v = parent[step]
		case []any:
			i, err := strconv.Atoi(step)
			if err != nil || i < 0 || i >= len(parent) {
				return nil
			}
			v = parent[i]
		default:
			return nil
		}
	}
	return v
}

// keywords repairs a schema and all in it. A fault that is left in place makes the compiler reject the schema.
func (d *repairer) keywords(schema object, isRoot bool) {
	address := reflect.ValueOf(schema).Pointer()
	if d.repaired[address] {
		return
	}
	d.repaired[address] = true
	delete(schema, "$schema")
	d.identifier(schema, isRoot)
	if d.tolerates() {
		d.reference(schema)
		d.tuple(schema)
	}
	if d.tolerates() || d.draft == draft4 {
		d.exclusiveBound(schema, "exclusiveMinimum", "minimum")
		d.exclusiveBound(schema, "exclusiveMaximum", "maximum")
	}
	for _, keyword := range slices.Sorted(maps.Keys(schema)) {
		of, known := keywordShapes[keyword]
		if !known {
			continue
		}
		value, wellFormed := d.value(of, schema[keyword])
		switch {
		case wellFormed && value != nil:
			schema[keyword] = value
		case wellFormed || d.tolerates():
			delete(schema, keyword)
		}
	}
}

func (d *repairer) tolerates() bool { return d.stored || d.unused }

var anchorName = regexp.MustCompile(`^[A-Za-z][-A-Za-z0-9._]*$`)

// identifier keeps an id only where a reference may need it. Generators give every property one, and often the same.
func (d *repairer) identifier(schema object, isRoot bool) {
	keyword := "$id"
	if d.draft == draft4 {
		keyword = "id"
	}
	id, _ := schema[keyword].(string)
	anchor, _ := schema["$anchor"].(string)
	delete(schema, keyword)
	delete(schema, "$anchor")
	address, fragment, _ := strings.Cut(id, "#")
	if _, err := url.Parse(address); err != nil || strings.Contains(address, " ") {
		address = ""
	}
	hasDefinitions := schema["definitions"] != nil || schema["$defs"] != nil
	if address != "" && (isRoot || hasDefinitions || d.targetNames[lastSegment(address)]) && d.claim(address) {
		schema[keyword] = address
		d.embeds = d.embeds || !isRoot
	}
	switch {
	case d.draft >= draft2019 && anchorName.MatchString(anchor) && d.claim("#"+anchor):
		schema["$anchor"] = anchor
	case !anchorName.MatchString(fragment) || !d.claim("#"+fragment):
	case d.draft >= draft2019:
		schema["$anchor"] = fragment
	case schema[keyword] == nil:
		schema[keyword] = "#" + fragment
	}
}

// claim reports whether an id is the first with its value.
func (d *repairer) claim(id string) bool {
	taken := d.ids[id]
	d.ids[id] = true
	return !taken
}

// reference escapes a pointer such as "#/definitions/Map<A,B>". In a stored schema, one that leads nowhere allows anything.
func (d *repairer) reference(schema object) {
	target, _ := schema["$ref"].(string)
	address, fragment, ok := strings.Cut(target, "#")
	switch path := pointerOf(target); {
	case d.stored && address == "" && path != nil && !d.embeds && descendAny(d.root, path) == nil:
		delete(schema, "$ref")
	case ok:
		schema["$ref"] = address + "#" + (&url.URL{Fragment: unescaped(fragment)}).EscapedFragment()
	}
}

// exclusiveBound writes a bound as the document's draft does: draft 4 has a boolean beside the inclusive keyword.
func (d *repairer) exclusiveBound(schema object, exclusive, inclusive string) {
	switch bound := schema[exclusive].(type) {
	case nil:
		delete(schema, exclusive)
	case bool:
		switch {
		case !bound || !isNumber(schema[inclusive]):
			delete(schema, exclusive)
		case d.draft > draft4:
			schema[exclusive] = schema[inclusive]
		}
	default:
		switch {
		case !isNumber(bound):
			delete(schema, exclusive)
		case d.draft == draft4:
			schema[exclusive], schema[inclusive] = true, bound
		}
	}
}

// tuple gives a list of items the keywords that draft 2020-12 has for it.
func (d *repairer) tuple(schema object) {
	items, isList := schema["items"].([]any)
	if !isList || d.draft < draft2020 {
		return
	}
	schema["prefixItems"] = items
	delete(schema, "items")
	if rest := schema["additionalItems"]; rest != nil {
		schema["items"] = rest
	}
}
