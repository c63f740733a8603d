package kafka

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/cpnode/cpnode/bench/internal/page"
)

const (
	mega = 1e6
	mebi = 1 << 20
)

// table is what was measured.
type table struct {
	quick        bool
	rows, memory []row
	cells        []page.Cell
	works        []string            // that have settings, in order
	settings     map[string][]string // by work
}

type row struct {
	work, figure, measured string
	target                 target
	gets, puts             string
}

// target is what a figure is held to. The zero value is none.
type target struct {
	text   string
	missed bool
}

// atMost and atLeast are missed by a figure that could not be measured, which is NaN.
func atMost(value, limit float64, unit string) target {
	return target{"≤ " + number(limit) + unit, !(value <= limit)}
}

func atLeast(value, limit float64, unit string) target {
	return target{"≥ " + number(limit) + unit, !(value >= limit)}
}

func (t target) result() string {
	switch {
	case t.missed:
		return "**missed**"
	case t.text != "":
		return "met"
	}
	return ""
}

func (r row) progress() string {
	line := r.figure + ": " + r.measured
	if r.target.text != "" {
		line += fmt.Sprintf(" (%s: %s)", r.target.text, r.target.result())
	}
	if r.gets != "" {
		line += fmt.Sprintf(" [%s GETs, %s PUTs]", r.gets, r.puts)
	}
	return line
}

// number has three significant digits, or all before the point.
func number[T int | int64 | float64](value T) string {
	f := float64(value)
	switch {
	case math.IsNaN(f) || math.IsInf(f, 0):
		return "n/a"
	case math.Abs(f) >= 100:
		return humanize.Comma(int64(math.Round(f)))
	}
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(f, 'g', 3, 64), 64)
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}

// ratio is NaN where b is 0.
func ratio[T int | int64 | float64 | time.Duration](a, b T) float64 {
	if b == 0 {
		return math.NaN()
	}
	return float64(a) / float64(b)
}

type latencies []time.Duration

// quantile is the latency that a share q did not exceed, in milliseconds; NaN of none. It sorts l.
func (l latencies) quantile(q float64) float64 {
	if len(l) == 0 {
		return math.NaN()
	}
	slices.Sort(l)
	return l[min(int(q*float64(len(l))), len(l)-1)].Seconds() * 1000
}
