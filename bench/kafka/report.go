package kafka

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/bench/internal/page"
)

// Report is the result of a run.
type Report struct {
	Quick    bool       `json:"quick"`
	Rows     []Row      `json:"rows"`
	Settings []Settings `json:"settings,omitempty"`
	// Cells are the figures that BENCHMARKS.md shows.
	Cells []page.Cell `json:"-"`
}

// Row is one figure of a workload, formatted with its unit.
type Row struct {
	Work     string `json:"work"`
	Figure   string `json:"figure"`
	Measured string `json:"measured"`
	Target   string `json:"target,omitempty"`
	Missed   bool   `json:"missed,omitempty"`
	Gets     string `json:"gets,omitempty"` // requests to the bucket
	Puts     string `json:"puts,omitempty"`
}

// Settings are the non-default settings of a workload.
type Settings struct {
	Work    string   `json:"work"`
	Changed []string `json:"changed"`
}

func (t *table) report() *Report {
	report := &Report{Quick: t.quick, Cells: t.cells}
	for _, r := range slices.Concat(t.rows, t.memory) {
		report.Rows = append(report.Rows, Row{r.work, r.figure, r.measured, r.target.text, r.target.missed, r.gets, r.puts})
	}
	for _, work := range t.works {
		report.Settings = append(report.Settings, Settings{work, t.settings[work]})
	}
	return report
}

// WriteMarkdown prints the report as a Markdown table.
func (r *Report) WriteMarkdown(out io.Writer) error {
	var b strings.Builder
	if r.Quick {
		b.WriteString("A smoke run (`--quick`): the targets are those of the full sizes.\n\n")
	}
	b.WriteString("| work | figure | measured | target | result | GETs | PUTs |\n| --- | --- | --- | --- | --- | --- | --- |\n")
	previous := ""
	for _, row := range r.Rows {
		work := row.Work
		if work == previous {
			work = ""
		}
		previous = row.Work
		result := target{row.Target, row.Missed}.result()
		fmt.Fprintf(&b, "| %s |\n", strings.Join([]string{work, row.Figure, row.Measured, row.Target, result, row.Gets, row.Puts}, " | "))
	}
	b.WriteString("\nRecords have 1 KiB and go to the partitions in turn, as keyed records do. Clients are franz-go without compression.\nSettings are the defaults, except:\n\n")
	for _, s := range r.Settings {
		fmt.Fprintf(&b, "- `%s`: %s.\n", s.Work, strings.Join(s.Changed, "; "))
	}
	_, err := io.WriteString(out, b.String())
	return err
}
