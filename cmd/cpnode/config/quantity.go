package config

import (
	"time"

	"github.com/cpnode/cpnode/internal/base/quantity"
)

// InUnitOf is a quantity of a key that ends in .ms or .bytes, without a unit of its own. Other text stays as it is.
func InUnitOf(key, text string) string { return quantity.InUnitOf(key, text) }

// ParseDuration reads a time above zero that has a unit.
func ParseDuration(text string) (time.Duration, error) { return quantity.Duration(text) }
