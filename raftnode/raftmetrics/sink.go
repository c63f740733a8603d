package raftmetrics

import (
	"strings"
	"sync"
	"time"

	metrics "github.com/hashicorp/go-metrics/compat"
	"github.com/prometheus/client_golang/prometheus"
)

// processSink returns the sink of this process. The first call creates it and installs it in go-metrics.
var processSink = sync.OnceValues(func() (*sink, error) {
	s := newSink()
	config := &metrics.Config{TimerGranularity: time.Millisecond, FilterDefault: true} // adds no host, service or type to names
	_, err := metrics.NewGlobal(config, s)
	return s, err
})

// Register registers raft's metrics with r. The first call makes this package the go-metrics sink of the process.
// Further calls export the same values to other registries. It returns r's error if the metrics are already registered
// there.
func Register(r prometheus.Registerer) error {
	s, err := processSink()
	if err != nil {
		return err
	}
	return r.Register(s)
}

// sink is both a go-metrics sink and a Prometheus collector. Its fields are constant after newSink, so it is safe for
// concurrent use.
type sink struct {
	vectors []prometheus.Collector
	targets map[string]*target // by raft's key
	unknown prometheus.Counter // counts measurements that are not in the table
}

var (
	_ metrics.MetricSink   = (*sink)(nil)
	_ prometheus.Collector = (*sink)(nil)
)

// target receives the measurements of one table row. Exactly one of counter, gauge and histogram is set.
type target struct {
	metricDef
	counter   *prometheus.CounterVec
	gauge     *prometheus.GaugeVec
	histogram prometheus.ObserverVec
	recorders sync.Map // caches the results of recorder, by dynamic label value
}

// newSink creates a target for each table row. Rows with the same name share one Prometheus vector.
func newSink() *sink {
	s := &sink{targets: map[string]*target{}, unknown: prometheus.NewCounter(prometheus.CounterOpts{
		Name: prefix + "unknown_total", Help: "Raft measurements dropped because this version does not export them."})}
	s.vectors = append(s.vectors, s.unknown)
	byName := map[string]*target{}
	for _, l := range table {
		t := &target{metricDef: l}
		if first := byName[l.name]; first != nil {
			t.counter = first.counter
			t.gauge = first.gauge
			t.histogram = first.histogram
		} else {
			s.vectors = append(s.vectors, t.newVector())
			byName[l.name] = t
		}
		s.targets[l.key] = t
		t.initSeries()
	}
	return s
}

// newVector creates the Prometheus vector for the target's row, stores it in t, and returns it.
func (t *target) newVector() prometheus.Collector {
	labels := t.labels()
	name := prefix + t.name
	switch t.kind {
	case counter:
		t.counter = prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: t.help}, labels)
		return t.counter
	case gauge, gaugeMs:
		t.gauge = prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: t.help}, labels)
		return t.gauge
	default:
		h := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: t.help, Buckets: t.buckets()}, labels)
		t.histogram = h
		return h
	}
}

// initSeries creates the target's series at zero, unless it has a label whose values are only known at run time.
func (t *target) initSeries() {
	values := t.labelValues(nil)
	switch {
	case t.dynamicLabel != "":
	case t.counter != nil:
		t.counter.WithLabelValues(values...)
	case t.gauge != nil:
		t.gauge.WithLabelValues(values...)
	default:
		t.histogram.WithLabelValues(values...)
	}
}

// labelValues returns the values for the row's labels, in the order of labels.
func (t *target) labelValues(given []metrics.Label) (values []string) {
	if t.label != "" {
		values = append(values, t.value)
	}
	if t.dynamicLabel == "" {
		return values
	}
	return append(values, t.dynamicValue(given))
}

// dynamicValue returns the value of raft's label t.raftLabel, or "unknown" if it is absent. A server ID,
// "name/instance", is reduced to the name.
func (t *target) dynamicValue(given []metrics.Label) string {
	value := "unknown"
	for _, l := range given {
		if l.Name == t.raftLabel {
			value, _, _ = strings.Cut(l.Value, "/")
		}
	}
	return value
}

// record records one measurement from raft, and converts milliseconds to seconds.
func (s *sink) record(key []string, v float32, labels []metrics.Label) {
	// The key is joined in a stack buffer, to avoid an allocation for each measurement.
	var buf [64]byte
	name := buf[:0]
	for i, part := range key {
		if i > 0 {
			name = append(name, '.')
		}
		name = append(name, part...)
	}
	t := s.targets[string(name)]
	if t == nil {
		s.unknown.Inc()
		return
	}
	value := float64(v)
	if t.kind == timer || t.kind == gaugeMs {
		value /= 1000
	}
	t.recorder(labels)(value)
}

// recorder returns the function that records values in the series with these labels. It is cached, because raft reports
// about thirty measurements for each entry, and the lookup in the vector costs more than everything else.
func (t *target) recorder(labels []metrics.Label) func(float64) {
	dynamic := t.dynamicValue(labels)
	if record, ok := t.recorders.Load(dynamic); ok {
		return record.(func(float64))
	}
	var record func(float64)
	switch values := t.labelValues(labels); {
	case t.counter != nil:
		record = t.counter.WithLabelValues(values...).Add
	case t.gauge != nil:
		record = t.gauge.WithLabelValues(values...).Set
	default:
		record = t.histogram.WithLabelValues(values...).Observe
	}
	t.recorders.Store(dynamic, record)
	return record
}

// Describe implements prometheus.Collector.
func (s *sink) Describe(to chan<- *prometheus.Desc) {
	for _, v := range s.vectors {
		v.Describe(to)
	}
}

// Collect implements prometheus.Collector.
func (s *sink) Collect(to chan<- prometheus.Metric) {
	for _, v := range s.vectors {
		v.Collect(to)
	}
}

// SetGauge implements metrics.MetricSink, as do the methods below.
func (s *sink) SetGauge(key []string, v float32) { s.record(key, v, nil) }

// SetGaugeWithLabels is SetGauge with labels.
func (s *sink) SetGaugeWithLabels(key []string, v float32, labels []metrics.Label) {
	s.record(key, v, labels)
}

// EmitKey only counts the measurement as unknown, because raft never calls it.
func (s *sink) EmitKey([]string, float32) { s.unknown.Inc() }

// IncrCounter adds to a counter.
func (s *sink) IncrCounter(key []string, v float32) { s.record(key, v, nil) }

// IncrCounterWithLabels is IncrCounter with labels.
func (s *sink) IncrCounterWithLabels(key []string, v float32, labels []metrics.Label) {
	s.record(key, v, labels)
}

// AddSample adds an observation to a histogram.
func (s *sink) AddSample(key []string, v float32) { s.record(key, v, nil) }

// AddSampleWithLabels is AddSample with labels.
func (s *sink) AddSampleWithLabels(key []string, v float32, labels []metrics.Label) {
	s.record(key, v, labels)
}
