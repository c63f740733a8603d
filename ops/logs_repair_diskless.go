package ops

import "github.com/cpnode/cpnode/store"

// RepairDisklessLogRequest lets an operator set the `diskless_start_offset` of a log to any non-negative offset. A
// registered partition returns `INVALID_REQUEST`, even if it has no diskless log; use override-switch instead.
type RepairDisklessLogRequest struct {
	Requests []RepairLog `json:"requests"`
}

// RepairLog sets it on one existing log.
type RepairLog struct {
	TopicID             store.TopicID `json:"topic_id"`
	Partition           int32         `json:"partition" min:"0"`
	DisklessStartOffset int64         `json:"diskless_start_offset"`
}

// RepairDisklessLogResponse answers each partition in the order of the request.
type RepairDisklessLogResponse struct {
	Responses []RepairedLog `json:"responses"`
}

// RepairedLog is the answer for one partition.
type RepairedLog struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition"`
	Error     Code          `json:"error"`
}

// Validate bounds the request.
func (r *RepairDisklessLogRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Begin logs entries of s.ItemRows partitions.
func (r *RepairDisklessLogRequest) Begin(s Settings) Steps {
	return logItems(r.Requests, s.ItemRows, weightOne, func(answers []RepairedLog) any {
		return &RepairDisklessLogResponse{Responses: answers}
	})
}

// decide refuses a registered partition, whether its log has begun or not. Else it
// takes any offset that is not negative, also one above the high watermark: it is there
// to mend what went wrong elsewhere.
func (r *RepairLog) decide(tx *store.ReadTx, _ int64) (change[RepairedLog], error) {
	key := store.LogKey{Topic: r.TopicID, Partition: r.Partition}
	answer := RepairedLog{r.TopicID, r.Partition, None}
	if _, registered, err := tx.Registration(key); err != nil || registered { // override-switch mends that
		answer.Error = InvalidRequest
		return change[RepairedLog]{answer: answer}, err
	}
	l, ok, err := tx.LiveLog(key)
	switch {
	case !ok:
		answer.Error = UnknownTopicOrPartition
	case r.DisklessStartOffset < 0:
		answer.Error = InvalidRequest
	case r.DisklessStartOffset != l.DisklessStartOffset:
		l.DisklessStartOffset = r.DisklessStartOffset
		return change[RepairedLog]{answer, putLog(key, l)}, nil
	}
	return change[RepairedLog]{answer: answer}, err
}
