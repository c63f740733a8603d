package checker

import (
	"fmt"
	"io"

	"github.com/cpnode/cpnode/jepsen/history"
)

// checkCoverage returns the brokers' metrics. A run that did not reach the code it is to test decides nothing.
func checkCoverage(v *Verdict, records []*history.Record) (figures []history.Figure, err error) {
	err = eachOf(records, history.GroupCoverage, func(_ int, r *history.Record) error { return r.Decode(&struct{}{}, &figures) })
	for _, f := range figures {
		if f.Value < f.Least {
			v.unknown("the run is vacuous: %s is %d, and must be at least %d", f.Metric, f.Value, f.Least)
		}
	}
	return figures, err
}

func printFigures(w io.Writer, figures []history.Figure) {
	if len(figures) > 0 {
		fmt.Fprintf(w, "\nMETRIC OF THE BROKERS\tVALUE\tREQUIRED\n")
	}
	for _, f := range figures {
		name := f.Metric
		if f.Gauge {
			name += " (peak of one)"
		}
		fmt.Fprintf(w, "%s\t%d\t%d\n", name, f.Value, f.Least)
	}
}
