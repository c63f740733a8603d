package survey

import (
	"cmp"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/internal/base/safetext"
)

const (
	// MaxLagSeries is the most pairs of a group and a topic that have lag metrics.
	MaxLagSeries = 2000
	// scrapeWait is how long a scrape waits for a scan that it has started.
	scrapeWait = 2 * time.Second
)

var (
	lagRecords = prometheus.NewDesc("cpnode_consumer_group_lag_records",
		"Consumer lag of a group in a topic, in offsets. A partition without a committed offset counts in full; for a share group, "+
			"unfinished offsets count. Only the leader exports lag, for up to 2,000 group-topic pairs: groups "+
			"with members first, then by lag.", []string{"group", "topic"}, nil)
	lagSeconds = prometheus.NewDesc("cpnode_consumer_group_lag_seconds",
		"Age of the oldest record in a group's lag, or an upper bound on that age. "+
			"Transaction markers do not count.", []string{"group", "topic"}, nil)
	lagMembers = prometheus.NewDesc("cpnode_consumer_group_members",
		"Members of each group that has lag metrics.", []string{"group"}, nil)
	lagOmitted = prometheus.NewDesc("cpnode_consumer_group_lag_omitted",
		"Group-topic pairs that have no lag metrics because the limit of 2,000 pairs is reached.", nil, nil)
)

// LagMetrics returns a collector that exports the lag of consumer groups while exports returns true. Only one node should
// export at a time, so that MaxLagSeries limits the series of the whole cluster.
func (s *Surveyor) LagMetrics(exports func() bool) prometheus.Collector {
	return &lagCollector{s, exports, MaxLagSeries}
}

type lagCollector struct {
	surveyor *Surveyor
	exports  func() bool
	limit    int
}

// Describe implements prometheus.Collector.
func (*lagCollector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{lagRecords, lagSeconds, lagMembers, lagOmitted} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (c *lagCollector) Collect(to chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		for i, name := range labels { // clients choose group ids, so they may not be valid label values
			labels[i] = safetext.Name(name)
		}
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	var pairs []lagPair
	var ageMs int64
	if c.exports() {
		last, _ := c.surveyor.latestForScrape() // after a failed scan, the previous survey is used
		pairs = last.lagPairs()
		ageMs = max(0, c.surveyor.clock.Now().UnixMilli()-last.all.SurveyedAt)
	}
	gauge(lagOmitted, float64(max(0, len(pairs)-c.limit)))
	counted := map[*GroupLag]bool{}
	for _, p := range pairs[:min(len(pairs), c.limit)] {
		if p.ms > 0 {
			// Assume that the group has not advanced since the survey. The lag thus keeps growing while scans fail.
			p.ms += ageMs
		}
		gauge(lagRecords, float64(p.records), p.group.GroupID, p.topic)
		gauge(lagSeconds, float64(p.ms)/1000, p.group.GroupID, p.topic)
		if !counted[p.group] {
			counted[p.group] = true
			gauge(lagMembers, float64(p.group.Members), p.group.GroupID)
		}
	}
}

type lagPair struct {
	group *GroupLag
	topic string
	topicLag
}

// lagPairs returns one item for each group and topic, in the order in which they get metrics: groups with members first, then by lag
// in time, then by lag in records, the highest first. Groups without members come last, because their lag grows until they expire,
// and would displace the active groups.
func (s *Survey) lagPairs() (pairs []lagPair) {
	for i := range s.all.Groups {
		g := &s.all.Groups[i]
		seen := make(map[string]bool, len(g.topics))
		for j, topic := range g.topics {
			// A topic may be deleted and created again between two transactions of a scan. Its name then appears twice, but
			// Prometheus rejects duplicate series.
			if !seen[topic] {
				pairs = append(pairs, lagPair{g, topic, g.lags[j]})
				seen[topic] = true
			}
		}
	}
	slices.SortStableFunc(pairs, func(a, b lagPair) int {
		return cmp.Or(cmp.Compare(min(b.group.Members, 1), min(a.group.Members, 1)),
			cmp.Compare(b.ms, a.ms), cmp.Compare(b.records, a.records))
	})
	return pairs
}
