package write

import (
	"log/slog"
	"maps"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/internal/safetext"
	"github.com/cpnode/cpnode/ops"
)

const (
	// maxNamed pairs of client and topic are told apart. The others share one series, with empty labels.
	maxNamed = 100
	// namedFor is how long a silent pair keeps its place while others want one.
	namedFor = 10 * time.Minute
	// loggedBytes have gone through the log when a pair gets its line, so that a short trial gets none.
	loggedBytes = 4 << 20
)

// heldBackTable tells the operator who is held back. It needs the writer's mu.
type heldBackTable struct {
	logger *slog.Logger
	series *prometheus.CounterVec
	named  map[clientTopic]*heldBackRow
	swept  time.Time
}

type clientTopic struct{ client, topic string }

type heldBackRow struct {
	counter prometheus.Counter
	rate    rate
	bytes   int64
	last    time.Time
}

func (t *heldBackTable) add(clientID, topic string, bytes int, now time.Time) {
	k := clientTopic{label(clientID), label(topic)}
	row := t.named[k]
	if row == nil && !t.hasRoom(now) {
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
	row.bytes, row.last = before+int64(bytes), now
	if before < loggedBytes && row.bytes >= loggedBytes {
		t.logger.Info("kafka: a producer is held back by its requests in flight, so its records go through the log and cross zones",
			"client_id", k.client, "topic", k.topic, "bytes", row.bytes,
			"within", now.Sub(row.rate.began).Round(time.Millisecond), "to_use_the_bucket", ops.BucketAdvice)
	}
}

// label makes a name fit for a heartbeat, which one client must not have refused, and for a terminal.
func label(name string) string {
	name = safetext.Printable(name[:min(len(name), ops.MaxHeldBackName)])
	return strings.ToValidUTF8(name[:min(len(name), ops.MaxHeldBackName)], "")
}

func (t *heldBackTable) hasRoom(now time.Time) bool {
	if len(t.named) == maxNamed && now.Sub(t.swept) >= time.Second {
		t.swept = now
		maps.DeleteFunc(t.named, func(k clientTopic, row *heldBackRow) bool {
			return now.Sub(row.last) >= namedFor && t.series.DeleteLabelValues(k.client, k.topic)
		})
	}
	return len(t.named) < maxNamed
}

// HeldBack returns the producers that have sent most through the log in the last seconds for being held back.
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
