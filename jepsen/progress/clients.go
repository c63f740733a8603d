package progress

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/progress/verify"
	"github.com/cpnode/cpnode/jepsen/runtimes"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	franzGo = "franz-go"
	// startPatience allows for five runtimes that start at once on a busy machine.
	startPatience = 3 * time.Minute
)

// startClients returns when every client has got something done in each partition. The clients run until ctx ends or
// stop is called.
func (r *running) startClients(ctx context.Context) (stop func()) {
	working, cancel := context.WithCancel(ctx)
	var clients sync.WaitGroup
	for _, topic := range r.createTopics(ctx, franzGo) {
		// A connection's responses come in order, so small writes would wait behind uploads if the topics shared a client.
		producer := r.connect(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		consumer := r.connect(kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic))
		clients.Go(func() { r.produce(working, producer, topic) })
		clients.Go(func() { r.consume(working, consumer) })
	}
	stop = func() {
		cancel()
		clients.Wait()
	}
	err := must.Try(func() {
		r.startForeigners(ctx)
		r.awaitClients(ctx, startPatience)
	})
	if err != nil {
		stop()
	}
	must.Do(err)
	return stop
}

func (r *running) startForeigners(ctx context.Context) {
	if r.Options.FranzGo {
		return
	}
	installed := runtimes.Provide(ctx, "progress", r.Path("clients"), r.Out)
	start := func(library string, available bool, command func(args ...string) *exec.Cmd) {
		if available {
			args := []string{strings.Join(r.bootstrap, ","), fmt.Sprint(partitions), fmt.Sprint(interval.Milliseconds())}
			r.startForeign(library, command(append(args, r.createTopics(ctx, library)...)...))
		}
	}
	start("java", installed.HasJava(), func(args ...string) *exec.Cmd { return installed.Java("Steady", args...) })
	start("librdkafka", installed.HasLibrdkafka(), func(args ...string) *exec.Cmd { return installed.Librdkafka("steady.py", args...) })
	start("kafkajs", installed.HasKafkaJS(), func(args ...string) *exec.Cmd { return installed.KafkaJS("steady.cjs", args...) })
	start("kafka-go", installed.HasKafkaGo(), installed.KafkaGo)
}

// awaitClients returns when every stream has taken a further step.
func (r *running) awaitClients(ctx context.Context, patience time.Duration) {
	since := r.now()
	poll(ctx, patience, "the clients to go on", func() string { return r.ledger.idle(since) })
}

// poll returns when obstacle returns "". It asks seldom, since the nodes need the processors.
func poll(ctx context.Context, patience time.Duration, what string, obstacle func() string) {
	must.RetryWithin(ctx, patience, what, func() {
		if found := obstacle(); found != "" {
			must.Sleep(ctx, interval)
			must.Fail("%s", found)
		}
	})
}

// createTopics creates a library's topic for each route.
func (r *running) createTopics(ctx context.Context, library string) []string {
	small := r.ledger.addTopic(library, verify.Log)
	r.createTopic(ctx, small, partitions, nil)
	uploaded := r.ledger.addTopic(library, verify.Bucket)
	r.createTopic(ctx, uploaded, partitions, map[string]*string{"diskless.latency": new("bucket")})
	return []string{small, uploaded}
}

func (r *running) createTopic(ctx context.Context, name string, partitions int32, configs map[string]*string) {
	must.Retry(ctx, "topic "+name, func() {
		if _, err := r.admin.CreateTopic(ctx, partitions, -1, configs, name); !errors.Is(err, kerr.TopicAlreadyExists) {
			must.Do(err)
		}
	})
}

func (r *running) produce(ctx context.Context, client *kgo.Client, topic string) {
	defer client.Close()
	for first := 0; sleep.For(ctx, interval) == nil; first += partitions {
		for p := range partitions {
			record := &kgo.Record{Topic: topic, Partition: int32(p), Value: []byte(strconv.Itoa(first + p))}
			client.Produce(ctx, record, func(_ *kgo.Record, err error) {
				if err == nil {
					r.noteRecord(eventAcked, record)
				}
			})
		}
	}
}

func (r *running) consume(ctx context.Context, client *kgo.Client) {
	defer client.Close()
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(record *kgo.Record) { r.noteRecord(eventRead, record) })
	}
}

func (r *running) noteRecord(event string, record *kgo.Record) {
	r.noteLine(franzGo, fmt.Sprint(event, " ", record.Topic, " ", string(record.Value)))
}

// readBack requires every acknowledged record to be in its partition still.
func (r *running) readBack(ctx context.Context) {
	missing := r.ledger.acknowledged()
	left := 0
	for _, numbers := range missing {
		left += len(numbers)
	}
	total := left
	client := r.connect(kgo.ConsumeTopics(slices.Collect(maps.Keys(missing))...))
	defer client.Close()
	for before := -1; left > 0; {
		must.Hold(left != before, "%s: %d of %d cannot be read back", verify.Lost, left, total)
		before = left
		// The producers go on, so the end shows as a time in which none of the missing records arrives.
		reading, cancel := context.WithTimeout(ctx, localcluster.Patience)
		for left > 0 && reading.Err() == nil {
			left -= strike(missing, client.PollFetches(reading))
		}
		cancel()
	}
	r.Say("all %d acknowledged records were read back", total)
}

// strike removes the fetched records from missing, and returns how many of them were there.
func strike(missing map[string]map[int]time.Duration, fetches kgo.Fetches) (found int) {
	fetches.EachRecord(func(record *kgo.Record) {
		number := must.Get(strconv.Atoi(string(record.Value)))
		if _, wanted := missing[record.Topic][number]; wanted && number%partitions == int(record.Partition) {
			delete(missing[record.Topic], number)
			found++
		}
	})
	return found
}
