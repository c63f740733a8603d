package datum

import (
	"bytes"
	"math"
	"strconv"
	"strings"
)

const (
	// A double that is at least minNormal keeps any number of safeDigits, and maxDigits tell it from all others.
	safeDigits, maxDigits = 15, 17
	minNormal             = 0x1p-1022
)

// Double returns a number in decimal notation as a Double. One that has too many digits is rounded, and not null, so that sums still
// count it.
func (a *Arena) Double(field, number string) Value {
	f, err := strconv.ParseFloat(number, 64)
	if err != nil {
		return a.Lose(field, "is too large")
	}
	if !keepsDigits(f, number) {
		a.Lose(field, "has more digits than a double, and is rounded")
	}
	return Real(f)
}

// keepsDigits reports whether f, the double that is nearest to a JSON number, has all digits of that. It does if the number is how f
// is printed: in its shortest form, or rounded to any length.
func keepsDigits(f float64, number string) bool {
	var written, printed [32]byte
	digits := significantDigits(append(written[:0], number...))
	isNormal := math.Abs(f) >= minNormal
	switch {
	case len(digits) == 0, isNormal && len(digits) <= safeDigits:
		return true
	case isNormal && len(digits) == maxDigits && strings.ContainsAny(number, "eE"):
		return true // Java before version 19 does not always round the last digit of this form correctly
	}
	isPrinted := func(precision int) bool {
		return bytes.Equal(digits, significantDigits(strconv.AppendFloat(printed[:0], f, 'e', precision, 64)))
	}
	return isPrinted(-1) || isPrinted(len(digits)-1)
}

// significantDigits overwrites a number with its digits, without the exponent and the zeros at either end.
func significantDigits(number []byte) []byte {
	digits := number[:0]
	for _, c := range number {
		if c == 'e' || c == 'E' {
			break
		}
		if c >= '0' && c <= '9' {
			digits = append(digits, c)
		}
	}
	return bytes.Trim(digits, "0")
}
