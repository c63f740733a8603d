package kafka

import (
	"errors"
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/bench/internal/page"
	"github.com/cpnode/cpnode/bench/largecluster"
)

// The targets of large-cluster.
const (
	maxGrowth         = 13 // of a probe's CPU time, for ten times the size
	maxBaselineShare  = 20 // percent of the baseline's CPU time
	maxResponseCopies = 3  // of a DescribeConfigs response, in added memory
)

// largeMs is the median CPU time on the large cluster, in milliseconds. It is NaN if the probe has failed.
func (c *probeCost) largeMs() float64 { return c.samples[1].quantile(0.5) }

func (c *probeCost) growth() float64 { return c.largeMs() / c.samples[0].quantile(0.5) }

func (c *probeCost) String() string {
	if c.err != nil {
		return "failed"
	}
	return fmt.Sprintf("%s ms, %s times", number(c.largeMs()), number(c.growth()))
}

// withBaseline formats a figure of this release, followed by that of the baseline if there is one.
func withBaseline(ours, baseline *releaseCosts, format func(*releaseCosts) string) string {
	if baseline == nil {
		return format(ours)
	}
	return fmt.Sprintf("%s (baseline: %s)", format(ours), format(baseline))
}

// reportLargeCluster adds a row for each probe, and then the summary. It returns the failures of this release's probes. A probe may fail
// on the baseline, because the routes of the web UI change between releases.
func (r *run) reportLargeCluster(probes []largecluster.Probe, ours, baseline *releaseCosts) (failed error) {
	r.setting("each probe shows its CPU time on the large cluster, in the node and the command, and the growth from the small cluster")
	for _, p := range probes {
		cost := ours.probes[p.Name]
		if cost.err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", p.Name, cost.err))
		}
		measured := withBaseline(ours, baseline, func(c *releaseCosts) string { return c.probes[p.Name].String() })
		r.report("`"+p.Name+"`", measured, atMost(cost.growth(), maxGrowth, " times"))
	}

	r.describe("summary of the large cluster")
	r.report("CPU of the idle node just after its start; of the small one", withBaseline(ours, baseline, func(c *releaseCosts) string {
		return fmt.Sprintf("%s; %s %% of a core", number(100*c.idle[1].Mean), number(100*c.idle[0].Mean))
	}), target{})
	for _, name := range []string{largecluster.ApplyProbe, largecluster.GroupListProbe} {
		if baseline != nil && ours.probes[name] != nil {
			share := 100 * ours.probes[name].largeMs() / baseline.probes[name].largeMs()
			measured := withBaseline(ours, baseline, func(c *releaseCosts) string { return number(c.probes[name].largeMs()) + " ms" })
			r.report("CPU of `"+name+"`", number(share)+" %: "+measured, atMost(share, maxBaselineShare, " % of the baseline"))
		}
	}
	responseMB := number(float64(ours.configBytes) / mega)
	r.report("added memory for a DescribeConfigs of all topics, with a response of "+responseMB+" MB",
		withBaseline(ours, baseline, func(c *releaseCosts) string { return number(float64(c.configMemory)/mebi) + " MiB" }),
		atMost(float64(ours.configMemory)/mebi, maxResponseCopies*float64(ours.configBytes)/mebi, " MiB"))
	_, highest := ours.highestGrowth()
	r.report("highest growth of a probe", withBaseline(ours, baseline, func(c *releaseCosts) string {
		name, growth := c.highestGrowth()
		return fmt.Sprintf("%s times, `%s`", number(growth), name)
	}), atMost(highest, maxGrowth, " times"))
	return failed
}

func (c *releaseCosts) highestGrowth() (probe string, highest float64) {
	for name, cost := range c.probes {
		if growth := cost.growth(); growth > highest {
			probe, highest = name, growth
		}
	}
	return probe, highest
}

func (c *releaseCosts) publish(r *run, probes []largecluster.Probe) {
	for i, column := range []string{"a tenth of the size", "the large cluster"} {
		r.publish(page.LargeCluster, "CPU without clients, just after the start", column, formatCores(c.idle[i].Mean))
		r.publish(page.LargeCluster, "memory without clients", column, formatMemory(c.idleMemory[i]))
		for _, p := range probes {
			row, isKafka := strings.CutPrefix(p.Name, "Kafka ")
			if !isKafka {
				row = "`" + row + "`"
			}
			r.publish(page.LargeCluster, row, column, c.probes[p.Name].samples[i].formatQuantile(0.5))
		}
	}
}
