package objectcheck

import (
	"context"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/listing"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// LostRecords is a range of consecutive offsets whose objects are missing.
type LostRecords struct {
	TopicID     store.TopicID `json:"topic_id"`
	TopicName   string        `json:"topic_name"`
	Partition   int32         `json:"partition"`
	FirstOffset int64         `json:"first_offset"`
	LastOffset  int64         `json:"last_offset"`
}

// findLost scans all topics for the batches of the missing objects: a file does not record its batches.
func findLost(ctx context.Context, client *api.Client, missing map[string]bool) (lost []LostRecords, err error) {
	err = listing.EachBatch(ctx, client, func(b *ops.FoundBatch) {
		switch end := len(lost) - 1; {
		case !missing[b.ObjectKey]:
		case end >= 0 && lost[end].TopicID == b.TopicID && lost[end].Partition == b.Partition && lost[end].LastOffset+1 == b.BaseOffset:
			lost[end].LastOffset = b.LastOffset
		default:
			lost = append(lost, LostRecords{b.TopicID, b.TopicName, b.Partition, b.BaseOffset, b.LastOffset})
		}
	})
	return lost, err
}
