package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Counts say how much a run has exercised.
type Counts map[string]int

// Add adds other counts to these.
func (c Counts) Add(other Counts) {
	for what, n := range other {
		c[what] += n
	}
}

func (c Counts) String() string {
	var parts []string
	for _, what := range slices.Sorted(maps.Keys(c)) {
		parts = append(parts, fmt.Sprint(c[what], " ", what))
	}
	return strings.Join(parts, ", ")
}

// Require returns an error if so little happened that the absence of violations means nothing.
func (c Counts) Require(least Counts) error {
	for _, what := range slices.Sorted(maps.Keys(least)) {
		if c[what] < least[what] {
			return fmt.Errorf("the round is vacuous: %d %s, and at least %d are required", c[what], what, least[what])
		}
	}
	return nil
}
