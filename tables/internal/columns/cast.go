package columns

import (
	"math/big"

	"github.com/cpnode/cpnode/internal/datum"
)

// Cast converts a value that is present. If its result is not exact, or is null, it sets the arena's Loss.
type Cast = func(*datum.Arena, *datum.Value) datum.Value

// CastFrom returns the conversion of values of t for a primitive column, or nil if they need none.
func (c *Column) CastFrom(t *datum.Type) Cast {
	if cast := upgrade(t, c.Type()); cast != nil {
		return cast
	}
	isInteger := integerDigits[t.Kind] != 0
	switch {
	case c.canBecome(t) && t.Precision <= c.Precision, c.Kind == datum.TimestampTZ && t.Kind == datum.Timestamp:
		return nil
	case c.Kind == datum.JSON:
		return func(_ *datum.Arena, v *datum.Value) datum.Value { return datum.Bytes(datum.AppendPresent(nil, t, v)) }
	case c.Kind == datum.String && t.Kind == datum.Binary:
		return func(a *datum.Arena, v *datum.Value) datum.Value { return a.String(c.Source, v.Bytes) }
	case c.Kind == datum.String:
		return func(_ *datum.Arena, v *datum.Value) datum.Value { return datum.Bytes([]byte(datum.TextOf(t, v))) }
	case c.Kind == datum.Double && (isInteger || t.Kind == datum.Decimal):
		return c.toDouble(t)
	case c.Kind == datum.Decimal && c.Scale >= t.Scale && (isInteger || t.Kind == datum.Decimal):
		return c.toDecimal(t)
	case t.Kind == datum.Date && (c.Kind == datum.Timestamp || c.Kind == datum.TimestampTZ):
		return func(_ *datum.Arena, v *datum.Value) datum.Value { return datum.Integer(v.Int * datum.MicrosPerDay) }
	}
	return func(a *datum.Arena, _ *datum.Value) datum.Value { return a.Lose(c.Source, "does not fit its column") }
}

func (c *Column) toDouble(t *datum.Type) Cast {
	const maxExact = 1 << 53
	return func(a *datum.Arena, v *datum.Value) datum.Value {
		if t.Kind != datum.Decimal && v.Int >= -maxExact && v.Int <= maxExact {
			return datum.Real(float64(v.Int))
		}
		return a.Double(c.Source, datum.TextOf(t, v))
	}
}

func (c *Column) toDecimal(t *datum.Type) Cast {
	factor := datum.PowerOfTen(c.Scale - t.Scale)
	return func(a *datum.Arena, v *datum.Value) datum.Value {
		n := big.NewInt(v.Int)
		if t.Kind == datum.Decimal {
			n = datum.Unscaled(v.Bytes)
		}
		return a.Decimal(c.Source, twosComplement(n.Mul(n, factor)), c.Precision)
	}
}

// twosComplement is the reverse of datum.Unscaled. It overwrites n.
func twosComplement(n *big.Int) []byte {
	encoded := make([]byte, n.BitLen()/8+1)
	if n.Sign() < 0 {
		n.Add(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(encoded))))
	}
	return n.FillBytes(encoded)
}
