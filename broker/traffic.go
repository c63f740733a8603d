package broker

import (
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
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

func valueOf(counterOrGauge prometheus.Metric) int64 {
	var m dto.Metric
	_ = counterOrGauge.Write(&m) // neither fails
	return int64(m.GetCounter().GetValue() + m.GetGauge().GetValue())
}
