package console

import (
	"context"
	"slices"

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

// Search reads one record of each partition through records, which reads the partitions concurrently.
func (r *FirstOffsetsRequest) Search(
	ctx context.Context, records func(context.Context, *RecordsRequest) (*RecordsPage, error),
) (*FirstOffsets, error) {
	if len(r.Partitions) > MaxSearchedPartitions {
		return nil, ops.Errorf(ops.InvalidRequest, "partitions: must be at most %d", MaxSearchedPartitions)
	}
	found := &FirstOffsets{Offsets: slices.Repeat([]int64{-1}, len(r.Partitions))}
	request := &RecordsRequest{Topic: r.Topic, Since: r.Since, FirstOfEach: true, FieldBytes: minFieldBytes}
	for _, partition := range r.Partitions {
		request.Ranges = append(request.Ranges, Range{Partition: partition, To: -1})
	}
	for len(request.Ranges) > 0 {
		request.Limit = len(request.Ranges)
		page, err := records(ctx, request)
		if err != nil {
			return nil, err
		}
		isUnreadable := slices.ContainsFunc(page.Records, func(record Record) bool { return record.Kind == KindUnreadable })
		if isUnreadable || page.Problem != "" || ctx.Err() != nil {
			return nil, ops.Errorf(ops.InvalidRequest, "the records cannot be read now")
		}
		for _, record := range page.Records {
			found.Offsets[slices.Index(r.Partitions, record.Partition)] = record.Offset
		}
		request.Ranges = page.Rest
	}
	return found, nil
}
