package runner

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/jepsen/report"
)

// matrix says which workloads are to meet which faults, and which have.
type matrix []coverage

// coverage is one workload's part of a matrix.
type coverage struct {
	name       string
	own        []string
	selected   []string
	impossible map[string]string // shared with the testbed, which adds what the binary and the machine do not allow
	met        report.Counts
	finished   bool // without a failure
}

func newMatrix(plans []plan) (m matrix) {
	for _, p := range plans {
		m = append(m, coverage{name: p.Name, own: names(p.Faults), selected: names(p.faults), impossible: p.impossible})
	}
	return m
}

// print writes a table if there are several workloads, and then what is left out and why. Before a run, it shows the plan.
func (m matrix) print(out io.Writer, ran bool) error {
	r := report.New(out)
	if len(m) > 1 || !ran {
		m.printTable(r, ran)
	}
	r.Title("left out:")
	lines := 0
	for _, c := range m {
		byReason := c.leftOut(ran)
		for _, reason := range slices.Sorted(maps.Keys(byReason)) {
			r.Row(fmt.Sprintf("%s, since %s: %s", c.name, reason, strings.Join(byReason[reason], ", ")))
			lines++
		}
	}
	if lines == 0 {
		r.Row("nothing")
	}
	return r.Flush()
}

func (m matrix) printTable(r *report.Report, ran bool) {
	r.Title("how often each workload meets each fault (-: not selected, or impossible):")
	m.printRow(r, "", func(c coverage) string { return c.name })
	for _, fault := range nemesis.Names() {
		m.printRow(r, fault, func(c coverage) string {
			if !c.expects(fault) {
				return "-"
			}
			return fmt.Sprint(c.times(fault, ran))
		})
	}
	m.printRow(r, "its own", func(c coverage) string {
		met := slices.DeleteFunc(slices.Clone(c.own), func(fault string) bool { return c.times(fault, ran) == 0 })
		return fmt.Sprintf("%d of %d", len(met), len(c.own))
	})
}

func (m matrix) printRow(r *report.Report, title string, cell func(coverage) string) {
	cells := []string{title}
	for _, c := range m {
		cells = append(cells, cell(c))
	}
	r.Row(cells...)
}

func (c coverage) expects(fault string) bool {
	return slices.Contains(c.selected, fault) && c.impossible[fault] == ""
}

// times is how often the fault was met. In a plan it is 1 for each that is to be met.
func (c coverage) times(fault string, ran bool) int {
	if !ran && c.expects(fault) {
		return 1
	}
	return c.met[fault]
}

// leftOut returns the faults that the workload does not meet, by reason.
func (c coverage) leftOut(ran bool) map[string][]string {
	byReason := map[string][]string{}
	for _, fault := range slices.Concat(c.own, nemesis.Names()) {
		if c.times(fault, ran) == 0 {
			reason := c.reasonFor(fault)
			byReason[reason] = append(byReason[reason], fault)
		}
	}
	return byReason
}

func (c coverage) reasonFor(fault string) string {
	switch {
	case c.impossible[fault] != "":
		return c.impossible[fault]
	case !c.expects(fault):
		return "they were not selected"
	case c.finished:
		return "the run was too short"
	}
	return "the workload has failed or was interrupted"
}
