package kafka

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
)

// speedSet names the works whose results make the table "How fast".
const speedSet = "speed"

// speedRow is a row of that table.
type speedRow struct {
	work, figure      string
	measured, against string
	ratio             string // of the two; empty if the target is no ratio
	target            target
}

func (c speedRow) String() string {
	cells := []string{"`" + c.work + "`", c.figure, c.measured, c.against, c.ratio, c.target.text, c.target.result()}
	return "| " + strings.Join(cells, " | ") + " |"
}

// compare adds a row for the running work.
func (r *run) compare(c speedRow) {
	c.work = r.work.name
	r.table.speed = append(r.table.speed, c)
	fmt.Fprintln(os.Stderr, "  ", c)
}

// pair is a figure of cpnode, and the one that it is compared with.
type pair struct {
	own, other float64
	unit       string
	otherName  string
}

func (p pair) ratio() float64 { return ratio(p.own, p.other) }

// shown makes a row without a target.
func (p pair) shown(figure string) speedRow {
	return speedRow{figure: figure, measured: number(p.own) + p.unit, against: number(p.other) + p.unit + ": " + p.otherName,
		ratio: number(p.ratio())}
}

// held makes a row whose ratio is held to a limit by atMost or atLeast.
func (p pair) held(figure string, bound func(value, limit float64, unit string) target, limit float64) speedRow {
	row := p.shown(figure)
	row.target = bound(p.ratio(), limit, " times")
	return row
}

// median returns the middle one of several runs, by their ratios.
func median[T any](runs []T, ratioOf func(T) float64) T {
	sorted := slices.SortedFunc(slices.Values(runs), func(a, b T) int { return cmp.Compare(ratioOf(a), ratioOf(b)) })
	return sorted[len(sorted)/2]
}

// stallRuns is how often a work runs whose figure depends on the disk's stalls.
func (r *run) stallRuns() int {
	runs := size(r, 3, 1)
	r.setting(fmt.Sprintf("the median of %s", english.Plural(runs, "run", "")))
	return runs
}

// atRateOf makes the row miss its target if the flow was slower than its load, which would flatter the figure.
func (c speedRow) atRateOf(f flow) speedRow {
	if f.written < sustainedShare*f.offered {
		c.measured += fmt.Sprintf(", at only %s of %s MB/s", number(f.written), number(f.offered))
		c.target.missed = true
	}
	return c
}

func writeSpeedTable(b *strings.Builder, rows []speedRow) {
	if len(rows) == 0 {
		return
	}
	b.WriteString("\n## How fast\n\n| work | figure | measured | compared with | ratio | target | result |\n")
	b.WriteString("| --- | --- | ---: | --- | ---: | --- | --- |\n")
	for _, row := range rows {
		fmt.Fprintln(b, row)
	}
}
