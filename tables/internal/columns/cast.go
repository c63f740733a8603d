package columns

import (
	"math/big"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/connect"
	"github.com/cpnode/cpnode/tables/internal/declared"
)

// Cast converts a non-null value. If the result is inexact or null, the Cast records a loss in the arena.
type Cast = func(*datum.Arena, *datum.Value) datum.Value

// CastFrom returns the Cast for values of type t in a primitive or declared column, or nil if the values need no conversion. field
// identifies the column's field in a loss. An incompatible value becomes null.
func (c *Column) CastFrom(field string, t *datum.Type) Cast {
	// JSON in a column of another kind is an original value that a rewrite has taken from _kafka.other_fields.
	if c.IsDeclared() || (t.Kind == datum.JSON && c.Kind != datum.JSON) {
		return declared.Cast(field, t, c.Type())
	}
	// The values come from a legacy column that ignored Kafka Connect's types, and c has the logical type, such as a date for an int.
	if cast := upgrade(t, c.Type()); cast != nil {
		return cast
	}
	isExactNumber := integerDigits[t.Kind] != 0 || t.Kind == datum.Decimal
	isTimestamp := c.Kind == datum.Timestamp || c.Kind == datum.TimestampTZ
	switch {
	// The column stores the values as they are.
	case c.canBecome(t) && t.Precision <= c.Precision, c.Kind == datum.TimestampTZ && t.Kind == datum.Timestamp:
		return nil
	case c.Kind == datum.JSON, c.Kind == datum.String && len(t.Fields) > 0:
		return func(_ *datum.Arena, v *datum.Value) datum.Value { return datum.Bytes(datum.AppendPresent(nil, t, v)) }
	case c.Kind == datum.String && t.Kind == datum.Binary:
		return func(a *datum.Arena, v *datum.Value) datum.Value { return a.String(field, v.Bytes) }
	// The records have not had the zeros of such a scale, and an id must equal the same id in later text.
	case c.Kind == datum.String && isFinalDecimal(t) && t.Scale > 0:
		return func(_ *datum.Arena, v *datum.Value) datum.Value {
			return datum.Bytes([]byte(strings.TrimSuffix(strings.TrimRight(datum.TextOf(t, v), "0"), ".")))
		}
	case c.Kind == datum.Binary && t.Kind == datum.String:
		return nil
	case c.Kind == datum.String || (c.Kind == datum.Binary && c.Semantic == finalType):
		return func(_ *datum.Arena, v *datum.Value) datum.Value { return datum.Bytes([]byte(datum.TextOf(t, v))) }
	case c.Kind == datum.Double && isExactNumber:
		return toDouble(field, t)
	case c.Kind == datum.Decimal && isExactNumber:
		return c.toDecimal(field, t)
	case c.Kind == datum.Decimal && (t.Kind == datum.Float || t.Kind == datum.Double): // only a finalType takes such values
		return declared.Cast(field, t, c.Type())
	case t.Kind == datum.Date && isTimestamp:
		return func(_ *datum.Arena, v *datum.Value) datum.Value { return datum.Integer(v.Int * datum.MicrosPerDay) }
	}
	return func(a *datum.Arena, _ *datum.Value) datum.Value { return a.Lose(field, "does not fit its column") }
}

// FitsDouble reports whether n is in the range in which a double represents every integer exactly.
func FitsDouble(n int64) bool {
	const maxExact = 1 << 53
	return n >= -maxExact && n <= maxExact
}

// toDouble returns the Cast from an integer or decimal type t to a double. The Cast reports a loss if digits are dropped.
func toDouble(field string, t *datum.Type) Cast {
	return func(a *datum.Arena, v *datum.Value) datum.Value {
		if t.Kind != datum.Decimal && FitsDouble(v.Int) {
			return datum.Real(float64(v.Int))
		}
		return a.Double(field, datum.TextOf(t, v))
	}
}

// toDecimal returns the Cast from an integer or decimal type t to the column's precision and scale.
func (c *Column) toDecimal(field string, t *datum.Type) Cast {
	own := c.Type()
	return func(a *datum.Arena, v *datum.Value) datum.Value {
		n := big.NewInt(v.Int)
		if t.Kind == datum.Decimal {
			n = datum.Unscaled(v.Bytes)
		}
		return connect.Rescale(a, field, n, int64(t.Scale), own)
	}
}
