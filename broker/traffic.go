package broker

import (
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/cpnode/cpnode/api/console"
)

// Traffic is the bytes of records that a broker has moved since its start, and its open connections.
type Traffic struct {
	// InlineBytes are the part of ProducedBytes that went through the log.
	ProducedBytes, InlineBytes, FetchedBytes int64
	Connections                              int64
}

// Traffic returns the values of the corresponding metrics.
func (b *Broker) Traffic() Traffic {
	produced, inline := b.writer.Counters()
	return Traffic{valueOf(produced), valueOf(inline), valueOf(b.reader.Fetched()), valueOf(b.metrics.connections)}
}

// DamagedReads counts the reads that found an object missing, truncated, or with a wrong checksum.
func (b *Broker) DamagedReads() int64 { return int64(valueOf(b.reader.Damaged())) }

// Flows returns the records of the last minutes by what they cost, and the problems of clients in that time.
func (b *Broker) Flows() *console.Flows {
	flows := b.meter.Report()
	flows.Problems = b.problems.Report()
	return flows
}

// ProduceLatency returns the number of Produce requests since the start, and the sum of their durations.
func (b *Broker) ProduceLatency() (count uint64, seconds float64) {
	var m dto.Metric
	histogram, ok := b.metrics.requests.WithLabelValues("Produce").(prometheus.Metric)
	if !ok || histogram.Write(&m) != nil {
		return 0, 0
	}
	return m.GetHistogram().GetSampleCount(), m.GetHistogram().GetSampleSum()
}

func valueOf(counterOrGauge prometheus.Metric) int64 {
	var m dto.Metric
	_ = counterOrGauge.Write(&m) // neither fails
	return int64(m.GetCounter().GetValue() + m.GetGauge().GetValue())
}
