package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/IBM/sarama"
)

const steadyPartitions = 6

// steady is the producer and the consumer of ../scaling.
func steady(name string) {
	c := sarama.NewConfig()
	if password := os.Getenv("SASL_PASSWORD"); password != "" {
		c.Net.SASL.Enable, c.Net.SASL.User, c.Net.SASL.Password = true, name, password
	}
	if c.RackID = os.Getenv("CLIENT_RACK"); c.RackID != "" {
		c.Version = sarama.MaxVersion // its default is older than KIP-392
	}
	c.Consumer.Offsets.Initial = sarama.OffsetOldest
	c.Producer.Idempotent, c.Net.MaxOpenRequests = true, 1
	c.Producer.RequiredAcks = sarama.WaitForAll
	c.Producer.Return.Successes = true
	c.Producer.Partitioner = sarama.NewManualPartitioner
	go readSteadily(name+"-out", c)
	producer, err := sarama.NewAsyncProducer(os.Args[1:2], c)
	must(err)
	go func() {
		for {
			select {
			case r := <-producer.Successes():
				fmt.Println("sent", r.Value)
			case err := <-producer.Errors():
				fmt.Println("error", err)
			}
		}
	}()
	for n := 0; ; n++ {
		value := sarama.StringEncoder(strconv.Itoa(n))
		producer.Input() <- &sarama.ProducerMessage{Topic: name + "-out", Partition: int32(n % steadyPartitions), Value: value}
		time.Sleep(20 * time.Millisecond)
	}
}

func readSteadily(topic string, c *sarama.Config) {
	g, err := sarama.NewConsumerGroup(os.Args[1:2], topic, c)
	for err == nil {
		err = g.Consume(context.Background(), []string{topic}, printer{})
	}
	fmt.Println("error", err)
}

type printer struct{}

func (printer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (printer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (printer) ConsumeClaim(s sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for r := range claim.Messages() {
		fmt.Println("read", string(r.Value), r.Partition, r.Offset, time.Now().UnixMilli())
		s.MarkMessage(r, "")
	}
	return nil
}
