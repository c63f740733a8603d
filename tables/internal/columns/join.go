package columns

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/connect"
	"github.com/cpnode/cpnode/tables/internal/declared"
)

// untyped is the Semantic of a column that was created while its table ignored Kafka Connect's types.
const untyped = "cpnode.Untyped"

// finalType is the Semantic of a column whose type a widening has chosen because no type could hold all values exactly. Such a column
// converts later values, instead of widening again. A string column converts all values.
const finalType = "cpnode.Final"

// ExactDecimal returns the type that a field needs if its double column would round an integer. The column widens to this type only if the
// type holds all stored values (see ChooseType).
func ExactDecimal() *datum.Type {
	return &datum.Type{Kind: datum.Decimal, Precision: datum.MaxPrecision, Scale: connect.CappedScale, Semantic: finalType}
}

func isFinalDecimal(t *datum.Type) bool { return t.Kind == datum.Decimal && t.Semantic == finalType }

// finalTakes reports whether a finalType column converts values of another kind. A number takes numbers, and bytes take whatever a string
// would take.
func finalTakes(own, other datum.Kind) bool {
	return own == datum.String || slices.Contains(familyOf(own), other) || (own == datum.Binary && joinKinds(own, other) == datum.String)
}

// upgrade returns the Cast from an untyped column's values to the field's current type, or nil if there is no such Cast. For example, a
// legacy table stored a Debezium date as an int, which the Cast converts to a date.
func upgrade(stored, typed *datum.Type) Cast {
	if stored.Semantic != untyped || typed.Semantic == untyped {
		return nil
	}
	return connect.Upgrade(stored, typed)
}

// integerDigits holds the number of digits in the largest Int and the largest Long.
var integerDigits = map[datum.Kind]int{datum.Int: 10, datum.Long: 19}

// The kinds of each family widen in this order.
var (
	numbers = []datum.Kind{datum.Int, datum.Long, datum.Decimal, datum.Float, datum.Double}
	times   = []datum.Kind{datum.Date, datum.Timestamp, datum.TimestampTZ}
	texts   = []datum.Kind{datum.Binary, datum.String}
)

// familyOf returns the kinds that a kind can widen from or to without turning its values into another form.
func familyOf(kind datum.Kind) []datum.Kind {
	for _, family := range [][]datum.Kind{numbers, times, texts} {
		if slices.Contains(family, kind) {
			return family
		}
	}
	return []datum.Kind{kind}
}

// keepsValues reports whether all values of one type keep their form in another type: numbers stay numbers, times stay times, and nothing
// becomes text.
func keepsValues(from, to *datum.Type) bool {
	return slices.Contains(familyOf(from.Kind), to.Kind) && !slices.ContainsFunc(from.Fields, func(f datum.Field) bool {
		joined := fieldTypeOf(to, f.Name)
		return joined == nil || !keepsValues(f.Type, joined)
	})
}

// fieldTypeOf returns the type of the field of t with the given name, or nil.
func fieldTypeOf(t *datum.Type, name string) *datum.Type {
	if at := slices.IndexFunc(t.Fields, func(f datum.Field) bool { return f.Name == name }); at >= 0 {
		return t.Fields[at].Type
	}
	return nil
}

// innermostOf is Column.innermost for a type.
func innermostOf(t *datum.Type) *datum.Type {
	for t.Kind == datum.List || t.Kind == datum.Map {
		t = t.Fields[len(t.Fields)-1].Type
	}
	return t
}

// join returns the narrowest type that can hold the values of both types, such as string for a long and a string. A rewrite gives a joiner
// this type.
//
// A declared type always wins. If the earlier column was created without Kafka Connect's types, the later, typed form wins. For example, a
// legacy table stored a Debezium date as an int, and the join of that int and a date is a date.
func join(earlier, later *datum.Type) *datum.Type {
	switch {
	case declared.Is(earlier.Semantic), earlier.Semantic == finalType && finalTakes(earlier.Kind, later.Kind):
		return earlier
	case declared.Is(later.Semantic), upgrade(earlier, later) != nil, isFinalDecimal(later) && slices.Contains(numbers, earlier.Kind):
		return later
	}
	joined := &datum.Type{Kind: joinKinds(earlier.Kind, later.Kind)}
	// A Semantic names a logical type, such as io.debezium.time.Date, and is kept only if no value changes its kind.
	if joined.Kind == earlier.Kind && joined.Kind == later.Kind {
		joined.Semantic = earlier.Semantic
	}
	switch joined.Kind {
	case datum.Decimal:
		joined.Scale = max(earlier.Scale, later.Scale)
		joined.Precision = min(max(digitsBeforePoint(earlier), digitsBeforePoint(later))+joined.Scale, datum.MaxPrecision)
	case datum.Struct:
		joined.Fields = joinFields(slices.Concat(earlier.Fields, later.Fields))
	case datum.List, datum.Map:
		for i, f := range earlier.Fields {
			joined.Fields = append(joined.Fields, datum.Field{Name: f.Name, Type: join(f.Type, later.Fields[i].Type)})
		}
	}
	return joined
}

// joinKinds returns the narrowest kind that can hold both kinds. Within a family, the result is the wider kind. Otherwise the
// result is JSON if either kind is nested or JSON, and String if not.
func joinKinds(a, b datum.Kind) datum.Kind {
	if a == b {
		return a
	}
	if family := familyOf(a); slices.Contains(family, b) {
		wider := family[max(slices.Index(family, a), slices.Index(family, b))]
		if wider == datum.Float { // a float has too few digits for the other kinds
			return datum.Double
		}
		return wider
	}
	if a == datum.JSON || b == datum.JSON || !isPrimitive(a) || !isPrimitive(b) {
		return datum.JSON
	}
	return datum.String
}

func digitsBeforePoint(t *datum.Type) int { return cmp.Or(integerDigits[t.Kind], t.Precision-t.Scale) }

// joinFields returns one field for each name, and joins the types of fields that share a name.
func joinFields(all []datum.Field) (joined []datum.Field) {
	for _, f := range all {
		at := slices.IndexFunc(joined, func(other datum.Field) bool { return other.Name == f.Name })
		if at < 0 {
			joined = append(joined, f)
		} else {
			joined[at].Type = join(joined[at].Type, f.Type)
		}
	}
	return joined
}
