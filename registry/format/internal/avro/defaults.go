package avro

import (
	"math"
	"slices"
	"strconv"

	"github.com/cpnode/cpnode/registry/format/internal/document"
	"github.com/cpnode/cpnode/registry/format/internal/limit"
)

// maxDefaultSteps bounds the check of all defaults. It expands the fields that a default omits to their own defaults,
// which may double at each level.
const maxDefaultSteps = 2 * limit.Values

// defaultsChecker is as strict as Java's parser, for which any string is a default of an enum or a fixed.
type defaultsChecker struct {
	steps int
	// open has the values that are being checked. One that leads back to itself has no end.
	open map[typedValue]bool
}

type typedValue struct {
	typ   *node
	value *document.Value
}

// checkDefaults rejects a default that does not fit its field.
func checkDefaults(records []*node) error {
	c := defaultsChecker{open: map[typedValue]bool{}}
	for _, n := range records {
		for _, f := range n.fields {
			fits := f.defaultValue == nil || c.defaultFits(f)
			switch {
			case c.steps > maxDefaultSteps:
				return f.defaultValue.Errorf("the defaults take too long to check: make them smaller")
			case !fits:
				return f.defaultValue.Errorf("the default of field %q is not a value of its type, %s", f.name, f.typ.label())
			}
		}
	}
	return nil
}

func (c *defaultsChecker) fits(n *node, v *document.Value) bool {
	const comparisonsPerStep = 16
	if c.open[typedValue{n, v}] || c.steps > maxDefaultSteps {
		return false
	}
	if len(c.open) > 2*limit.Nesting { // a union is a level here, and none in a value
		return false
	}
	c.steps += 1 + (len(v.Text)+len(n.fields)*len(v.Children))/comparisonsPerStep
	c.open[typedValue{n, v}] = true
	defer delete(c.open, typedValue{n, v})
	switch n.kind {
	case "union":
		return slices.ContainsFunc(n.branches, func(branch *node) bool { return c.fits(branch, v) })
	case "array":
		return v.Kind == document.Array && c.elementsFit(n, v)
	case "map":
		return v.Kind == document.Object && c.elementsFit(n, v)
	case "record":
		return v.Kind == document.Object && c.fieldsFit(n, v)
	}
	return scalarFits(n.kind, v)
}

func (c *defaultsChecker) fieldsFit(n *node, v *document.Value) bool {
	return !slices.ContainsFunc(n.fields, func(f field) bool {
		c.steps++
		if member := v.Member(f.name); member != nil {
			return !c.fits(f.typ, member)
		}
		return f.defaultValue == nil || !c.defaultFits(f)
	})
}

func (c *defaultsChecker) defaultFits(f field) bool {
	_, isQuoted := quotedFloat(f)
	return isQuoted || c.fits(f.typ, f.defaultValue)
}

// quotedFloat reads the default of a float that is a string, which is the only way to write NaN.
func quotedFloat(f field) (float64, bool) {
	if f.typ.kind != "float" && f.typ.kind != "double" || f.defaultValue.Kind != document.String {
		return 0, false
	}
	number, err := strconv.ParseFloat(f.defaultValue.Text, 64)
	return number, err == nil
}

func (c *defaultsChecker) elementsFit(n *node, v *document.Value) bool {
	return !slices.ContainsFunc(v.Children, func(child *document.Value) bool { return !c.fits(n.element, child) })
}

func scalarFits(kind string, v *document.Value) bool {
	switch kind {
	case "null":
		return v.Kind == document.Null
	case "boolean":
		return v.Kind == document.Boolean
	case "int":
		return isInteger(v, 32)
	case "long":
		return isInteger(v, 64)
	case "float", "double":
		return v.Kind == document.Number
	}
	return v.Kind == document.String
}

// isInteger also takes a spelling such as 1.0.
func isInteger(v *document.Value, bits int) bool {
	if _, err := strconv.ParseInt(v.Text, 10, bits); err == nil {
		return v.Kind == document.Number
	}
	f, err := strconv.ParseFloat(v.Text, 64)
	return v.Kind == document.Number && err == nil && f == math.Trunc(f) && math.Abs(f) < math.Ldexp(1, bits-1)
}
