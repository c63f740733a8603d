package main

import (
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

const steadyPartitions = 6

// steady is the pipeline of ../scaling, with transactions of version 2.
func steady(name string) {
	go copyInTransactions(name)
	go readCopies(name)
	producer := client(steadyOptions(name, kgo.DefaultProduceTopic(name+"-in"), kgo.StopProducerOnDataLossDetected())...)
	for n := 0; ; n++ {
		record := &kgo.Record{Partition: int32(n % steadyPartitions), Value: []byte(strconv.Itoa(n))}
		producer.Produce(ctx, record, func(_ *kgo.Record, err error) {
			if report(err); err == nil {
				fmt.Println("sent", n)
			}
		})
		time.Sleep(20 * time.Millisecond)
	}
}

func steadyOptions(name string, options ...kgo.Opt) []kgo.Opt {
	if password := os.Getenv("SASL_PASSWORD"); password != "" {
		options = append(options, kgo.SASL(plain.Auth{User: name, Pass: password}.AsMechanism()))
	}
	return append(options, kgo.Rack(os.Getenv("CLIENT_RACK")), kgo.RecordPartitioner(kgo.ManualPartitioner()))
}

func copyInTransactions(name string) {
	session, err := kgo.NewGroupTransactSession(steadyOptions(name, seed, kgo.TransactionalID(name),
		kgo.ConsumerGroup(name+"-in"), kgo.ConsumeTopics(name+"-in"))...)
	must(err)
	for {
		fetches := session.PollFetches(ctx)
		report(fetches.Err())
		report(session.Begin())
		fetches.EachRecord(func(r *kgo.Record) {
			session.Produce(ctx, &kgo.Record{Topic: name + "-out", Partition: r.Partition, Value: r.Value}, func(_ *kgo.Record, err error) { report(err) })
		})
		_, err := session.End(ctx, kgo.TryCommit) // after an abort it reads the records again
		report(err)
	}
}

func readCopies(name string) {
	consumer := client(steadyOptions(name, kgo.ConsumerGroup(name+"-out"), kgo.ConsumeTopics(name+"-out"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ServerSideBalancer())...)
	for {
		fetches := consumer.PollFetches(ctx)
		report(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			fmt.Println("read", string(r.Value), r.Partition, r.Offset, time.Now().UnixMilli())
		})
	}
}

func report(err error) {
	if err != nil {
		fmt.Println("error", err)
	}
}
