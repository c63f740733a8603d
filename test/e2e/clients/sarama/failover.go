package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/IBM/sarama"
)

// failoverClient is one client of ../failover, which describes the commands and the events.
type failoverClient struct {
	role, name, topic string
	config            *sarama.Config
	partitions        int32
	interval          time.Duration
}

// serveFailover takes the arguments of ../failover that follow the address.
func serveFailover(args []string) {
	partitions, err := strconv.Atoi(args[0])
	must(err)
	interval, err := time.ParseDuration(args[1] + "ms")
	must(err)
	sarama.Logger = log.New(os.Stderr, "", log.Lmicroseconds)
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
		c.config = failoverConfig(fields[3:])
		running, stop := context.WithCancel(context.Background())
		stops = append(stops, stop)
		go c.run(running)
	}
}

func failoverConfig(settings []string) *sarama.Config {
	c := sarama.NewConfig()
	c.Consumer.Offsets.Initial = sarama.OffsetOldest
	c.Producer.Return.Successes = true
	c.Producer.Partitioner = sarama.NewManualPartitioner
	durations := map[string]*time.Duration{
		"Net.DialTimeout": &c.Net.DialTimeout, "Net.ReadTimeout": &c.Net.ReadTimeout, "Net.WriteTimeout": &c.Net.WriteTimeout,
		"Metadata.RefreshFrequency": &c.Metadata.RefreshFrequency, "Producer.Retry.Backoff": &c.Producer.Retry.Backoff,
		"Consumer.Retry.Backoff": &c.Consumer.Retry.Backoff, "Consumer.Group.Session.Timeout": &c.Consumer.Group.Session.Timeout,
	}
	for _, setting := range settings {
		var err error
		switch key, value, _ := strings.Cut(setting, "="); key {
		case "client.id":
			c.ClientID = value
		case "ssl.ca.location":
			var authority []byte
			authority, err = os.ReadFile(value)
			c.Net.TLS.Enable, c.Net.TLS.Config = true, &tls.Config{RootCAs: x509.NewCertPool()}
			c.Net.TLS.Config.RootCAs.AppendCertsFromPEM(authority)
		case "credentials":
			c.Net.SASL.User, c.Net.SASL.Password, c.Net.SASL.Enable = strings.Cut(value, ":")
		case "Producer.Idempotent":
			if c.Producer.Idempotent, err = strconv.ParseBool(value); c.Producer.Idempotent {
				c.Net.MaxOpenRequests, c.Producer.RequiredAcks = 1, sarama.WaitForAll // idempotence requires both
			}
		case "Producer.Retry.Max":
			c.Producer.Retry.Max, err = strconv.Atoi(value)
		default:
			check(durations[key] != nil, "unsupported setting %q", setting)
			*durations[key], err = time.ParseDuration(value)
		}
		must(err)
	}
	return c
}

func (c *failoverClient) run(running context.Context) {
	var err error
	switch addrs := strings.Split(os.Args[1], ","); c.role {
	case "producer":
		err = c.produce(running, addrs)
	case "classic":
		err = c.consume(running, addrs)
	default:
		err = fmt.Errorf("unknown role %s", c.role)
	}
	if err != nil {
		fmt.Println(c.name, "error", err)
	}
	fmt.Println(c.name, "stopped")
}

func (c *failoverClient) produce(running context.Context, addrs []string) error {
	producer, err := sarama.NewAsyncProducer(addrs, c.config)
	if err != nil {
		return err
	}
	var results sync.WaitGroup
	results.Go(func() {
		for r := range producer.Successes() {
			fmt.Println(c.name, "done", r.Partition, r.Value)
		}
	})
	results.Go(func() {
		for failure := range producer.Errors() {
			fmt.Println(c.name, "failed", failure.Msg.Partition, failure.Msg.Value, failure.Err)
		}
	})
	for n := 0; running.Err() == nil; n++ {
		for p := range c.partitions {
			producer.Input() <- &sarama.ProducerMessage{Topic: c.topic, Partition: p, Value: sarama.StringEncoder(strconv.Itoa(n))}
		}
		time.Sleep(c.interval)
	}
	producer.AsyncClose()
	results.Wait()
	return nil
}

func (c *failoverClient) consume(running context.Context, addrs []string) error {
	group, err := sarama.NewConsumerGroup(addrs, c.name, c.config)
	if err != nil {
		return err
	}
	for running.Err() == nil {
		if err := group.Consume(running, []string{c.topic}, c); err != nil && running.Err() == nil {
			fmt.Println(c.name, "error", err)
			time.Sleep(c.interval)
		}
	}
	return group.Close()
}

func (c *failoverClient) Setup(sarama.ConsumerGroupSession) error {
	fmt.Println(c.name, "assigned")
	return nil
}

func (c *failoverClient) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (c *failoverClient) ConsumeClaim(s sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for r := range claim.Messages() {
		fmt.Println(c.name, "done", r.Partition, string(r.Value))
		s.MarkMessage(r, "")
	}
	return nil
}
