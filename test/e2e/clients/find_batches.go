//go:build ignore

// Find_batches URL BUCKET TOPIC prints "OFFSET TIMESTAMP" for each record in partition 0 of a topic, as a broker behind
// find-batches counts them through its rows. The script upgrade builds it within the source of the previous release.
// So its imports are those of that release, and do not follow a package that moves.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

func main() {
	ctx, client := context.Background(), must(api.NewClient(api.DefaultClientConfig(os.Args[1])))
	topic := must(client.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: os.Args[3]}))
	for offset := int64(0); ; {
		found := must(client.FindBatches(ctx, &ops.FindBatchesRequest{FetchMaxBytes: 1 << 20,
			Requests: []ops.FindBatches{{TopicID: topic.TopicID, StartingOffset: offset, MaxPartitionFetchBytes: 1 << 20}}})).Responses[0]
		if offset == found.HighWatermark {
			return
		}
		if len(found.Batches) == 0 {
			log.Fatalf("no row at offset %d: %s", offset, found.Error)
		}
		for _, row := range found.Batches {
			content := must(os.ReadFile(filepath.Join(os.Args[2], row.ObjectKey)))[row.ByteOffset:][:row.ByteSize]
			if offset = printRecords(content, offset); offset != row.LastOffset+1 {
				log.Fatalf("the batches of the row %d to %d end before offset %d", row.BaseOffset, row.LastOffset, offset)
			}
		}
	}
}

// printRecords returns the offset behind the batches.
func printRecords(content []byte, offset int64) int64 {
	for b, rest, ok := recordbatch.Cut(content); ok && b.Intact(); b, rest, ok = recordbatch.Cut(rest) {
		b.Place(offset, 0)
		must(0, b.EachRecord(func(offset, timestamp int64) bool { fmt.Println(offset, timestamp); return true }))
		offset += int64(b.LastDelta()) + 1
	}
	return offset
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
