package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/IBM/sarama"
)

var isolationLevels = map[string]sarama.IsolationLevel{"read_committed": sarama.ReadCommitted, "read_uncommitted": sarama.ReadUncommitted}

// readCompacted prints the reads that ../reads.sh describes.
func readCompacted(file string) {
	reads, err := os.ReadFile(file)
	must(err)
	for line := range strings.Lines(string(reads)) {
		var topic, by, isolation string
		var from, count int64
		_, err := fmt.Sscan(line, &step, &topic, &by, &from, &count, &isolation)
		must(err)
		printRecords(topic, by == "time", from, count, isolationLevels[isolation])
	}
}

func printRecords(topic string, byTime bool, from, count int64, isolation sarama.IsolationLevel) {
	c := config()
	c.Consumer.IsolationLevel, c.Consumer.Fetch.Default = isolation, 4096
	client, err := sarama.NewClient(os.Args[1:2], c)
	must(err)
	defer client.Close()
	consumer, err := sarama.NewConsumerFromClient(client)
	must(err)
	all, err := client.Partitions(topic)
	must(err)
	records := make(chan *sarama.ConsumerMessage)
	for _, partition := range all {
		offset := from
		if byTime {
			offset, err = client.GetOffset(topic, partition, from)
			must(err)
		}
		reader, err := consumer.ConsumePartition(topic, partition, offset)
		must(err)
		defer reader.AsyncClose()
		go func() {
			for r := range reader.Messages() {
				records <- r
			}
		}()
	}
	for range count {
		r := <-records
		line := fmt.Sprintf("%s %d %d %d %s=%s", step, r.Partition, r.Offset, r.Timestamp.UnixMilli(), text(r.Key), text(r.Value))
		for _, h := range r.Headers {
			line += fmt.Sprintf(" %s:%s", h.Key, h.Value)
		}
		fmt.Println(line)
	}
}

func text(field []byte) string {
	if field == nil {
		return "null"
	}
	return string(field)
}
