package ops

import "github.com/cpnode/cpnode/store"

// AdvanceCrossTierLogStartRequest reports the lowest offset in tiered storage, and returns the stored value, which only
// increases. An offset above the high watermark returns `OFFSET_OUT_OF_RANGE`, and the first stored
// value is at least the log start offset.
type AdvanceCrossTierLogStartRequest struct {
	Requests []AdvanceLogStart `json:"requests"`
}

// AdvanceLogStart reports the remote log start offset of one partition.
type AdvanceLogStart struct {
	TopicID              store.TopicID `json:"topic_id"`
	Partition            int32         `json:"partition" min:"0"`
	RemoteLogStartOffset int64         `json:"remote_log_start_offset" min:"0" doc:"Moves forward only, up to the high watermark; 0 is a meaningful value."`
}

// AdvanceCrossTierLogStartResponse has the stored value for each partition, in request order.
type AdvanceCrossTierLogStartResponse struct {
	Responses []CrossTierLogStart `json:"responses"`
}

// Validate checks the size of the request against the limits.
func (r *AdvanceCrossTierLogStartRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Begin returns steps whose entries each hold at most s.ItemRows partitions.
func (r *AdvanceCrossTierLogStartRequest) Begin(s Settings) Steps {
	return stepsForItems(r.Requests, s.ItemRows, weightOne, func(results []CrossTierLogStart) any {
		return &AdvanceCrossTierLogStartResponse{Responses: results}
	})
}

// decide raises the stored remote log start offset of one partition. It never lowers it.
func (r *AdvanceLogStart) decide(tx *store.ReadTx, _ int64) (decision[CrossTierLogStart], error) {
	key := store.LogKey{Topic: r.TopicID, Partition: r.Partition}
	l, ok, err := tieredLog(tx, key)
	if err != nil {
		return decision[CrossTierLogStart]{}, err
	}
	offset := r.RemoteLogStartOffset
	if ok && rulesOf(tx).checksTiers() {
		if offset > l.HighWatermark {
			return decision[CrossTierLogStart]{result: CrossTierLogStart{r.TopicID, r.Partition, OffsetOutOfRange, -1}}, nil
		}
		// A prune would have set the remote start. Without one, the records below the log start offset were deleted in all tiers.
		if l.RemoteLogStartOffset == store.Absent {
			offset = max(offset, l.LogStartOffset)
		}
	}
	// store.Absent is negative, so any reported offset replaces it.
	if !ok || offset <= l.RemoteLogStartOffset {
		return decision[CrossTierLogStart]{result: crossTierLogStart(r.TopicID, r.Partition, &l, ok)}, nil
	}
	l.RemoteLogStartOffset = offset
	return decision[CrossTierLogStart]{crossTierLogStart(r.TopicID, r.Partition, &l, true), putLog(key, l)}, nil
}

// putLog returns a write that stores l, for use in a decision.
func putLog(key store.LogKey, l store.Log) func(*store.WriteTx) error {
	return func(tx *store.WriteTx) error { return tx.PutLog(key, l) }
}
