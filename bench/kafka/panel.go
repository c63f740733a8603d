package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// panelSet names the works that show how the write path treats producers with their default settings. Each rule of the writer is there
// for one of them, as broker/internal/write/DESIGN.md says.
const panelSet = "panel"

// panelRow is a producer at one broker of a new cluster.
type panelRow struct {
	name string
	rounds
	// neighbor, if set, writes to another topic at the same broker. Only the latency of the row leaves it out.
	neighbor *rounds
}

var javaBacklog = rounds{client: java, partitions: 1, records: 100}

var panel = []panelRow{
	{name: "java-steady-1", client: java, partitions: 1, records: 4, period: 2 * time.Millisecond},
	{name: "java-steady-100", client: java, partitions: 100, records: 10, period: 3 * time.Millisecond},
	{name: "java-backlog-1", rounds: javaBacklog},
	{name: "java-backlog-100", client: java, partitions: 100, records: 100},
	{name: "java-flush-12", client: java, partitions: 12, records: 100, period: 100 * time.Millisecond, ending: flush},
	{name: "java-flush-100", client: java, partitions: 100, hasKeys: true, records: 300, period: 100 * time.Millisecond,
		ending: flush},
	{name: "java-commit-12", client: java, partitions: 12, records: 500, period: 600 * time.Millisecond, ending: commit},
	{name: "librdkafka-steady-100", client: librdkafka, partitions: 100, records: 10, period: 3 * time.Millisecond},
	{name: "librdkafka-keys-100", client: librdkafka, partitions: 100, hasKeys: true, records: 4,
		period: 2 * time.Millisecond},
	{name: "librdkafka-flush-1", client: librdkafka, partitions: 1, records: 200, ending: flush},
	{name: "librdkafka-commit-100", client: librdkafka, partitions: 100, hasKeys: true, records: 50, ending: commit},
	{name: "franz-go-backlog-100", client: franzGo, partitions: 100, hasKeys: true, records: 100},
	{name: "franz-go-flush-1", client: franzGo, partitions: 1, records: 400, period: 600 * time.Millisecond, ending: flush},
	{name: "franz-go-beside-1", client: franzGo, partitions: 1, records: 1, period: 10 * time.Millisecond,
		neighbor: &javaBacklog},
	{name: "sarama-steady-1", client: sarama, partitions: 1, records: 1, period: 3500 * time.Microsecond},
	{name: "sarama-steady-100", client: sarama, partitions: 100, records: 4, period: 2 * time.Millisecond},
	{name: "sarama-single-1", client: sarama, partitions: 1, records: 1, ending: flush},
}

func panelWorks() (works []work) {
	for _, row := range panel {
		measure := func(ctx context.Context, r *run) error { return r.onCpnode(ctx, row.measure) }
		works = append(works, work{name: panelSet + "-" + row.name, measure: measure, limit: 6 * time.Minute, extra: true, set: panelSet})
	}
	return works
}

func (row panelRow) measure(ctx context.Context, p *peer) error {
	r := p.run
	producer, err := p.startRounds(ctx, row.rounds)
	if err != nil {
		return err
	}
	defer producer.stop()
	// The first 3.9 MB of small batches go through the Raft log at any rate, and a path is judged only after those.
	warmUp := size(r, 8*time.Second, time.Second)
	if row.neighbor != nil {
		neighbor, err := p.startRounds(ctx, *row.neighbor)
		if err != nil {
			return err
		}
		defer neighbor.stop()
		warmUp /= 2 // its start is what may disturb the row
	}
	_ = sleep.For(ctx, warmUp)

	var measured phase
	var took latencies
	counted, err := p.count(ctx, func() (err error) {
		measured, err = p.measure(ctx, "rounds", func() (err error) {
			took, err = producer.watch(ctx, r.length(6*time.Second, time.Second))
			return err
		})
		return err
	})
	if err != nil {
		return err
	}
	if counted.produced == 0 {
		return errors.New("the brokers have stored nothing")
	}
	stored := counted.produced / mega
	r.report("path; p50; rate; PUTs, inline bytes and CPU for a MB", fmt.Sprintf("%s; %s ms; %s MB/s; %s, %s kB and %s ms",
		counted.path(), number(took.quantile(0.5)), number(stored/measured.took.Seconds()),
		number(float64(measured.Matching(isProduced).Puts)/stored), number(counted.inline/1000/stored),
		number(1000*measured.cpu.Seconds()/stored)), target{})
	return nil
}

// path names the one that nine tenths of the bytes have taken.
func (c counters) path() string {
	switch {
	case c.logShare() >= 90:
		return "Raft log"
	case c.logShare() <= 10:
		return "bucket"
	}
	return "both"
}
