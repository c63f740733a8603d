package transactions

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/transactions/verify"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	partitions = 4 // of the source and the sink: one for each copier
	// recordsPerStep are more than the copiers take from a partition of the source.
	recordsPerStep = 500
)

// round has topics, groups and a history of its own. The copiers keep their transactional ids.
type round struct {
	*running
	*recorder
	name         string // the prefix of its topics, and the group of its copiers
	source, sink topic
	written      []topic  // by transactions
	groups       []string // that transactions commit offsets for
	producers    []*producer
	copiers      []copier
	stopReaders  func()
}

type topic struct {
	name       string
	id         store.TopicID
	partitions int32
}

func logName(topic string, partition int32) string { return fmt.Sprint(topic, "/", partition) }

// newRound creates the topics, with so many records in each partition of the source.
func (t *running) newRound(ctx context.Context, number, records int) *round {
	r := &round{running: t, recorder: newRecorder(), name: fmt.Sprint("r", number)}
	r.groups = []string{r.name}
	r.source = r.createTopic(ctx, "source", partitions)
	r.sink = r.createOutput(ctx, "sink", partitions)
	r.fillSource(ctx, records)
	return r
}

// runRound checks the history even if a step fails, since a violation is the likely cause.
func (t *running) runRound(ctx context.Context, number int) counts {
	r := t.newRound(ctx, number, recordsPerStep*(len(t.Faults())+4))
	err := errors.Join(must.Try(func() { r.work(ctx) }), must.Try(func() { r.collect(ctx) }))
	r.Conclude(&r.history, verify.Check(&r.history).Lines(), err)
	must.Do(vacuous(r.counts, r.copiers))
	for _, old := range append(r.written, r.source) {
		r.deleteTopic(ctx, old)
	}
	return r.counts
}

// work runs the steps in random order under load.
func (r *round) work(ctx context.Context) {
	r.proxy.holdBack(r.count)
	defer r.proxy.drain()
	r.stopReaders = r.startReaders(ctx)
	defer r.stopReaders()
	defer r.stopWriters()
	r.startOwnCopiers(ctx)
	r.startForeign(ctx)
	r.awaitCommits(ctx)
	r.InjectRound(ctx, r)
	// A round of few steps needs more time. If that does not help, it is reported as vacuous.
	_ = must.Try(func() { must.Await(ctx, "enough work", func() bool { return vacuous(r.snapshot(), r.copiers) == nil }) })
}

func (r *round) stopWriters() {
	for _, c := range r.copiers {
		c.stop()
	}
	for _, p := range r.producers {
		p.close()
	}
}

// collect reads the final logs and offsets. Fencing ends whatever the copiers have left open or in flight.
func (r *round) collect(ctx context.Context) {
	r.fenceCopiers(ctx)
	for _, t := range r.written {
		_ = r.awaitStable(ctx, t, endedPatience) // the checker reports it
		r.readLogs(ctx, t)
	}
	for _, group := range r.groups {
		must.Retry(ctx, "the offsets of "+group, func() { r.history.Offsets[group] = must.Get(r.stableOffsets(ctx, group)) })
	}
}

func (r *round) createTopic(ctx context.Context, name string, partitions int32) topic {
	t := topic{name: r.name + "-" + name, partitions: partitions}
	r.administer(ctx, "topic "+t.name, func(admin *kadm.Client) {
		created, err := admin.CreateTopic(ctx, partitions, -1, nil, t.name)
		if errors.Is(err, kerr.TopicAlreadyExists) {
			listed := must.Get(admin.ListTopics(ctx, t.name))[t.name]
			created.ID, err = listed.ID, listed.Err
		}
		must.Do(err)
		t.id = store.TopicID(created.ID)
	})
	return t
}

// createOutput creates a topic that is read and checked at the end of the round.
func (r *round) createOutput(ctx context.Context, name string, partitions int32) topic {
	t := r.createTopic(ctx, fmt.Sprint(name, "-", len(r.written)), partitions)
	r.written = append(r.written, t)
	return t
}

func (r *round) deleteTopic(ctx context.Context, t topic) {
	r.administer(ctx, "the deletion of "+t.name, func(admin *kadm.Client) {
		if _, err := admin.DeleteTopic(ctx, t.name); !errors.Is(err, kerr.UnknownTopicOrPartition) {
			must.Do(err)
		}
	})
}

// fillSource writes records whose value is their offset. Small batches keep it cheap for a copier to rewind.
func (r *round) fillSource(ctx context.Context, perPartition int) {
	client := r.newClient(kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(fetchBytes), kgo.RecordDeliveryTimeout(stallPatience))
	defer client.Close()
	var records []*kgo.Record
	for i := range partitions * perPartition {
		records = append(records, &kgo.Record{Topic: r.source.name, Partition: int32(i % partitions), Value: fmt.Append(nil, i/partitions)})
	}
	must.Do(client.ProduceSync(ctx, records...).FirstErr())
}
