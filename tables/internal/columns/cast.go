package columns

import (
	"math/big"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/connect"
	"github.com/cpnode/cpnode/tables/internal/declared"
)

// Cast converts a non-null value. If the result is inexact or null, the Cast sets the arena's Loss.
type Cast = func(*datum.Arena, *datum.Value) datum.Value

// CastFrom returns the Cast for values of type t in a primitive or declared column, or nil if the values need no conversion. field is the
// path of the column's field, which a declared column uses to report a loss. An incompatible value becomes null.
func (c *Column) CastFrom(field string, t *datum.Type) Cast {
	if c.IsDeclared() {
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
	case c.Kind == datum.JSON:
		return func(_ *datum.Arena, v *datum.Value) datum.Value { return datum.Bytes(datum.AppendPresent(nil, t, v)) }
	case c.Kind == datum.String && t.Kind == datum.Binary:
		return func(a *datum.Arena, v *datum.Value) datum.Value { return a.String(c.Source, v.Bytes) }
	case c.Kind == datum.String:
		return func(_ *datum.Arena, v *datum.Value) datum.Value { return datum.Bytes([]byte(datum.TextOf(t, v))) }
	case c.Kind == datum.Double && isExactNumber:
		return c.toDouble(t)
	case c.Kind == datum.Decimal && isExactNumber:
		return c.toDecimal(t)
	// The JSON is the original text of a rounded number, restored by a rewrite for a double or decimal column.
	case t.Kind == datum.JSON && c.mayRound():
		return c.fromOriginal
	case t.Kind == datum.Date && isTimestamp:
		return func(_ *datum.Arena, v *datum.Value) datum.Value { return datum.Integer(v.Int * datum.MicrosPerDay) }
	}
	return func(a *datum.Arena, _ *datum.Value) datum.Value { return a.Lose(c.Source, "does not fit its column") }
}

// FitsDouble reports whether n is in the range in which a double represents every integer exactly.
func FitsDouble(n int64) bool {
	const maxExact = 1 << 53
	return n >= -maxExact && n <= maxExact
}

// toDouble returns the Cast from an integer or decimal type t to a double. The Cast reports a loss if digits are dropped.
func (c *Column) toDouble(t *datum.Type) Cast {
	return func(a *datum.Arena, v *datum.Value) datum.Value {
		if t.Kind != datum.Decimal && FitsDouble(v.Int) {
			return datum.Real(float64(v.Int))
		}
		return a.Double(c.Source, datum.TextOf(t, v))
	}
}

// toDecimal returns the Cast from an integer or decimal type t to the column's precision and scale.
func (c *Column) toDecimal(t *datum.Type) Cast {
	own := c.Type()
	return func(a *datum.Arena, v *datum.Value) datum.Value {
		n := big.NewInt(v.Int)
		if t.Kind == datum.Decimal {
			n = datum.Unscaled(v.Bytes)
		}
		return connect.Rescale(a, c.Source, n, int64(t.Scale), own)
	}
}

// mayRound reports whether the column can store a rounded form of a number, which only a double or a decimal column does.
func (c *Column) mayRound() bool { return c.Kind == datum.Double || c.Kind == datum.Decimal }

// fromOriginal converts the JSON text of a number that a rewrite has taken from _kafka.other_fields.
func (c *Column) fromOriginal(a *datum.Arena, v *datum.Value) datum.Value {
	text := strings.Trim(string(v.Bytes), `"`)
	if c.Kind == datum.Double {
		return a.Double(c.Source, text)
	}
	return connect.DecimalOfText(a, c.Source, text, c.Type())
}
