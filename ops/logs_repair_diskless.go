package ops

import "github.com/cpnode/cpnode/store"

// RepairDisklessLogRequest lets an operator set the `diskless_start_offset` of a log to any non-negative offset. A
// registered partition returns `INVALID_REQUEST`, even if it has no diskless log; use override-switch instead.
type RepairDisklessLogRequest struct {
	Requests []RepairLog `json:"requests"`
}

// RepairLog sets the first diskless offset of one existing log.
type RepairLog struct {
	TopicID             store.TopicID `json:"topic_id"`
	Partition           int32         `json:"partition" min:"0"`
	DisklessStartOffset int64         `json:"diskless_start_offset"`
}

// RepairDisklessLogResponse has one result for each partition, in request order.
type RepairDisklessLogResponse struct {
	Responses []RepairedLog `json:"responses"`
}

// RepairedLog is the result for one partition.
type RepairedLog struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition"`
	Error     Code          `json:"error"`
}

// Validate checks the size of the request against the limits.
func (r *RepairDisklessLogRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Begin returns steps whose entries each hold at most s.ItemRows partitions.
func (r *RepairDisklessLogRequest) Begin(s Settings) Steps {
	return stepsForItems(r.Requests, s.ItemRows, weightOne, func(results []RepairedLog) any {
		return &RepairDisklessLogResponse{Responses: results}
	})
}

// decide accepts any offset that is not negative, even one above the high watermark, because the operation exists to repair
// mistakes that were made elsewhere.
func (r *RepairLog) decide(tx *store.ReadTx, _ int64) (decision[RepairedLog], error) {
	key := store.LogKey{Topic: r.TopicID, Partition: r.Partition}
	result := RepairedLog{r.TopicID, r.Partition, None}
	// A registered partition is rejected even if it has no log yet. Its diskless start offset is set by its switch to diskless (the
	// seal), which override-switch changes.
	if _, registered, err := tx.Registration(key); err != nil || registered {
		result.Error = InvalidRequest
		return decision[RepairedLog]{result: result}, err
	}
	l, ok, err := tx.LiveLog(key)
	switch {
	case !ok:
		result.Error = UnknownTopicOrPartition
	case r.DisklessStartOffset < 0:
		result.Error = InvalidRequest
	case r.DisklessStartOffset != l.DisklessStartOffset:
		l.DisklessStartOffset = r.DisklessStartOffset
		return decision[RepairedLog]{result, putLog(key, l)}, nil
	}
	return decision[RepairedLog]{result: result}, err
}
