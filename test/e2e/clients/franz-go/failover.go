package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// failoverClient is one client of ../failover, which describes the commands and the events.
type failoverClient struct {
	role, name, topic string
	options           []kgo.Opt
	partitions        int32
	interval          time.Duration
}

// serveFailover takes the arguments of ../failover that follow the address.
func serveFailover(args []string) {
	partitions, err := strconv.Atoi(args[0])
	must(err)
	interval, err := time.ParseDuration(args[1] + "ms")
	must(err)
	var stops []context.CancelFunc
	for commands := bufio.NewScanner(os.Stdin); commands.Scan(); {
		fields := strings.Split(commands.Text(), "\t")
		if fields[0] == "stop" {
			for _, stop := range stops {
				stop()
			}
			stops = nil
			continue
		}
		c := &failoverClient{role: fields[0], name: fields[1], topic: fields[2], partitions: int32(partitions), interval: interval}
		c.configure(fields[3:])
		running, stop := context.WithCancel(ctx)
		stops = append(stops, stop)
		go c.run(running)
	}
}

// durationOptions are the settings whose value is a Go duration.
var durationOptions = map[string]func(time.Duration) kgo.Opt{
	"DialTimeout":            kgo.DialTimeout,
	"MetadataMaxAge":         kgo.MetadataMaxAge,
	"MetadataMinAge":         kgo.MetadataMinAge,
	"RequestTimeoutOverhead": kgo.RequestTimeoutOverhead,
	"FetchMaxWait":           func(d time.Duration) kgo.Opt { return kgo.FetchMaxWait(d) },
	"ProduceRequestTimeout":  func(d time.Duration) kgo.Opt { return kgo.ProduceRequestTimeout(d) },
}

func (c *failoverClient) configure(settings []string) {
	level := kgo.LogLevelInfo
	for _, setting := range settings {
		switch key, value, _ := strings.Cut(setting, "="); key {
		case "client.id":
			c.options = append(c.options, kgo.ClientID(value))
		case "debug":
			level = kgo.LogLevelDebug
		case "ssl.ca.location":
			authority, err := os.ReadFile(value)
			must(err)
			roots := x509.NewCertPool()
			roots.AppendCertsFromPEM(authority)
			c.options = append(c.options, kgo.DialTLSConfig(&tls.Config{RootCAs: roots}))
		case "credentials":
			user, password, _ := strings.Cut(value, ":")
			c.options = append(c.options, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
		default:
			check(durationOptions[key] != nil, "unsupported setting %q", setting)
			duration, err := time.ParseDuration(value)
			must(err)
			c.options = append(c.options, durationOptions[key](duration))
		}
	}
	prefix := func() string { return time.Now().Format("15:04:05.000 ") + c.name + " " }
	c.options = append(c.options, kgo.WithLogger(kgo.BasicLogger(os.Stderr, level, prefix)))
}

func (c *failoverClient) run(running context.Context) {
	manual := kgo.RecordPartitioner(kgo.ManualPartitioner())
	assigned := kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { fmt.Println(c.name, "assigned") })
	switch c.role {
	case "producer":
		c.produce(running, c.connect(manual))
	case "transactions":
		c.transact(running, c.connect(manual, kgo.TransactionalID(c.name)))
	case "classic":
		c.consume(running, c.connect(kgo.ConsumeTopics(c.topic), kgo.ConsumerGroup(c.name), assigned))
	case "consumer":
		c.consume(running, c.connect(kgo.ConsumeTopics(c.topic), kgo.ConsumerGroup(c.name), assigned, kgo.ServerSideBalancer()))
	case "share":
		c.consume(running, c.connect(kgo.ConsumeTopics(c.topic), kgo.ShareGroup(c.name)))
	default:
		fmt.Println(c.name, "error unknown role", c.role)
	}
	fmt.Println(c.name, "stopped")
}

func (c *failoverClient) connect(options ...kgo.Opt) *kgo.Client {
	return client(append(options, c.options...)...)
}

func (c *failoverClient) reportResult(r *kgo.Record, err error) {
	if err != nil {
		fmt.Println(c.name, "failed", r.Partition, string(r.Value), strconv.Quote(err.Error()))
		return
	}
	fmt.Println(c.name, "done", r.Partition, string(r.Value))
}

func (c *failoverClient) records(number int) (all []*kgo.Record) {
	for p := range c.partitions {
		all = append(all, &kgo.Record{Topic: c.topic, Partition: p, Value: []byte(strconv.Itoa(number))})
	}
	return all
}

func (c *failoverClient) produce(running context.Context, producer *kgo.Client) {
	defer producer.Close()
	// The first record of a topic leaves a metadata request queued for MetadataMinAge (5 s), and that request delays the next one by
	// another 5 s. Sending the queued request early makes this new client react to a fault as a long-running client does.
	sendQueuedRequest := sync.OnceFunc(func() { time.AfterFunc(c.interval, producer.ForceMetadataRefresh) })
	var pending sync.WaitGroup
	for n := 0; running.Err() == nil; n++ {
		for _, record := range c.records(n) {
			pending.Add(1)
			producer.Produce(ctx, record, func(r *kgo.Record, err error) {
				c.reportResult(r, err)
				sendQueuedRequest()
				pending.Done()
			})
		}
		time.Sleep(c.interval)
	}
	pending.Wait()
}

func (c *failoverClient) transact(running context.Context, producer *kgo.Client) {
	defer producer.Close()
	for n := 0; running.Err() == nil; n++ {
		if err := producer.BeginTransaction(); err != nil {
			fmt.Println(c.name, "error", err)
			return
		}
		records := c.records(n)
		err := producer.ProduceSync(ctx, records...).FirstErr()
		if err == nil {
			err = producer.EndTransaction(ctx, kgo.TryCommit)
		}
		if err != nil {
			err = errors.Join(err, producer.EndTransaction(ctx, kgo.TryAbort))
		}
		for _, r := range records {
			c.reportResult(r, err)
		}
		time.Sleep(c.interval)
	}
}

func (c *failoverClient) consume(running context.Context, consumer *kgo.Client) {
	defer consumer.Close()
	for {
		fetches := consumer.PollFetches(running)
		if running.Err() != nil {
			return
		}
		fetches.EachError(func(_ string, _ int32, err error) { fmt.Println(c.name, "error", err) })
		fetches.EachRecord(func(r *kgo.Record) { c.reportResult(r, nil) })
	}
}
