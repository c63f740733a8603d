package progress

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/cpnode/cpnode/jepsen/progress/verify"
	"github.com/cpnode/cpnode/jepsen/report"
)

func seconds(d time.Duration) string { return fmt.Sprintf("%.1f", d.Seconds()) }

// printEpisode has a row for each client, and a column for each partition.
func printEpisode(out io.Writer, result verify.Result) error {
	r := report.New(out)
	r.Title("%s: the longest pause in each partition, in seconds", result.Name)
	for pauses := range slices.Chunk(result.Pauses, partitions) {
		cells := []string{pauses[0].Client()}
		for _, p := range pauses {
			cells = append(cells, seconds(p.Length))
		}
		r.Row(cells...)
	}
	if result.Utilization > 0 {
		r.Row(fmt.Sprintf("%.0f %% of the bucket's bandwidth ended in acknowledged records", 100*result.Utilization))
	}
	for _, line := range result.Violations.Lines() {
		r.Row("VIOLATION: " + line)
	}
	r.Title("")
	return r.Flush()
}

// printSummary has a row for each episode.
func printSummary(out io.Writer, results []verify.Result) error {
	if len(results) == 0 {
		return nil
	}
	libraries := slices.Sorted(maps.Keys(longestPauses(results[0], verify.Log)))
	r := report.New(out)
	r.Title("the longest pause of each library through the log / through the bucket, and the cluster's times, in seconds")
	r.Row(slices.Concat([]string{"fault"}, libraries, []string{"recovery point", "withdrawn", "returned", "starved", "violations"})...)
	for _, result := range results {
		cells := []string{result.Name}
		small := longestPauses(result, verify.Log)
		uploaded := longestPauses(result, verify.Bucket)
		for _, library := range libraries {
			cells = append(cells, seconds(small[library])+" / "+seconds(uploaded[library]))
		}
		cells = append(cells, seconds(result.RecoveryPoint), secondsIfAny(result.Withdrawn), secondsIfAny(result.Returned))
		r.Row(append(cells, seconds(result.Starved), fmt.Sprint(len(result.Violations)))...)
	}
	return r.Flush()
}

func secondsIfAny(d time.Duration) string {
	if d == 0 {
		return "-"
	}
	return seconds(d)
}

// longestPauses are by library.
func longestPauses(result verify.Result, route verify.Route) map[string]time.Duration {
	longest := map[string]time.Duration{}
	for _, p := range result.Pauses {
		if p.Route == route {
			longest[p.Library] = max(longest[p.Library], p.Length)
		}
	}
	return longest
}
