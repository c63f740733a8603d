package main

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

var isolationLevels = map[string]kgo.IsolationLevel{"read_committed": kgo.ReadCommitted(), "read_uncommitted": kgo.ReadUncommitted()}

// readCompacted prints the reads that ../reads.sh describes.
func readCompacted(file string) {
	reads, err := os.ReadFile(file)
	must(err)
	for line := range strings.Lines(string(reads)) {
		var topic, by, isolation string
		var from, count int64
		_, err := fmt.Sscan(line, &step, &topic, &by, &from, &count, &isolation)
		must(err)
		start := kgo.NewOffset().At(from)
		if by == "time" {
			start = kgo.NewOffset().AfterMilli(from)
		}
		c := client(kgo.ConsumeTopics(topic), kgo.ConsumeStartOffset(start), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
			kgo.FetchIsolationLevel(isolationLevels[isolation]), kgo.FetchMaxPartitionBytes(4096))
		for count > 0 {
			fetches := c.PollFetches(ctx)
			must(fetches.Err())
			fetches.EachRecord(func(r *kgo.Record) { fmt.Println(step, describe(r)) })
			count -= int64(fetches.NumRecords())
		}
		c.Close()
	}
}

// writeLines sends a batch with a record for each line KEY=VALUE of the input, or VALUE for one without a key.
func writeLines(topic string) {
	input, err := io.ReadAll(os.Stdin)
	must(err)
	c := client(kgo.DefaultProduceTopic(topic), kgo.ManualFlushing())
	for _, line := range strings.Fields(string(input)) {
		r := kgo.StringRecord(line)
		if key, value, ok := strings.Cut(line, "="); ok {
			r = kgo.KeyStringRecord(key, value)
		}
		c.Produce(ctx, r, func(_ *kgo.Record, err error) { must(err) })
	}
	must(c.Flush(ctx))
}

func describe(r *kgo.Record) string {
	text := func(field []byte) []byte {
		if field == nil {
			return []byte("null")
		}
		return field
	}
	line := fmt.Sprintf("%d %d %d %s=%s", r.Partition, r.Offset, r.Timestamp.UnixMilli(), text(r.Key), text(r.Value))
	for _, h := range r.Headers {
		line += fmt.Sprintf(" %s:%s", h.Key, h.Value)
	}
	return line
}
