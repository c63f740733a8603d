package write

import (
	"log/slog"
	"maps"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/ops"
)

const (
	// maxSeries is how many pairs of client ID and topic get their own metric series. Further pairs share a series with empty labels.
	maxSeries = 100
	// seriesTTL is how long an idle pair keeps its series when the table is full.
	seriesTTL = 10 * time.Minute
	// loggedBytes is how many bytes a pair must write inline before being logged. The threshold keeps short trials out of the log.
	loggedBytes = 4 << 20
)

// heldBackTable tracks held-back producers for metrics, heartbeats and log lines. Writer.mu guards the table.
type heldBackTable struct {
	logger *slog.Logger
	series *prometheus.CounterVec
	named  map[clientTopic]*heldBackRow
	swept  time.Time // when idle pairs were last evicted
}

type clientTopic struct{ client, topic string }

type heldBackRow struct {
	counter prometheus.Counter
	rate    rate
	bytes   int64
	last    time.Time
}

// add counts inline bytes of a held-back producer, and logs the producer once, when the total reaches loggedBytes. If the table is full, a
// new producer is counted in a shared series with empty labels.
func (t *heldBackTable) add(clientID, topic string, bytes int, now time.Time) {
	k := clientTopic{label(clientID), label(topic)}
	row := t.named[k]
	if row == nil && !t.hasCapacity(now) {
		t.series.WithLabelValues("", "").Add(float64(bytes))
		return
	}
	if row == nil {
		row = &heldBackRow{counter: t.series.WithLabelValues(k.client, k.topic), rate: rate{began: now}}
		t.named[k] = row
	}
	row.counter.Add(float64(bytes))
	row.rate.add(bytes, now)
	before := row.bytes
	row.bytes = before + int64(bytes)
	row.last = now
	if before < loggedBytes && row.bytes >= loggedBytes {
		t.logger.Info("kafka: a producer is held back by its requests in flight, so its records go through the log and cross zones",
			"client_id", k.client, "topic", k.topic, "bytes", row.bytes,
			"within", now.Sub(row.rate.began).Round(time.Millisecond), "to_use_the_bucket", ops.BucketAdvice)
	}
}

// label truncates and sanitizes a client ID or topic name, so that a client can neither cause the broker's heartbeat to be rejected nor
// garble a terminal. The name is truncated twice, because the escapes of unprintable characters can make the name longer.
func label(name string) string {
	name = safetext.Printable(name[:min(len(name), ops.MaxHeldBackName)])
	return strings.ToValidUTF8(name[:min(len(name), ops.MaxHeldBackName)], "")
}

// hasCapacity reports whether the table can take another pair of client ID and topic. If the table is full, hasCapacity first evicts idle
// pairs, at most once a second.
func (t *heldBackTable) hasCapacity(now time.Time) bool {
	if len(t.named) == maxSeries && now.Sub(t.swept) >= time.Second {
		t.swept = now
		maps.DeleteFunc(t.named, func(k clientTopic, row *heldBackRow) bool {
			return now.Sub(row.last) >= seriesTTL && t.series.DeleteLabelValues(k.client, k.topic)
		})
	}
	return len(t.named) < maxSeries
}

// HeldBack returns the held-back producers that wrote the most bytes inline in the last rateSeconds.
func (w *Writer) HeldBack() (producers []ops.HeldBackProducer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	for k, row := range w.heldBack.named {
		row.rate.add(0, now)
		if row.rate.sum > 0 {
			producers = append(producers,
				ops.HeldBackProducer{ClientID: k.client, Topic: k.topic, BytesPerSecond: row.rate.sum / rateSeconds})
		}
	}
	return ops.BusiestHeldBack(producers)
}
