package main

import (
	"context"
	"fmt"
	"log"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	recordsTopic = "orders-load"
	filesTopic   = "files"
	partitions   = 3
)

// places says where each value or object key lies.
type places map[string]place

type place struct {
	partition int32
	offset    int64
}

func (p places) add(r *kgo.Record) { p[string(r.Value)] = place{r.Partition, r.Offset} }

// work is what the clients have been told. Each map belongs to one client while they run.
type work struct {
	produced, consumed, committed    places
	producing, consuming, committing pauses
	files                            store.TopicID
}

func newWork() *work { return &work{produced: places{}, consumed: places{}, committed: places{}} }

// start returns a stop that lets writes finish, so that the outcome of each is known.
func (w *work) start(c *clients) (stop func()) {
	going, cancel := context.WithCancel(context.Background())
	w.files = must(c.http.DescribeTopic(going, &ops.DescribeTopicRequest{TopicName: filesTopic})).TopicID
	var running sync.WaitGroup
	for _, request := range []func(context.Context){
		func(ctx context.Context) { w.produce(ctx, c) },
		func(ctx context.Context) { w.commit(ctx, c) },
		func(context.Context) { w.consume(going, c) },
	} {
		running.Go(func() {
			for ; going.Err() == nil; time.Sleep(pace) {
				patiently(request)
			}
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// produce writes to every partition, so that one which stands still is a pause.
func (w *work) produce(ctx context.Context, c *clients) {
	var records []*kgo.Record
	for i := range int32(100 * partitions) {
		records = append(records, &kgo.Record{Topic: recordsTopic, Partition: i % partitions, Value: fmt.Append(nil, len(w.produced), i)})
	}
	for _, result := range c.producer.ProduceSync(ctx, records...) {
		w.produced.add(must(result.Record, result.Err))
	}
	w.producing.success()
}

func (w *work) consume(ctx context.Context, c *clients) {
	fetches := c.consumer.PollFetches(ctx)
	if ctx.Err() == nil {
		check(fetches.Err())
	}
	fetches.EachRecord(func(r *kgo.Record) {
		w.consumed.add(r)
		w.consuming.success()
	})
}

func (w *work) commit(ctx context.Context, c *clients) {
	key := fmt.Sprint("load/", len(w.committed))
	batch := must(c.http.CommitFile(ctx, &ops.CommitFileRequest{
		ObjectKey: key, Format: 1, UploaderBrokerID: 1, FileSize: 100,
		Batches: []ops.CommitBatch{ops.PlainBatch(w.files, 0, 1).At(0, 100)},
	})).Batches[0]
	w.committed[key] = place{batch.Partition, batch.AssignedBaseOffset}
	w.committing.success()
}

// verifyRecords wants every record from the group that read along, and from a reader that begins now.
func (w *work) verifyRecords(c *clients) {
	late := c.kafka("billing", kgo.ConsumeTopics(recordsTopic))
	defer late.Close()
	for reader, found := range map[*kgo.Client]places{c.consumer: w.consumed, late: {}} {
		patiently(func(ctx context.Context) {
			for len(found) < len(w.produced) && ctx.Err() == nil {
				reader.PollFetches(ctx).EachRecord(found.add)
			}
		})
		compare("records", w.produced, found)
	}
}

func (w *work) verifyFiles(c *clients) {
	answer := must(c.http.FindBatches(context.Background(), &ops.FindBatchesRequest{
		Requests: []ops.FindBatches{{TopicID: w.files, MaxPartitionFetchBytes: math.MaxInt32}}, FetchMaxBytes: math.MaxInt32,
	}))
	found := places{}
	for _, b := range answer.Responses[0].Batches {
		found[b.ObjectKey] = place{b.Partition, b.BaseOffset}
	}
	compare("files", w.committed, found)
}

func compare(what string, acknowledged, found places) {
	if !maps.Equal(acknowledged, found) {
		log.Fatalf("the %d %s that were acknowledged differ from the %d that were found", len(acknowledged), what, len(found))
	}
}
