package infer

import (
	"bytes"
	"strconv"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/connect"
)

// digits describes the numbers that a field has had, quoted or not.
type digits struct {
	before, after int // the most significant digits before and after the point
	exceedsLong   bool
	// exceedsDouble means that a number was written as an integer, and is too large for a double to hold exactly.
	exceedsDouble bool
	// isRounded means that a double would change the digits of such an integer. Only Inference.WidensDoubles sets it.
	isRounded bool
}

const (
	intDigits, longDigits = 9, 19 // an int holds every integer of intDigits, and the largest long has longDigits
	// maxExactInteger is the last of the consecutive integers that a double holds.
	maxExactInteger = "9007199254740992"
	// maxDoubleDigits is the number of digits before the point in the largest double.
	maxDoubleDigits = 309
)

// digitsOf measures a number in decimal notation. isNumber is false for other text, and for a number that no column can hold.
func digitsOf(text []byte) (d digits, isNumber bool) {
	unsigned := text
	if len(text) > 0 && (text[0] == '-' || text[0] == '+') {
		unsigned = text[1:]
	}
	mantissa, exponent := unsigned, int64(0)
	if at := bytes.IndexAny(unsigned, "eE"); at >= 0 {
		var err error
		mantissa = unsigned[:at]
		if exponent, err = strconv.ParseInt(string(unsigned[at+1:]), 10, 16); err != nil {
			return digits{}, false
		}
	}
	whole, fraction, _ := bytes.Cut(mantissa, []byte("."))
	if len(whole)+len(fraction) == 0 || !areDigits(whole) || !areDigits(fraction) {
		return digits{}, false
	}
	var buffer [40]byte
	all := append(append(buffer[:0], whole...), fraction...)
	significant := bytes.TrimLeft(all, "0")
	if len(significant) == 0 {
		return digits{}, true
	}
	point := len(significant) - len(fraction) + int(exponent)
	d.before = max(point, 0)
	d.after = max(len(bytes.TrimRight(significant, "0"))-point, 0)
	d.exceedsLong = d.before > longDigits
	if d.before == longDigits {
		_, err := strconv.ParseInt(string(text), 10, 64)
		d.exceedsLong = err != nil
	}
	isLarge := d.before > len(maxExactInteger) || (d.before == len(maxExactInteger) && string(significant) > maxExactInteger)
	d.exceedsDouble = isLarge && len(whole) == len(unsigned)
	return d, d.before < maxDoubleDigits
}

// isRoundedByDouble reports whether a number differs from each way in which the nearest double can be printed.
func isRoundedByDouble(text []byte) bool {
	var a datum.Arena
	a.Double("", string(text))
	return len(a.Losses) > 0
}

func areDigits(text []byte) bool {
	for _, c := range text {
		if c < '0' || c > '9' {
			return false
		}
	}
	return true
}

func (d digits) plus(other digits) digits {
	return digits{
		before: max(d.before, other.before), after: max(d.after, other.after), exceedsLong: d.exceedsLong || other.exceedsLong,
		exceedsDouble: d.exceedsDouble || other.exceedsDouble, isRounded: d.isRounded || other.isRounded,
	}
}

// widen returns the type that a column of type t needs for the numbers. The result is t if t suffices, or is not a number. A double widens
// only for an integer, and rounds any other number with too many digits.
func (d digits) widen(t *datum.Type) *datum.Type {
	isLong := d.after == 0 && !d.exceedsLong
	switch t.Kind {
	case datum.Int, datum.Long:
		switch {
		case isLong && (t.Kind == datum.Long || d.before <= intDigits):
			return t
		case isLong:
			return datum.Of(datum.Long)
		case d.exceedsDouble && d.before+d.after <= datum.MaxPrecision:
			return d.wideDecimal()
		}
		return datum.Of(datum.Double)
	case datum.Float, datum.Double:
		exact := columns.ExactDecimal()
		switch {
		case d.isRounded && d.before <= exact.Precision-exact.Scale && d.after <= exact.Scale:
			return exact
		case d != (digits{}) && t.Kind == datum.Float:
			return datum.Of(datum.Double)
		}
	case datum.Decimal:
		return d.widenDecimal(t)
	}
	return t
}

// wideDecimal returns the decimal for a field with integers that a double would round. The decimal leaves capacity for later numbers.
func (d digits) wideDecimal() *datum.Type {
	before := max(d.before, min(datum.MaxPrecision-connect.CappedScale, datum.MaxPrecision-d.after))
	if d.after == 0 {
		return &datum.Type{Kind: datum.Decimal, Precision: before}
	}
	return &datum.Type{Kind: datum.Decimal, Precision: datum.MaxPrecision, Scale: datum.MaxPrecision - before}
}

func (d digits) widenDecimal(t *datum.Type) *datum.Type {
	scale := max(t.Scale, d.after)
	if d.before+scale > datum.MaxPrecision { // the fraction is rounded
		scale = t.Scale
	}
	precision := min(max(t.Precision-t.Scale, d.before)+scale, datum.MaxPrecision)
	switch {
	case d.before+scale > datum.MaxPrecision:
		return datum.Of(datum.Double)
	case precision == t.Precision && scale == t.Scale:
		return t
	}
	return &datum.Type{Kind: datum.Decimal, Precision: precision, Scale: scale}
}
