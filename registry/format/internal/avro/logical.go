package avro

import (
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"time"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/registry/format/internal/document"
)

// Decimals beyond these bounds are shown as bytes, since the conversion takes more than linear time.
const (
	maxDecimalBytes = 128
	maxDecimalScale = 300
)

const (
	localLayout = "2006-01-02T15:04:05.999999999"
	day         = 24 * time.Hour
)

// clock is how a logical type counts from 1970, and how it is written.
type clock struct {
	kind   string
	unit   time.Duration
	layout string
}

var clocks = map[string]clock{
	"date":                   {"int", day, time.DateOnly},
	"timestamp-millis":       {"long", time.Millisecond, time.RFC3339Nano},
	"timestamp-micros":       {"long", time.Microsecond, time.RFC3339Nano},
	"timestamp-nanos":        {"long", time.Nanosecond, time.RFC3339Nano},
	"local-timestamp-millis": {"long", time.Millisecond, localLayout},
	"local-timestamp-micros": {"long", time.Microsecond, localLayout},
	"local-timestamp-nanos":  {"long", time.Nanosecond, localLayout},
}

func (c clock) time(count int64) time.Time {
	if c.unit == day {
		return time.Unix(count*int64(day/time.Second), 0).UTC()
	}
	perSecond := int64(time.Second / c.unit)
	return time.Unix(count/perSecond, count%perSecond*int64(c.unit)).UTC()
}

// count reports false for a time that the type cannot hold exactly.
func (c clock) count(t time.Time) (int64, bool) {
	count := t.Unix() / int64(day/time.Second)
	if c.unit != day {
		count = t.Unix()*int64(time.Second/c.unit) + int64(t.Nanosecond())/int64(c.unit)
	}
	return count, c.time(count).Equal(t)
}

// appendInteger writes a number, or the time that it stands for if its year has four digits.
func appendInteger(out []byte, n *node, value int64) []byte {
	if c := clocks[n.logical]; c.kind == n.kind {
		t := c.time(value)
		if count, _ := c.count(t); count == value && t.Year() >= 0 && t.Year() <= 9999 {
			return document.AppendString(out, t.Format(c.layout))
		}
	}
	return strconv.AppendInt(out, value, 10)
}

func parseTime(c clock, text string) (int64, error) {
	t, err := time.Parse(c.layout, text)
	count, exact := c.count(t)
	if err != nil || !exact {
		return 0, fmt.Errorf("%.50q is not a time such as %s, in whole units of %s", text, c.time(0).Format(c.layout), c.unit)
	}
	return count, nil
}

// isDecimal is false for an invalid precision or scale: the specification says to use the underlying type then.
func (n *node) isDecimal() bool {
	valid := n.precision > 0 && n.scale >= 0 && n.scale <= n.precision
	return n.logical == "decimal" && valid && n.scale <= maxDecimalScale && n.size <= maxDecimalBytes
}

// modulus is what two's complement in so many bytes adds to a negative number.
func modulus(size int) *big.Int { return new(big.Int).Lsh(big.NewInt(1), uint(8*size)) }

var decimalSyntax = regexp.MustCompile(`^-?\d{1,400}(\.\d{1,400})?([eE][-+]?\d{1,3})?$`)

// parseDecimal never rounds.
func parseDecimal(n *node, text string) ([]byte, error) {
	if !decimalSyntax.MatchString(text) {
		return nil, fmt.Errorf("%.50q is not a decimal such as 19.90", text)
	}
	value, _ := new(big.Rat).SetString(text)
	value.Mul(value, new(big.Rat).SetInt(datum.PowerOfTen(n.scale)))
	unscaled, magnitude := value.Num(), value.Num()
	if unscaled.Sign() < 0 {
		magnitude = new(big.Int).Not(unscaled)
	}
	size := magnitude.BitLen()/8 + 1
	if !value.IsInt() || len(new(big.Int).Abs(unscaled).String()) > n.precision || n.kind == "fixed" && size > n.size {
		return nil, fmt.Errorf("%.50s does not fit a decimal with precision %d and scale %d", text, n.precision, n.scale)
	}
	size = max(size, n.size)
	return unscaled.Mod(unscaled, modulus(size)).FillBytes(make([]byte, size)), nil
}
