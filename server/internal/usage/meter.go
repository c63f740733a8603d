// Package usage measures a process's Kafka traffic, traffic with the nodes, and requests to the object store, for the web UI and the cost
// estimate. Unlike metrics, the reports are rates, so that a page has figures as soon as it opens.
package usage

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/objectstore"
)

const (
	sampleEvery = 2 * time.Second
	recent      = 10 * time.Second
)

// Meter counts a process's traffic and requests, and keeps periodic samples of the totals. It is safe for concurrent use.
type Meter struct {
	clock clockwork.Clock
	began time.Time

	mu             sync.Mutex
	traffic        func() broker.Traffic
	metadataByNode func() map[string]int64
	totals         totals
	samples        []totals // earlier totals, oldest first; never empty
}

// totals are the counts since startup. The map is replaced but never modified, so a copy of totals stays valid.
type totals struct {
	console.Counts
	metadataByNode map[string]int64
}

// NewMeter returns a meter that starts counting immediately.
func NewMeter(clock clockwork.Clock) *Meter {
	return &Meter{
		clock: clock, began: clock.Now(), samples: []totals{{}},
		traffic:        func() broker.Traffic { return broker.Traffic{} },
		metadataByNode: func() map[string]int64 { return nil },
	}
}

// SetTraffic sets the function that returns the traffic of the process's broker.
func (m *Meter) SetTraffic(traffic func() broker.Traffic) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.traffic = traffic
}

// SetMetadataByNode sets the function that returns the metadata that the process has exchanged with each node since startup.
func (m *Meter) SetMetadataByNode(metadataByNode func() map[string]int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.metadataByNode = metadataByNode
}

// Observe is an objectstore.Interceptor that runs a request to the object store, and counts the request, the duration and any failure.
func (m *Meter) Observe(ctx context.Context, kind objectstore.Request, do func() error) error {
	began := m.clock.Now()
	err := do()
	m.mu.Lock()
	defer m.mu.Unlock()
	r := requestsOf(&m.totals.Counts, kind)
	r.Count++
	r.Micros += m.clock.Since(began).Microseconds()
	if objectstore.Failed(ctx, err) {
		r.Failed++
	}
	return err
}

// requestsOf returns the counters in c for a kind of request.
func requestsOf(c *console.Counts, kind objectstore.Request) *console.Requests {
	switch kind {
	case objectstore.RequestPut:
		return &c.Put
	case objectstore.RequestList:
		return &c.List
	case objectstore.RequestDelete:
		return &c.Delete
	}
	return &c.Get
}

// Run takes samples until ctx ends.
func (m *Meter) Run(ctx context.Context) {
	ticker := m.clock.NewTicker(sampleEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.Chan():
			m.sample()
		case <-ctx.Done():
			return
		}
	}
}

// sample appends the current totals to the samples, and drops the samples that are too old for the longest reported period
// (console.LongPeriod).
func (m *Meter) sample() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.refresh()
	m.samples = append(m.samples[m.startOf(console.LongPeriod):], m.totals)
}

// refresh updates the totals from the traffic functions, and returns the number of connections. The caller holds m.mu.
func (m *Meter) refresh() (connections int64) {
	t := m.traffic()
	m.totals.Ms = m.clock.Since(m.began).Milliseconds()
	m.totals.ProducedBytes = t.ProducedBytes
	m.totals.InlineBytes = t.InlineBytes
	m.totals.FetchedBytes = t.FetchedBytes
	m.totals.metadataByNode = m.metadataByNode()
	return t.Connections
}

// startOf returns the index of the newest sample that is at least window old, or else of the oldest sample.
func (m *Meter) startOf(window time.Duration) int {
	for i, s := range slices.Backward(m.samples) {
		if m.totals.Ms-s.Ms >= window.Milliseconds() {
			return i
		}
	}
	return 0
}

// Report returns the usage in the recent and the long period. The caller fills in the fields that describe the object store.
func (m *Meter) Report() console.Usage {
	m.mu.Lock()
	defer m.mu.Unlock()
	connections := m.refresh()
	return console.Usage{
		Connections: connections, Recent: m.within(recent), Long: m.within(console.LongPeriod),
		Metadata: m.metadataWithin(console.LongPeriod),
	}
}

// metadataWithin returns the metadata bytes exchanged with each node in the window. Nodes without traffic, such as removed nodes, are
// omitted.
func (m *Meter) metadataWithin(window time.Duration) *console.MetadataTraffic {
	was := m.samples[m.startOf(window)].metadataByNode
	traffic := &console.MetadataTraffic{ByNode: map[string]int64{}}
	for id, total := range m.totals.metadataByNode {
		if bytes := total - was[id]; bytes > 0 {
			traffic.ByNode[id] = bytes
		}
	}
	return traffic
}

// within returns the growth of the counts during the window. The growth is the current totals minus the sample from the start of the
// window.
func (m *Meter) within(window time.Duration) console.Counts {
	now := m.totals
	was := m.samples[m.startOf(window)]
	minus := func(a, b console.Requests) console.Requests {
		return console.Requests{Count: a.Count - b.Count, Failed: a.Failed - b.Failed, Micros: a.Micros - b.Micros}
	}
	return console.Counts{
		Ms: now.Ms - was.Ms, ProducedBytes: now.ProducedBytes - was.ProducedBytes,
		InlineBytes: now.InlineBytes - was.InlineBytes, FetchedBytes: now.FetchedBytes - was.FetchedBytes,
		Put: minus(now.Put, was.Put), Get: minus(now.Get, was.Get), List: minus(now.List, was.List), Delete: minus(now.Delete, was.Delete),
	}
}
