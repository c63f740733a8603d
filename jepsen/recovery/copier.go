package recovery

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// A consumer group copies keptTopic to copiedTopic exactly once. Each transaction has records in random partitions, and the group's
// offsets. So in every state of the cluster, the output is exactly the input below those offsets.
const (
	copiedTopic = "copied"
	copierName  = "copier"
)

// Findings.
const (
	copyMissing = "a group's offset has passed a record without output"
	copyStray   = "an output is repeated, aborted or beyond the group's offset"
	offsetAhead = "a group's offset is beyond the records"
)

func createCopiedTopic(ctx context.Context, g *generation) {
	client := newKafkaClient(g.KafkaAddrs())
	defer client.Close()
	must.Get(kadm.NewClient(client).CreateTopic(ctx, partitions, -1, nil, copiedTopic))
}

// outputOf is the value of the copy of a record.
func outputOf(input item) string { return input.String() }

// copyKept starts a new member after any error. It is static, so that it replaces the member that a restored group still has.
func (l *load) copyKept() {
	const pause = 100 * time.Millisecond
	l.every(pause, func() {
		session, err := kgo.NewGroupTransactSession(kafkaOptions(l.brokers,
			kgo.ConsumerGroup(copierName), kgo.InstanceID(copierName), kgo.TransactionalID(copierName), kgo.ConsumeTopics(keptTopic),
			kgo.FetchMaxWait(5*pause), kgo.DefaultProduceTopic(copiedTopic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.WithContext(l.ctx))...)
		if err != nil {
			return // the run fails for lack of output
		}
		ctx, cancel := context.WithCancel(l.ctx)
		defer cancel()
		l.running.Go(func() { // only that ends the retries of an idempotent producer
			<-ctx.Done()
			session.Close()
		})
		for must.Try(func() { copyOnce(ctx, session, pause) }) == nil {
		}
	})
}

// copyOnce stays open for a while, so that segments end inside its transaction.
func copyOnce(ctx context.Context, session *kgo.GroupTransactSession, pause time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, localcluster.Patience/4)
	defer cancel()
	fetches := session.PollFetches(ctx)
	must.Do(fetches.Err())
	var outputs []*kgo.Record
	for r := range fetches.RecordsAll() {
		outputs = append(outputs, &kgo.Record{Partition: rand.Int32N(partitions), Value: []byte(outputOf(recordItem(r)))})
	}
	must.Do(session.Begin())
	must.Do(session.ProduceSync(ctx, outputs...).FirstErr())
	must.Sleep(ctx, rand.N(3*pause))
	must.Get(session.End(ctx, rand.N(4) > 0))
}

// checkCopies takes what a cluster holds that nobody writes to, and returns the number of outputs.
func checkCopies(ctx context.Context, g *generation, held map[item]bool) int {
	ctx, cancel := context.WithTimeout(ctx, localcluster.Patience)
	defer cancel()
	client := newKafkaClient(g.KafkaAddrs(), kgo.ConsumeTopics(copiedTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords())
	defer client.Close()
	var offsets kadm.OffsetResponses
	must.Retry(ctx, "the copier's offsets", func() {
		offsets = must.Get(kadm.NewClient(client).FetchOffsets(ctx, copierName))
		must.Do(offsets.Error())
	})
	unseen := map[string]bool{}
	type position struct {
		partition int32
		offset    int64
	}
	inputs := map[position]bool{}
	var ends [partitions]int64 // of the records below the group's offsets
	for i := range held {
		if i.kind == kindRecord {
			inputs[position{i.partition, i.offset}] = true
		}
		if i.kind == kindRecord && i.offset < offsets[keptTopic][i.partition].At {
			unseen[outputOf(i)] = true
			ends[i.partition] = max(ends[i.partition], i.offset+1)
		}
	}
	total := len(unseen)
	committed := map[int32]int64{}
	offsets.Each(func(o kadm.OffsetResponse) { committed[o.Partition] = max(o.At, 0) })
	for p, offset := range kafka.BeforeGaps(ctx, client, keptTopic, committed) {
		// After the gap of an earlier restore, the group's offset has a record, and the offset before has none.
		isAtRecord := offset == ends[p] || inputs[position{p, offset}]
		must.Hold(isAtRecord, "%s: partition %d is at %d, and the records below end at %d", offsetAhead, p, offset, ends[p])
	}
	for _, output := range readOutputs(ctx, client) {
		must.Hold(unseen[output], "%s: %s", copyStray, output)
		delete(unseen, output)
	}
	for output := range unseen {
		must.Fail("%s: %s", copyMissing, output)
	}
	return total
}

// readOutputs returns all that are committed. There is one producer, so they lie below the last stable offsets.
func readOutputs(ctx context.Context, client *kgo.Client) (outputs []string) {
	ends := kafka.RecordEnds(ctx, client, copiedTopic, kadm.NewClient(client).ListCommittedOffsets)
	var next [partitions]int64
	for p := range int32(partitions) {
		for end := ends[p]; next[p] < end; {
			fetches := client.PollFetches(ctx)
			must.Hold(ctx.Err() == nil, "topic %s can be read up to offset %d of %d: %w", copiedTopic, next[p], end, fetches.Err())
			for r := range fetches.RecordsAll() {
				next[r.Partition] = r.Offset + 1
				if !r.Attrs.IsControl() {
					outputs = append(outputs, string(r.Value))
				}
			}
		}
	}
	return outputs
}
