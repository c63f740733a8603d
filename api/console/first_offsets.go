package console

import (
	"context"

	"github.com/cpnode/cpnode/ops"
)

// MaxSearchedPartitions bounds the partitions of a FirstOffsetsRequest, since each may need a read from the object store.
const MaxSearchedPartitions = 32

// FirstOffsetsRequest asks for the first record at or after a time in some partitions, as Kafka's ListOffsets does. The operation
// list-offsets finds only the batch of that record.
type FirstOffsetsRequest struct {
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
	// Since is in Unix ms.
	Since int64 `json:"since"`
}

// FirstOffsets has an offset for each requested partition, which is -1 if the partition has no such record.
type FirstOffsets struct {
	Offsets []int64 `json:"offsets"`
}

// Search reads one record of each partition through records.
func (r *FirstOffsetsRequest) Search(
	ctx context.Context, records func(context.Context, *RecordsRequest) (*RecordsPage, error),
) (*FirstOffsets, error) {
	if len(r.Partitions) > MaxSearchedPartitions {
		return nil, ops.Errorf(ops.InvalidRequest, "partitions: must be at most %d", MaxSearchedPartitions)
	}
	found := &FirstOffsets{Offsets: []int64{}}
	for _, partition := range r.Partitions {
		request := &RecordsRequest{Topic: r.Topic, Partition: &partition, Since: r.Since, Limit: 1, FieldBytes: minFieldBytes}
		page, err := records(ctx, request)
		switch {
		case err != nil:
			return nil, err
		case len(page.Records) > 0 && page.Records[0].Kind != KindUnreadable:
			found.Offsets = append(found.Offsets, page.Records[0].Offset)
		case len(page.Records) == 0 && len(page.Rest) == 0:
			found.Offsets = append(found.Offsets, -1)
		default:
			return nil, ops.Errorf(ops.InvalidRequest, "the records of partition %d cannot be read now", partition)
		}
	}
	return found, nil
}
