// Package traffic counts a broker's records by what they cost: by topic for the bill and for metrics, and by client ID for those that
// cross zones. It keeps bounded tables, so whatever does not fit counts only in the totals. It also counts rejected records and
// throttled clients.
package traffic

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/store"
)

const (
	// period is half of the longest time that a report covers.
	period = 5 * time.Minute
	// maxTopics and maxClients are tracked individually in each period.
	maxTopics, maxClients = 10_000, 100
	// reportedTopics and reportedClients keep a report within a heartbeat, also if JSON escapes every byte of a name.
	reportedTopics, reportedClients = 16, 5
	maxClientID, maxZone            = 80, 32
)

// Locality is where a client is, seen from the broker.
type Locality uint8

// The localities. All clients are local where there is only one zone.
const (
	Local Locality = iota
	CrossZone
	UnknownZone
)

// Client is who sends or receives records. Its Zone matters only with CrossZone.
type Client struct {
	ID, Zone string
	Locality Locality
}

// Meter is safe for concurrent use.
type Meter struct {
	clock  clockwork.Clock
	series *prometheus.CounterVec

	// mu guards both generations of tables. No other lock of this package is taken while it is held.
	mu                sync.Mutex
	previous, current *tables
}

type tables struct {
	began   time.Time
	total   console.Flow
	topics  map[store.TopicID]*console.Flow
	clients map[Client]*clientRow
}

type clientRow struct {
	console.ClientFlow
	produced, fetched prometheus.Counter
}

func newTables(now time.Time) *tables {
	return &tables{began: now, topics: map[store.TopicID]*console.Flow{}, clients: map[Client]*clientRow{}}
}

// NewMeter registers its metric, unless r is nil.
func NewMeter(clock clockwork.Clock, r prometheus.Registerer) *Meter {
	m := &Meter{clock: clock, previous: newTables(clock.Now()), current: newTables(clock.Now())}
	m.series = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "cpnode_kafka_cross_zone_bytes_total",
		Help: "Cross-zone (cross-AZ) bytes of records, by request: Produce or Fetch. Includes clients whose zone is unknown (empty " +
			"client_zone). Active clients beyond the first 100 share empty labels. To avoid this traffic, set client.subnet.zone.map " +
			"and run a broker in each zone."}, []string{"client_id", "client_zone", "request"})
	m.newRow(Client{})
	if r != nil {
		r.MustRegister(m.series)
	}
	return m
}

// Produced counts a batch that was stored. Its size differs from what was sent if its topic has another codec. logged is what
// it added to the log; 0 if it went into an object.
func (m *Meter) Produced(c Client, topic store.TopicID, sent, stored, logged int) {
	flow := console.Flow{Log: int64(logged), Batches: 1}
	if logged == 0 {
		flow.Bucket = int64(stored)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if row := m.add(c, topic, flow, sent); row != nil {
		row.Produced += int64(sent)
		row.produced.Add(float64(sent))
	}
}

// Fetched counts records that were sent.
func (m *Meter) Fetched(c Client, topic store.TopicID, bytes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if row := m.add(c, topic, console.Flow{}, bytes); row != nil {
		row.Fetched += int64(bytes)
		row.fetched.Add(float64(bytes))
	}
}

// add returns the client's row; nil for a local one.
func (m *Meter) add(c Client, topic store.TopicID, flow console.Flow, clientBytes int) *clientRow {
	switch c.Locality {
	case CrossZone:
		flow.CrossZone = int64(clientBytes)
	case UnknownZone:
		flow.UnknownZone = int64(clientBytes)
		c.Zone = ""
	}
	t := m.rotate()
	t.total.Add(flow)
	if own := t.topics[topic]; own != nil {
		own.Add(flow)
	} else if len(t.topics) < maxTopics {
		t.topics[topic] = new(flow)
	}
	if c.Locality == Local {
		return nil
	}
	c = Client{ID: c.ID[:min(len(c.ID), maxClientID)], Zone: c.Zone[:min(len(c.Zone), maxZone)]}
	if t.clients[c] == nil && len(t.clients) >= maxClients {
		c = Client{}
	}
	if t.clients[c] == nil {
		c.ID = strings.Clone(c.ID)
		c.Zone = strings.Clone(c.Zone)
		t.clients[c] = m.newRow(c)
	}
	return t.clients[c]
}

func (m *Meter) newRow(c Client) *clientRow {
	id := label(c.ID, maxClientID)
	zone := label(c.Zone, maxZone)
	return &clientRow{ClientID: id, Zone: zone,
		produced: m.series.WithLabelValues(id, zone, "Produce"), fetched: m.series.WithLabelValues(id, zone, "Fetch")}
}

// label truncates and sanitizes a name for metrics and terminals.
func label(name string, most int) string {
	name = safetext.Printable(name)
	return strings.ToValidUTF8(name[:min(len(name), most)], "")
}

// rotate begins a period if one is over, and drops the series of clients that were silent in it.
func (m *Meter) rotate() *tables {
	if m.clock.Since(m.current.began) < period {
		return m.current
	}
	for c, row := range m.previous.clients {
		if m.current.clients[c] == nil && c != (Client{}) {
			m.series.DeletePartialMatch(prometheus.Labels{"client_id": row.ClientID, "client_zone": row.Zone})
		}
	}
	m.previous = m.current
	m.current = newTables(m.clock.Now())
	return m.current
}

// Report covers the last five to ten minutes.
func (m *Meter) Report() *console.Flows {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.rotate()
	report := &console.Flows{Ms: m.clock.Since(m.previous.began).Milliseconds()}
	topics := map[store.TopicID]console.TopicFlow{}
	clients := map[Client]console.ClientFlow{}
	for _, t := range []*tables{m.previous, m.current} {
		report.Total.Add(t.total)
		for id, flow := range t.topics {
			sum := console.TopicFlow{TopicID: id, Flow: topics[id].Flow}
			sum.Add(*flow)
			topics[id] = sum
		}
		for c, row := range t.clients {
			sum := row.ClientFlow
			sum.Produced += clients[c].Produced
			sum.Fetched += clients[c].Fetched
			clients[c] = sum
		}
	}
	// A byte in the log crosses zones about three times, and one in an object costs about a tenth of a crossing.
	const metadataBytes = 40 // that cross zones for each batch
	report.Topics = highest(topics, reportedTopics, func(f console.TopicFlow) int64 {
		return 3*f.Log + f.CrossZone + f.UnknownZone + f.Bucket/10 + metadataBytes*f.Batches
	})
	report.Clients = highest(clients, reportedClients, func(f console.ClientFlow) int64 { return f.Produced + f.Fetched })
	report.MoreClients = len(report.Clients) < len(clients)
	return report
}

func highest[K comparable, V any](all map[K]V, n int, weight func(V) int64) []V {
	sorted := slices.SortedFunc(maps.Values(all), func(a, b V) int { return cmp.Compare(weight(b), weight(a)) })
	return sorted[:min(len(sorted), n)]
}
