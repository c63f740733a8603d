// Command kafka-go ADDR steady NAME is the producer and the consumer of ../scaling, with the default settings of
// segmentio/kafka-go: the Writer has acks=0, and the Reader commits each record before it returns it.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl/plain"
)

// recordsPerWrite fills no batch, so each write takes the Writer's batch timeout of one second.
const recordsPerWrite = 6

func main() {
	address := os.Args[1]
	name := os.Args[3]
	topic := name + "-out"
	writer := &kafka.Writer{Addr: kafka.TCP(address), Topic: topic}
	config := kafka.ReaderConfig{Brokers: []string{address}, GroupID: topic, Topic: topic}
	if password := os.Getenv("SASL_PASSWORD"); password != "" {
		login := plain.Mechanism{Username: name, Password: password}
		writer.Transport = &kafka.Transport{SASL: login}
		config.Dialer = &kafka.Dialer{Timeout: kafka.DefaultDialer.Timeout, SASLMechanism: login}
	}
	go read(kafka.NewReader(config))
	write(writer)
}

func write(writer *kafka.Writer) {
	for first := 0; ; first += recordsPerWrite {
		records := make([]kafka.Message, recordsPerWrite)
		for i := range records {
			records[i].Value = []byte(strconv.Itoa(first + i))
		}
		if err := writer.WriteMessages(context.Background(), records...); err != nil {
			fmt.Println("error", err)
			return
		}
		for _, r := range records {
			fmt.Println("sent", string(r.Value))
		}
	}
}

func read(reader *kafka.Reader) {
	for {
		r, err := reader.ReadMessage(context.Background())
		if err != nil {
			fmt.Println("error", err)
			return
		}
		fmt.Println("read", string(r.Value), r.Partition, r.Offset, time.Now().UnixMilli())
	}
}
