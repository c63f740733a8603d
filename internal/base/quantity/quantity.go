// Package quantity reads numbers as people write them, with units of size and time.
package quantity

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/prometheus/common/model"
)

// errNoQuantity is for text that is no number with or without a unit.
var errNoQuantity = errors.New("not a quantity")

// plain is a whole number, whose digits may be grouped as in Go.
var plain = regexp.MustCompile(`^[+-]?[0-9]+(_[0-9]+)*$`)

// withUnit is a number and its unit. A comma is left out: to some it groups digits, to others it ends them.
var withUnit = regexp.MustCompile(`^([0-9][0-9._]*) ?([A-Za-z][0-9A-Za-z.]*)$`)

// InUnitOf is a quantity of a key that ends in .ms or .bytes, without a unit of its own. Other text stays as it is.
func InUnitOf(key, text string) string {
	n, err := int64(0), errNoQuantity
	switch {
	case strings.HasSuffix(key, ".ms"):
		n, err = Time(text, time.Millisecond)
	case strings.HasSuffix(key, ".bytes"):
		n, err = Bytes(text)
	}
	if err != nil {
		return text
	}
	return strconv.FormatInt(n, 10)
}

// Duration reads a time above zero that has a unit.
func Duration(text string) (time.Duration, error) {
	ns, err := Time(text, time.Nanosecond)
	if err != nil || ns <= 0 || plain.MatchString(text) {
		return 0, fmt.Errorf("%q is not a duration with a unit, such as 12h or 90d", text)
	}
	return time.Duration(ns), nil
}

// Whole reads 8388608 and 8_388_608.
func Whole(text string) (int64, error) {
	if !plain.MatchString(text) {
		return 0, errNoQuantity
	}
	return strconv.ParseInt(strings.ReplaceAll(text, "_", ""), 10, 64)
}

// Bytes reads 8388608, 8MiB, and 8MB, which is 8 million.
func Bytes(text string) (int64, error) {
	if plain.MatchString(text) {
		return Whole(text)
	}
	if !withUnit.MatchString(text) {
		return 0, errNoQuantity
	}
	n, err := humanize.ParseBytes(strings.ReplaceAll(text, "_", ""))
	if err != nil || n > 1<<62 {
		return 0, errNoQuantity
	}
	return int64(n), nil
}

// Time reads 250ms, 1.5s, 1h30m and 7d, and a number alone of units. The answer is in units.
func Time(text string, unit time.Duration) (int64, error) {
	if plain.MatchString(text) {
		return Whole(text)
	}
	if parts := withUnit.FindStringSubmatch(text); parts != nil {
		text = strings.ReplaceAll(parts[1], "_", "") + parts[2]
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		days, err := model.ParseDuration(text) // which knows d, w and y, and no fractions
		if err != nil {
			return 0, errNoQuantity
		}
		d = time.Duration(days)
	}
	if d%unit != 0 {
		return 0, errNoQuantity
	}
	return int64(d / unit), nil
}
