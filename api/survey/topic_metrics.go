package survey

import "github.com/prometheus/client_golang/prometheus"

// maxTopicSeries is the most topics that have size metrics of their own.
const maxTopicSeries = 1000

var (
	topicBytes = prometheus.NewDesc("cpnode_topic_size_bytes",
		"Size of a topic in diskless storage. Only the leader exports sizes, for the 1,000 largest topics; the "+
			"other topics share an empty label.",
		[]string{"topic"}, nil)
	topicRecords = prometheus.NewDesc("cpnode_topic_records",
		"Offsets that a topic retains, including transaction markers and records that compaction has removed.", []string{"topic"}, nil)
)

// TopicMetrics exports the sizes of topics while exports returns true, like [Surveyor.LagMetrics].
func (s *Surveyor) TopicMetrics(exports func() bool) prometheus.Collector {
	return &topicCollector{s, exports, maxTopicSeries}
}

type topicCollector struct {
	surveyor *Surveyor
	exports  func() bool
	limit    int
}

// Describe implements prometheus.Collector.
func (*topicCollector) Describe(to chan<- *prometheus.Desc) {
	to <- topicBytes
	to <- topicRecords
}

// Collect implements prometheus.Collector.
func (c *topicCollector) Collect(to chan<- prometheus.Metric) {
	if !c.exports() {
		return
	}
	last, _ := c.surveyor.latestForScrape() // after a failed scan, the previous survey is used
	// Sum by name, because a topic may be deleted and created again between two transactions of a scan, and so appear twice.
	sums := map[string]TopicSize{}
	for i, t := range last.all.Topics {
		if i >= c.limit {
			t.TopicName = ""
		}
		sum := sums[t.TopicName]
		sums[t.TopicName] = TopicSize{Bytes: sum.Bytes + t.Bytes, Records: sum.Records + t.Records}
	}
	for name, sum := range sums {
		to <- prometheus.MustNewConstMetric(topicBytes, prometheus.GaugeValue, float64(sum.Bytes), name)
		to <- prometheus.MustNewConstMetric(topicRecords, prometheus.GaugeValue, float64(sum.Records), name)
	}
}
