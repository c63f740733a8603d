package ops

import "github.com/cpnode/cpnode/store"

// AdvanceCrossTierLogStartRequest reports the lowest offset in tiered storage, and returns the stored value, which only
// increases. From feature level 3, an offset above the high watermark returns `OFFSET_OUT_OF_RANGE`, and the first stored
// value is at least the log start offset.
type AdvanceCrossTierLogStartRequest struct {
	Requests []AdvanceLogStart `json:"requests"`
}

// AdvanceLogStart reports one partition.
type AdvanceLogStart struct {
	TopicID              store.TopicID `json:"topic_id"`
	Partition            int32         `json:"partition" min:"0"`
	RemoteLogStartOffset int64         `json:"remote_log_start_offset" min:"0" doc:"Moves forward only, up to the high watermark; 0 is a meaningful value."`
}

// AdvanceCrossTierLogStartResponse answers each partition in the order of the
// request with the value now stored.
type AdvanceCrossTierLogStartResponse struct {
	Responses []CrossTierLogStart `json:"responses"`
}

// Validate bounds the request.
func (r *AdvanceCrossTierLogStartRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Begin logs entries of s.ItemRows partitions.
func (r *AdvanceCrossTierLogStartRequest) Begin(s Settings) Steps {
	return logItems(r.Requests, s.ItemRows, weightOne, func(answers []CrossTierLogStart) any {
		return &AdvanceCrossTierLogStartResponse{Responses: answers}
	})
}

func (r *AdvanceLogStart) decide(tx *store.ReadTx, _ int64) (change[CrossTierLogStart], error) {
	key := store.LogKey{Topic: r.TopicID, Partition: r.Partition}
	l, ok, err := tieredLog(tx, key)
	if err != nil {
		return change[CrossTierLogStart]{}, err
	}
	offset := r.RemoteLogStartOffset
	if ok && knowsTiers(tx) {
		if offset > l.HighWatermark {
			return change[CrossTierLogStart]{answer: CrossTierLogStart{r.TopicID, r.Partition, OffsetOutOfRange, -1}}, nil
		}
		if l.RemoteLogStartOffset == store.Absent { // nothing was ever pruned: nothing lies before the log
			offset = max(offset, l.LogStartOffset)
		}
	}
	if !ok || offset <= l.RemoteLogStartOffset { // an absent one is below all
		return change[CrossTierLogStart]{answer: crossTierLogStart(r.TopicID, r.Partition, &l, ok)}, nil
	}
	l.RemoteLogStartOffset = offset
	return change[CrossTierLogStart]{crossTierLogStart(r.TopicID, r.Partition, &l, true), putLog(key, l)}, nil
}

// putLog writes the row of a log as it was decided.
func putLog(key store.LogKey, l store.Log) func(*store.WriteTx) error {
	return func(tx *store.WriteTx) error { return tx.PutLog(key, l) }
}
