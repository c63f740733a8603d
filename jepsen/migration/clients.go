package migration

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// writeInterval is the pause between the records of a writer.
const writeInterval = 25 * time.Millisecond

func connect(addrs []string, options ...kgo.Opt) *kgo.Client {
	return must.Get(kgo.NewClient(append(options, kgo.SeedBrokers(addrs...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(200*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 200 * time.Millisecond }),
		kgo.FetchMaxWait(500*time.Millisecond), kgo.ProducerLinger(0), kgo.UnknownTopicRetries(-1), kgo.DisableClientMetrics())...))
}

// clients are goroutines that stop together. Each then completes what it has begun.
type clients struct {
	stopped context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func (c *clients) start(ctx context.Context, h *history, client func(stopped context.Context)) {
	if c.stopped == nil || c.stopped.Err() != nil {
		c.stopped, c.cancel = context.WithCancel(ctx)
	}
	stopped := c.stopped
	c.running.Go(func() {
		if err := must.Try(func() { client(stopped) }); err != nil && ctx.Err() == nil {
			h.violation(ProducerFailed, err)
		}
	})
}

func (c *clients) stop() {
	if c.cancel != nil {
		c.cancel()
	}
	c.running.Wait()
}

func (m *migration) newRecord(writer string, number int64) *kgo.Record {
	return &kgo.Record{Topic: m.topic, Partition: int32(number % partitions), Value: kafka.Value(writer, number)}
}

func recordOf(r *kgo.Record) record {
	return record{Partition: r.Partition, Offset: r.Offset, Value: string(r.Value)}
}

// write produces until it is stopped. Only the forgotten writer may get errors.
func (m *migration) write(ctx, stopped context.Context, writer string, client *kgo.Client) {
	defer client.Close()
	for number := int64(0); sleep.For(stopped, writeInterval) == nil; number++ {
		client.Produce(ctx, m.newRecord(writer, number), func(r *kgo.Record, err error) {
			if err == nil {
				m.history.acknowledge(recordOf(r))
			} else if writer != forgottenWriter && ctx.Err() == nil {
				m.history.violation(ProducerFailed, fmt.Sprint(writer, ": ", err))
			}
		})
	}
	flushing, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	must.Do(client.Flush(flushing))
}

// writeWithJava has five batches in flight, also to a leader that has moved.
func (m *migration) writeWithJava(ctx, stopped context.Context, writer string, addrs []string) {
	command := m.runtimes.Java("Writer", strings.Join(addrs, ","), m.topic, writer, fmt.Sprint(partitions))
	command.SysProcAttr = localcluster.DiesWithUs()
	input, lines := must.Get(command.StdinPipe()), bufio.NewScanner(must.Get(command.StdoutPipe()))
	must.Do(command.Start())
	defer context.AfterFunc(stopped, func() { _ = input.Close() })()
	defer context.AfterFunc(ctx, func() { _ = command.Process.Kill() })()
	for lines.Scan() {
		var r record
		if _, err := fmt.Sscanf(lines.Text(), "%d %d %q", &r.Partition, &r.Offset, &r.Value); err != nil {
			m.history.violation(ProducerFailed, writer+": "+lines.Text())
			continue
		}
		m.history.acknowledge(r)
	}
	must.Do(command.Wait())
}

// transact writes to every partition of the source, and returns the function that ends the transaction.
func (m *migration) transact(ctx context.Context, writer string) (end func()) {
	must.Do(m.transactor.BeginTransaction())
	var records []*kgo.Record
	for range partitions {
		m.transacted++
		records = append(records, m.newRecord(writer, m.transacted))
	}
	must.Do(m.transactor.ProduceSync(ctx, records...).FirstErr())
	return sync.OnceFunc(func() {
		must.Do(m.transactor.EndTransaction(ctx, writer == committedWriter))
		for _, r := range records {
			if writer == committedWriter {
				m.history.acknowledge(recordOf(r))
			}
		}
	})
}

// consume is a member of the group, which commits what it has seen.
func (m *migration) consume(ctx, stopped context.Context, addrs []string) {
	client := connect(addrs, kgo.ConsumerGroup(m.topic), kgo.ConsumeTopics(m.topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.AutoCommitInterval(300*time.Millisecond), kgo.SessionTimeout(10*time.Second), kgo.HeartbeatInterval(time.Second),
		kgo.WithContext(ctx))
	defer client.Close()
	for stopped.Err() == nil {
		client.PollFetches(stopped).EachRecord(func(r *kgo.Record) { m.history.consume(recordOf(r)) })
	}
}

// probeEnds checks that consumers can read their writes.
func (m *migration) probeEnds(stopped context.Context, addrs []string) {
	admin := kadm.NewClient(connect(addrs))
	defer admin.Close()
	for sleep.For(stopped, 200*time.Millisecond) == nil {
		var least [partitions]int64
		m.history.locked(func() { least = m.history.ends })
		ends, _ := admin.ListEndOffsets(stopped, m.topic) // errors are allowed
		ends.Each(func(end kadm.ListedOffset) {
			if end.Err == nil && end.Offset < least[end.Partition] {
				m.history.violation(EndTooLow, fmt.Sprintf("%+v, below %d", end, least[end.Partition]))
			}
		})
	}
}

// read returns the committed records of one side, by partition and offset.
func (m *migration) read(ctx context.Context, addrs []string) (log []record) {
	ctx, cancel := context.WithTimeout(ctx, localcluster.Patience)
	defer cancel()
	client := connect(addrs, kgo.ConsumeTopics(m.topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer client.Close()
	unread := kafka.RecordEnds(ctx, client, m.topic, kadm.NewClient(client).ListEndOffsets)
	for len(unread) > 0 {
		must.Hold(ctx.Err() == nil, "%s: these partitions cannot be read to their ends: %v", SidesDiffer, unread)
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				log = append(log, record{r.Partition, r.Offset, string(r.Value), r.Timestamp.UnixMilli()})
			}
			if r.Offset+1 >= unread[r.Partition] {
				delete(unread, r.Partition)
			}
		})
	}
	slices.SortStableFunc(log, func(a, b record) int { return cmp.Compare(a.Partition, b.Partition) })
	return log
}
