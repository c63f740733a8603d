package traffic

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/store"
)

const (
	// maxProblemSeries is how many named series each of the two metrics has on one broker.
	maxProblemSeries = 500
	// problemIdleTime is how long a series stays after its last event.
	problemIdleTime = time.Hour
	maxUser         = 80
)

// Reason is why a record batch was rejected. Clients cannot add to these, so they are safe as labels.
type Reason string

// The reasons.
const (
	Schema       Reason = "schema"
	MissingKey   Reason = "missing_key"
	Timestamp    Reason = "timestamp"
	TooLarge     Reason = "too_large"
	Corrupt      Reason = "corrupt"
	Unauthorized Reason = "unauthorized"
	Policy       Reason = "policy"
	Invalid      Reason = "invalid"
)

// Problems counts what holds clients up: rejected record batches by topic, throttle time by user, and failed records by share group.
// It is safe for concurrent use.
type Problems struct{ rejected, throttled, failed *tally }

// NewProblems registers its metrics, unless r is nil.
func NewProblems(clock clockwork.Clock, r prometheus.Registerer) *Problems {
	rejected := prometheus.NewDesc("cpnode_kafka_topic_rejected_batches_total",
		"Record batches that this broker has rejected, by reason: schema, missing_key, timestamp, too_large, corrupt, unauthorized, "+
			"policy or invalid. The topic label is empty if the producer may not write to the topic, or beyond 500 series. A series "+
			"is removed after an idle hour.", []string{"topic", "reason"}, nil)
	throttled := prometheus.NewDesc("cpnode_kafka_user_throttle_seconds_total",
		"Throttle time imposed on a user's clients, by request: Produce or Fetch. Beyond 500 series, further users share an empty "+
			"label. A series is removed after an idle hour.", []string{"user", "request"}, nil)
	p := &Problems{rejected: newTally(clock, rejected, 1), throttled: newTally(clock, throttled, time.Millisecond.Seconds())}
	p.failed = newTally(clock, nil, 1) // only for reports
	// Both metrics exist before their first event.
	p.rejected.add(tallyKey{kind: string(Invalid)}, 0)
	p.throttled.add(tallyKey{kind: "Produce"}, 0)
	if r != nil {
		r.MustRegister(p.rejected, p.throttled)
	}
	return p
}

// Rejected counts a record batch. The topic must exist, or be empty.
func (p *Problems) Rejected(topic string, reason Reason) {
	p.rejected.add(tallyKey{name: topic, kind: string(reason)}, 1)
}

// Throttled counts the throttle time of one response to a request, such as Produce or Fetch.
func (p *Problems) Throttled(user, request string, millis int32) {
	p.throttled.add(tallyKey{name: label(user, maxUser), kind: request}, int64(millis))
}

// Failed counts records of a topic that a share group has failed to process. event is as in console.FailedRecords.
func (p *Problems) Failed(group string, topic store.TopicID, event string, records int64) {
	p.failed.add(tallyKey{name: group, kind: event, topic: topic}, records)
}

// Report has the counts of the last five to ten minutes, highest first.
func (p *Problems) Report() (report console.ClientProblems) {
	for _, row := range p.rejected.highest() {
		report.Rejected = append(report.Rejected, console.Rejection{Topic: row.name, Reason: row.kind, Batches: row.recent()})
	}
	for _, row := range p.throttled.highest() {
		report.Throttled = append(report.Throttled, console.Throttling{User: row.name, Request: row.kind, Ms: row.recent()})
	}
	for _, row := range p.failed.highest() {
		report.Failed = append(report.Failed,
			console.FailedRecords{GroupID: row.name, TopicID: row.topic, Event: row.kind, Records: row.recent()})
	}
	report.Incomplete = console.IncompleteProblems{
		Rejected: p.rejected.hasOverflowed(), Throttled: p.throttled.hasOverflowed(), Failed: p.failed.hasOverflowed(),
	}
	return report
}

// tally is a counter with two labels and a bounded number of series, which also knows its recent increase.
type tally struct {
	clock clockwork.Clock
	desc  *prometheus.Desc
	unit  float64 // what one count adds to the metric

	// mu guards the fields below and the rows. No other lock of this package is taken while it is held.
	mu    sync.Mutex
	rows  map[tallyKey]*tallyRow
	began time.Time // when the current period did
	// overflowEnd is when the last count that found no series of its own leaves the reports.
	overflowEnd time.Time
}

// tallyKey has the labels of a series. The empty name stands for those that found no room.
type tallyKey struct {
	name, kind string
	topic      store.TopicID // only for failed records
}

type tallyRow struct {
	tallyKey
	total             int64
	previous, current int64 // in the last two periods
	addedAt           time.Time
}

func (r *tallyRow) recent() int64 { return r.previous + r.current }

func newTally(clock clockwork.Clock, desc *prometheus.Desc, unit float64) *tally {
	return &tally{clock: clock, desc: desc, unit: unit, rows: map[tallyKey]*tallyRow{}, began: clock.Now()}
}

func (t *tally) add(key tallyKey, count int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.rotate()
	if t.rows[key] == nil && len(t.rows) > maxProblemSeries {
		if key.name != "" {
			t.overflowEnd = t.began.Add(2 * period)
		}
		key = tallyKey{kind: key.kind}
	}
	row := t.rows[key]
	if row == nil {
		row = &tallyRow{tallyKey: key}
		t.rows[key] = row
	}
	row.total += count
	row.current += count
	row.addedAt = t.clock.Now()
}

// rotate begins a period if one is over, and drops the idle series.
func (t *tally) rotate() {
	passed := t.clock.Since(t.began) / period
	if passed == 0 {
		return
	}
	t.began = t.began.Add(passed * period)
	maps.DeleteFunc(t.rows, func(key tallyKey, row *tallyRow) bool {
		return key.name != "" && t.clock.Since(row.addedAt) >= problemIdleTime
	})
	for _, row := range t.rows {
		row.previous = 0
		if passed == 1 {
			row.previous = row.current
		}
		row.current = 0
	}
}

func (t *tally) snapshot() []tallyRow {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.rotate()
	rows := make([]tallyRow, 0, len(t.rows))
	for _, row := range t.rows {
		rows = append(rows, *row)
	}
	return rows
}

// hasOverflowed reports whether a count of the last two periods has found no series of its own.
func (t *tally) hasOverflowed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.clock.Now().Before(t.overflowEnd)
}

// highest returns the rows that have risen in the last two periods, those that have risen most first.
func (t *tally) highest() []tallyRow {
	rows := slices.DeleteFunc(t.snapshot(), func(row tallyRow) bool { return row.recent() == 0 })
	slices.SortFunc(rows, func(a, b tallyRow) int {
		return cmp.Or(cmp.Compare(b.recent(), a.recent()), cmp.Compare(a.name, b.name), cmp.Compare(a.kind, b.kind))
	})
	return rows
}

// Describe implements prometheus.Collector.
func (t *tally) Describe(to chan<- *prometheus.Desc) { to <- t.desc }

// Collect implements prometheus.Collector.
func (t *tally) Collect(to chan<- prometheus.Metric) {
	for _, row := range t.snapshot() {
		to <- prometheus.MustNewConstMetric(t.desc, prometheus.CounterValue, float64(row.total)*t.unit, row.name, row.kind)
	}
}
