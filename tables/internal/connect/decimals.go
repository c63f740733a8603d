package connect

import (
	"encoding/json/jsontext"
	"fmt"
	"math/big"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// CappedScale is the scale of a decimal column whose values have varying scales, or may have more digits than Iceberg allows. The scale
// leaves 20 digits before the point.
const CappedScale = 18

// These limits keep the arithmetic on a value cheap.
const maxDecimalBytes, maxDecimalText, maxDecimalScale = 128, 1000, 400

// unscaledPrefix is the start of the Semantic of a decimal read from raw or base64-encoded bytes. The scale of the bytes follows the
// prefix, because Upgrade has no other way to learn the scale.
const unscaledPrefix = datum.ConnectDecimal + " of scale "

// setDecimal sets typed to the decimal type that holds the values of t. The type has the precision and scale from the record's schema
// (t.Declared), within Iceberg's limits. The defaults are 38 digits and CappedScale.
func (r Rules) setDecimal(typed, t *datum.Type) {
	typed.Kind = datum.Decimal
	typed.Precision = datum.MaxPrecision
	typed.Scale = CappedScale
	declared := t.Declared
	if declared == nil {
		return
	}
	// A scale of 38 or more leaves no digit before the point, and is kept only if the precision is exactly 38.
	if declared.Scale < datum.MaxPrecision || declared.Precision == datum.MaxPrecision {
		typed.Scale = min(max(declared.Scale, 0), datum.MaxPrecision)
	}
	if declared.Precision > datum.MaxPrecision {
		// Keep the declared digits, so that the column can be marked as having more digits than Iceberg allows.
		typed.Declared = declared
	}
	if r.CapsScale && declared.Precision > datum.MaxPrecision {
		typed.Scale = min(typed.Scale, CappedScale)
	}
	if declared.Scale == typed.Scale && declared.Precision >= max(typed.Scale, 1) {
		typed.Precision = min(declared.Precision, datum.MaxPrecision)
	}
	// The values are unscaled bytes, so the conversion needs their scale: see unscaledPrefix.
	if t.Kind == datum.Binary || t.Semantic == datum.Base64 {
		typed.Semantic = unscaledPrefix + strconv.Itoa(declared.Scale)
	}
}

// decimalConversion returns the conversion from a struct, text, a double or unscaled bytes to a decimal. The result is nil if to.Semantic
// does not allow values of type from.
func decimalConversion(from, to *datum.Type) conversion {
	isConnect := to.Semantic == datum.ConnectDecimal
	scaleText, isUnscaled := strings.CutPrefix(to.Semantic, unscaledPrefix)
	scale, _ := strconv.ParseInt(scaleText, 10, 64)
	switch {
	case from.Kind == datum.Struct && to.Semantic == datum.VariableScaleDecimal:
		return decimalOfStruct(from, to)
	case from.Kind == datum.String && isConnect:
		return func(a *datum.Arena, field string, v *datum.Value) datum.Value {
			return DecimalOfText(a, field, string(v.Bytes), to)
		}
	case from.Kind == datum.Double && isConnect:
		return func(a *datum.Arena, field string, v *datum.Value) datum.Value {
			return DecimalOfText(a, field, strconv.FormatFloat(v.Float64(), 'e', -1, 64), to)
		}
	case from.Kind == datum.Binary && isUnscaled:
		return func(a *datum.Arena, field string, v *datum.Value) datum.Value {
			return decimalOfBytes(a, field, v.Bytes, scale, to)
		}
	case from.Kind == datum.String && isUnscaled:
		return func(a *datum.Arena, field string, v *datum.Value) datum.Value {
			return decimalOfBase64(a, field, v.Bytes, scale, to)
		}
	}
	return nil
}

// decimalOfStruct returns the conversion for Debezium's VariableScaleDecimal. With JSON Schema, the unscaled bytes are base64 text.
func decimalOfStruct(from, to *datum.Type) conversion {
	scaleAt := fieldIndex(from, "scale", fromInteger...)
	valueAt := fieldIndex(from, "value", datum.Binary, datum.String)
	if scaleAt < 0 || valueAt < 0 {
		return nil
	}
	isText := from.Fields[valueAt].Type.Kind == datum.String
	return func(a *datum.Arena, field string, v *datum.Value) datum.Value {
		scale := v.Items[scaleAt]
		unscaled := v.Items[valueAt]
		if isText && unscaled.Present {
			unscaled = base64Bytes(a, field, &unscaled)
		}
		if !scale.Present || !unscaled.Present {
			return a.Lose(field, "is missing its scale or its value")
		}
		return decimalOfBytes(a, field, unscaled.Bytes, scale.Int, to)
	}
}

// decimalOfJSON returns the conversion for a decimal in JSON. The conversion accepts both a number and base64 text, because the schema does
// not state the converter's decimal.format.
func decimalOfJSON(declared *datum.Digits, to *datum.Type) conversion {
	return func(a *datum.Arena, field string, v *datum.Value) datum.Value {
		if jsontext.Value(v.Bytes).Kind() != '"' {
			return DecimalOfText(a, field, string(v.Bytes), to)
		}
		text, err := jsontext.AppendUnquote(nil, v.Bytes)
		if err != nil || declared == nil {
			return a.Lose(field, "is not a decimal with a scale")
		}
		return decimalOfBase64(a, field, text, int64(declared.Scale), to)
	}
}

func decimalOfBase64(a *datum.Arena, field string, text []byte, scale int64, to *datum.Type) datum.Value {
	unscaled := base64Bytes(a, field, new(datum.Bytes(text)))
	if !unscaled.Present {
		return unscaled
	}
	return decimalOfBytes(a, field, unscaled.Bytes, scale, to)
}

// decimalOfBytes converts an unscaled big-endian two's complement integer with the given scale to a decimal type.
func decimalOfBytes(a *datum.Arena, field string, unscaled []byte, scale int64, to *datum.Type) datum.Value {
	switch {
	case len(unscaled) == 0:
		return a.Lose(field, "has no digits")
	case len(unscaled) > maxDecimalBytes:
		return a.Lose(field, "has too many digits")
	// Fast path: the value needs no rescaling.
	case scale == int64(to.Scale) && len(unscaled) <= 16:
		return a.Decimal(field, unscaled, to.Precision)
	}
	return Rescale(a, field, datum.Unscaled(unscaled), scale, to)
}

// DecimalOfText converts the text of a number, with or without an exponent, to a decimal type.
func DecimalOfText(a *datum.Arena, field, text string, to *datum.Type) datum.Value {
	if len(text) > maxDecimalText {
		return a.Lose(field, "has too many digits")
	}
	mantissa, exponentText, hasExponent := strings.Cut(strings.ToLower(text), "e")
	if !hasExponent {
		exponentText = "0"
	}
	exponent, err := strconv.ParseInt(exponentText, 10, 32)
	whole, fraction, _ := strings.Cut(mantissa, ".")
	unscaled, isNumber := new(big.Int).SetString(whole+fraction, 10)
	if err != nil || !isNumber || strings.ContainsAny(fraction, "+-") {
		return a.Lose(field, "is not a finite number")
	}
	return Rescale(a, field, unscaled, int64(len(fraction))-exponent, to)
}

// Rescale converts the unscaled number n with the given scale to a decimal type. Rescale rounds half away from zero, as PostgreSQL does. A
// rounded value is reported as a loss but is not null, so that sums still include the value.
func Rescale(a *datum.Arena, field string, n *big.Int, scale int64, to *datum.Type) datum.Value {
	if scale < -maxDecimalScale || scale > maxDecimalScale {
		return a.Lose(field, "has too many digits")
	}
	excess := int(scale) - to.Scale
	if excess <= 0 {
		return a.Decimal(field, twosComplement(n.Mul(n, datum.PowerOfTen(-excess))), to.Precision)
	}
	divisor := datum.PowerOfTen(excess)
	quotient, remainder := new(big.Int).QuoRem(n, divisor, new(big.Int))
	// Round away from zero if the remainder is at least half of the divisor.
	if remainder.Lsh(remainder, 1).CmpAbs(divisor) >= 0 {
		quotient.Add(quotient, big.NewInt(int64(n.Sign())))
	}
	v := a.Decimal(field, twosComplement(quotient), to.Precision)
	if remainder.Sign() != 0 {
		a.Lose(field, fmt.Sprintf("has more than %d digits after the point, and is rounded", to.Scale))
	}
	return v
}

// twosComplement encodes n as big-endian two's complement, and may modify n.
func twosComplement(n *big.Int) []byte {
	size := n.BitLen()/8 + 1
	if n.Sign() < 0 {
		n.Add(n, new(big.Int).Lsh(big.NewInt(1), uint(8*size)))
	}
	return n.FillBytes(make([]byte, size))
}
