package api

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/api/survey"
)

// SetSurveySources supplies the sources that the lag of consumer groups needs, and that only packages above this one can read.
func (e *Embedded) SetSurveySources(sources survey.Sources) { e.surveyor.SetSources(sources) }

// RunSurveyor records the history for the web UI until ctx ends, and lets the survey use its source of records. produces returns the
// latency of the Produce requests at this node's broker.
func (e *Embedded) RunSurveyor(ctx context.Context, produces func() survey.Latency) {
	e.surveyor.Run(ctx, func(ctx context.Context) survey.Traffic {
		return survey.Traffic{FetchedBytesPerSecond: e.fetchRate(ctx), Produces: produces(), Commits: e.commitLatency()}
	})
}

// fetchRate returns the sum of the fetch rates of all nodes and brokers that respond.
func (e *Embedded) fetchRate(ctx context.Context) (bytesPerSecond float64) {
	add := func(u *console.Usage) {
		if u != nil && u.Recent.Ms > 0 {
			bytesPerSecond += float64(u.Recent.FetchedBytes) * 1000 / float64(u.Recent.Ms)
		}
	}
	// The result has the nodes even if the state cannot be read.
	c, _ := e.describeCluster(ctx)
	for _, n := range c.Nodes {
		add(n.Usage)
	}
	for _, b := range c.Brokers {
		if b.Diskless {
			add(b.Usage)
		}
	}
	return bytesPerSecond
}

// commitLatency reads the count and total duration of this node's commit-file calls from their metric.
func (e *Embedded) commitLatency() survey.Latency {
	var m dto.Metric
	histogram, ok := e.operations["commit-file"].duration.(prometheus.Metric)
	if !ok || histogram.Write(&m) != nil {
		return survey.Latency{}
	}
	return survey.Latency{Count: m.GetHistogram().GetSampleCount(), Seconds: m.GetHistogram().GetSampleSum()}
}
