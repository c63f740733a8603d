package mix

import (
	"time"

	"github.com/cpnode/cpnode/test/framework/tablerows"
)

// With the feature Widening, records of plain JSON have gauges: fields that hold integers for a while, and then get fractions. One gauge
// after another therefore widens, as long as records arrive.

const (
	// gaugeInterval is the time between the first fractions of two gauges.
	gaugeInterval = 1500 * time.Millisecond
	// wholeGauges is how many gauges of a record have integers.
	wholeGauges = 3
)

// drawGauges returns the gauges of a record. Older records do not have the newer gauges, so a widening skips some files.
func (a *actor) drawGauges(at time.Time) object {
	first := at.UnixMilli() / gaugeInterval.Milliseconds()
	gauges := object{gaugeName(first): float64(a.random.IntN(100)) + 0.5}
	for i := range int64(wholeGauges) {
		gauges[gaugeName(first+1+i)] = float64(a.random.IntN(100))
	}
	return gauges
}

// gaugeName returns a name of letters only, as columnName requires.
func gaugeName(number int64) string {
	const letters = 26
	return "gauge" + string([]byte{byte('a' + number/letters%letters), byte('a' + number%letters)})
}

// IsWidening reports whether a version of a table is in the middle of a widening.
func IsWidening(m *tablerows.Metadata) bool { return m.Properties["cpnode.widening"] != "" }

// checkOneColumnPerField demands that no version has a second column for a field, under any type or spelling.
func (c *comparison) checkOneColumnPerField() {
	for _, column := range c.version.metadata.Schema().Fields {
		if _, isSecond := fieldOf(column.Name); isSecond {
			c.fail("a split is committed", "the table has the column %s", column.Name)
		}
	}
	if IsWidening(c.version.metadata) {
		c.observer.Reach(comparedWidening)
	}
}
