// Command kafka-go BOOTSTRAP PARTITIONS INTERVAL_MS TOPIC... is the client that ../foreign.go describes.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/segmentio/kafka-go"
)

func main() {
	brokers := strings.Split(os.Args[1], ",")
	partitions := number(os.Args[2])
	interval := time.Duration(number(os.Args[3])) * time.Millisecond
	for _, topic := range os.Args[4:] {
		go produce(brokers, topic, partitions, interval)
		go consume(brokers, topic, interval)
	}
	select {}
}

func number(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		log.Fatal(err)
	}
	return n
}

func produce(brokers []string, topic string, partitions int, interval time.Duration) {
	writer := &kafka.Writer{
		Addr:         kafka.TCP(brokers...),
		Topic:        topic,
		RequiredAcks: kafka.RequireAll,   // by default nothing is acknowledged
		Transport:    &kafka.Transport{}, // the default one would share its connections with the other topic's writer
		Balancer:     kafka.BalancerFunc(func(m kafka.Message, _ ...int) int { return number(string(m.Value)) % partitions }),
	}
	for first := 0; ; first += partitions {
		var messages []kafka.Message
		for p := range partitions {
			messages = append(messages, kafka.Message{Value: []byte(strconv.Itoa(first + p))})
		}
		write(writer, messages)
		time.Sleep(interval)
	}
}

func write(writer *kafka.Writer, messages []kafka.Message) {
	if err := writer.WriteMessages(context.Background(), messages...); err != nil {
		log.Println(writer.Topic, err)
		return
	}
	for _, m := range messages {
		fmt.Println("acked", writer.Topic, string(m.Value))
	}
}

func consume(brokers []string, topic string, interval time.Duration) {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, GroupID: topic, Topic: topic})
	for {
		m, err := reader.FetchMessage(context.Background())
		if err == nil {
			fmt.Println("read", topic, string(m.Value))
			err = reader.CommitMessages(context.Background(), m)
		}
		if err != nil {
			log.Println(topic, err)
			time.Sleep(interval)
		}
	}
}
