package main

import (
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// follow prints "record VALUE OFFSET" for each record, until it is killed. The role is produce, assign or group.
func follow(topic, role string) {
	if role == "produce" {
		producer := client(kgo.DefaultProduceTopic(topic), kgo.StopProducerOnDataLossDetected())
		for n := 0; ; n++ {
			producer.Produce(ctx, kgo.StringRecord(strconv.Itoa(n)), show)
			time.Sleep(20 * time.Millisecond)
		}
	}
	options := []kgo.Opt{kgo.ConsumeTopics(topic)}
	if role == "group" {
		options = append(options, kgo.ConsumerGroup(topic))
	}
	for consumer := client(options...); ; {
		fetches := consumer.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { show(nil, err) })
		fetches.EachRecord(func(r *kgo.Record) { show(r, nil) })
	}
}

func show(r *kgo.Record, err error) {
	if err != nil {
		fmt.Println("error", err)
	} else {
		fmt.Println("record", string(r.Value), r.Offset)
	}
}
