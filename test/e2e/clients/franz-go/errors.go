package main

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

// errorCounter counts a client's requests, and prints its warnings.
type errorCounter struct{ requests atomic.Int64 }

func (c *errorCounter) OnBrokerWrite(kgo.BrokerMetadata, int16, int, time.Duration, time.Duration, error) {
	c.requests.Add(1)
}

func (*errorCounter) Level() kgo.LogLevel { return kgo.LogLevelWarn }

func (*errorCounter) Log(_ kgo.LogLevel, message string, attributes ...any) {
	fmt.Println("WARN", message, attributes)
}

// stayInErrorState is a client of ../error_states.py, which describes the roles and the output.
func stayInErrorState(role string, topics []string) {
	counter := new(errorCounter)
	go func() {
		for range time.Tick(200 * time.Millisecond) {
			fmt.Println("requests", counter.requests.Load())
		}
	}()
	login := plain.Auth{User: "app", Pass: "password"}.AsMechanism()
	options := []kgo.Opt{kgo.SASL(login), kgo.WithHooks(counter), kgo.WithLogger(counter), kgo.DefaultProduceTopic(topics[0])}
	switch role {
	case "consume":
		consumeDespiteErrors(options, topics, 0)
	case "overshoot":
		consumeDespiteErrors(options, topics, 1000)
	case "produce":
		producer := client(options...)
		for range time.Tick(100 * time.Millisecond) {
			producer.Produce(ctx, kgo.StringRecord("value"), func(_ *kgo.Record, err error) { reportOutcome(err) })
		}
	case "transact":
		producer := client(append(options, kgo.TransactionalID(topics[0]))...)
		for {
			time.Sleep(100 * time.Millisecond)
			reportOutcome(transactOnce(producer))
		}
	}
}

func reportOutcome(err error) {
	if err != nil {
		fmt.Println("WARN", err)
	} else {
		fmt.Println("ready")
	}
}

func transactOnce(producer *kgo.Client) error {
	if err := producer.BeginTransaction(); err != nil {
		return err
	}
	err := producer.ProduceSync(ctx, kgo.StringRecord("value")).FirstErr()
	return errors.Join(err, producer.EndTransaction(ctx, err == nil))
}

func consumeDespiteErrors(options []kgo.Opt, topics []string, offset int64) {
	partitions := map[string]map[int32]kgo.Offset{}
	unread := map[string]bool{}
	for _, topic := range topics {
		partitions[topic] = map[int32]kgo.Offset{0: kgo.NewOffset().At(offset)}
		unread[topic] = true
	}
	consumer := client(append(options, kgo.ConsumePartitions(partitions), kgo.ConsumeResetOffset(kgo.NoResetOffset()))...)
	for {
		fetches := consumer.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { reportOutcome(err) })
		fetches.EachRecord(func(r *kgo.Record) { delete(unread, r.Topic) })
		if len(unread) == 0 || (offset > 0 && errors.Is(fetches.Err(), kerr.OffsetOutOfRange)) {
			fmt.Println("ready")
		}
	}
}
