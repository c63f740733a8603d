package main

import (
	"crypto/rand"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// follow prints "record VALUE OFFSET" for each record, until it is killed. The role is produce, load, assign or group.
func follow(topic, role string, options ...kgo.Opt) {
	switch role {
	case "produce":
		keepProducing(topic, 20*time.Millisecond, func(n int) *kgo.Record { return kgo.StringRecord(strconv.Itoa(n)) }, options...)
	case "load":
		keepProducing(topic, time.Millisecond, padded, append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	}
	options = append(options, kgo.ConsumeTopics(topic))
	if role == "group" {
		options = append(options, kgo.ConsumerGroup(topic))
	}
	for consumer := client(options...); ; {
		fetches := consumer.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { show(nil, err) })
		fetches.EachRecord(func(r *kgo.Record) { show(r, nil) })
	}
}

func keepProducing(topic string, pause time.Duration, nth func(int) *kgo.Record, options ...kgo.Opt) {
	producer := client(append(options, kgo.DefaultProduceTopic(topic), kgo.StopProducerOnDataLossDetected())...)
	for n := 0; ; n++ {
		producer.Produce(ctx, nth(n), show)
		time.Sleep(pause)
	}
}

// padded is the nth record of ../latency.
func padded(n int) *kgo.Record {
	padding := make([]byte, 1024)
	rand.Read(padding)
	return &kgo.Record{Partition: int32(n % 3), Value: fmt.Append(nil, "franz-go:", n), Headers: []kgo.RecordHeader{{Key: "padding", Value: padding}}}
}

func show(r *kgo.Record, err error) {
	if err != nil {
		fmt.Println("error", err)
	} else {
		fmt.Println("record", string(r.Value), r.Offset)
	}
}
