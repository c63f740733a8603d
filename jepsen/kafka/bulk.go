package kafka

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/history"
)

const (
	bulk           = "bulk" // its load goes through objects, and is never deleted
	bulkPartitions = 6
	replayEvery    = 250 * time.Millisecond
	// replayRecent offsets of a partition span the age at which rows are merged.
	replayRecent = 50
)

// startBulk has two zones write to the bucket, a session follow at every broker, and old offsets read again.
func (l *Load) startBulk(ctx context.Context) error {
	topic, err := l.admin.ensureRef(ctx, history.Topic{Name: bulk, Partitions: bulkPartitions})
	if err != nil {
		return err
	}
	for _, b := range l.brokers {
		t, err := l.clients.tail(ctx, b, topic)
		if err != nil {
			return err
		}
		l.tailers = append(l.tailers, t)
	}
	l.over.Go(func() { l.replay(topic) })
	// With the library's pauses of seconds after an error, few objects would be written between one fault and the next.
	eager := l.clients.with(kgo.MetadataMinAge(retryAfter), kgo.RetryBackoffFn(func(int) time.Duration { return retryAfter }))
	for _, zone := range Zones[:2] {
		if err := l.write(eager,
			Writing{Name: bulk + "-" + zone, Topic: bulk, Every: 120 * time.Millisecond, Large: true, Zone: zone}); err != nil {
			return err
		}
	}
	return nil
}

// replay reads anywhere in a topic at any broker, mostly near the end: there the same offsets are read before and after
// they are merged.
func (l *Load) replay(topic topicRef) {
	brokers, err := l.clients.directs(l.brokers)
	defer closeAll(brokers)
	l.failed(err)
	for ends := map[int32]int64{}; err == nil && l.wait(replayEvery); {
		p := rand.Int32N(topic.partitions)
		offset := rand.Int64N(ends[p] + 1)
		if rand.IntN(4) > 0 {
			offset = max(0, ends[p]-rand.Int64N(replayRecent))
		}
		read, _ := brokers[rand.IntN(len(brokers))].readAt(l.working, topic, p, offset) // faults explain errors
		ends[p] = max(ends[p], read.HighWatermark)
	}
}

// probeSessions writes to all partitions at once, and then to one after the other, and waits each time until every
// session has delivered. Nothing else is written, so no later commit makes up for a lost wake-up.
func (l *Load) probeSessions(ctx context.Context) error {
	client, id, err := l.clients.In(Zones[1]).client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic(bulk))
	if err != nil {
		return err
	}
	defer client.Close()
	const writer = "probe"
	var probes []*kgo.Record
	for i := range int32(2 * bulkPartitions) {
		probes = append(probes, &kgo.Record{Partition: i % bulkPartitions, Value: Value(writer, int64(i))})
	}
	for size, stalled := bulkPartitions, false; len(probes) > 0 && !stalled; probes, size = probes[size:], 1 {
		begin, ends := l.clients.recorder.Now(), map[int32]int64{}
		results := client.ProduceSync(ctx, probes[:size]...)
		for _, r := range results {
			l.clients.done(&history.Record{Client: id, Op: history.KafkaProduce, Logs: at(bulk, r.Record.Partition), Invoke: begin},
				&history.Produce{Writer: writer, Number: recordOf(r.Record).Number, Idempotent: true},
				&history.Produced{Offset: r.Record.Offset}, r.Err)
			ends[r.Record.Partition] = r.Record.Offset + 1
		}
		if stalled, err = l.awaitSessions(ctx, ends); err != nil || results.FirstErr() != nil {
			return errors.Join(results.FirstErr(), err)
		}
	}
	return nil
}

// awaitSessions ends early at a stall, which is in the history.
func (l *Load) awaitSessions(ctx context.Context, ends map[int32]int64) (stalled bool, err error) {
	for _, t := range l.tailers {
		err := until(ctx, fmt.Sprintf("the session at broker %s to reach the end of %s", t.session.Node, bulk),
			func() (reached bool, _ error) {
				reached, stalled = t.progress(ends)
				return reached || stalled, nil
			})
		if err != nil || stalled {
			return stalled, err
		}
	}
	return false, nil
}
