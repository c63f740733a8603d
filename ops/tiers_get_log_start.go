package ops

import "github.com/cpnode/cpnode/store"

// GetCrossTierLogStartRequest returns the lowest offset that is readable in tiered storage, or -1 if it was never reported.
type GetCrossTierLogStartRequest struct {
	Requests []LogRef `json:"requests"`
}

// GetCrossTierLogStartResponse has one result for each partition, in request order.
type GetCrossTierLogStartResponse struct {
	Responses []CrossTierLogStart `json:"responses"`
}

// CrossTierLogStart is the result for one partition. The offset is -1 if it was never reported; it does not fall back to the log
// start offset.
type CrossTierLogStart struct {
	TopicID              store.TopicID `json:"topic_id"`
	Partition            int32         `json:"partition"`
	Error                Code          `json:"error"`
	RemoteLogStartOffset int64         `json:"remote_log_start_offset"`
}

// Validate checks the size of the request against the limits.
func (r *GetCrossTierLogStartRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Query reads one row for each partition.
func (r *GetCrossTierLogStartRequest) Query(tx *store.ReadTx, _ Limits) (any, error) {
	results, err := mapItems(r.Requests, func(ref *LogRef) (CrossTierLogStart, error) {
		l, ok, err := tieredLog(tx, ref.key())
		return crossTierLogStart(ref.TopicID, ref.Partition, &l, ok), err
	})
	return &GetCrossTierLogStartResponse{Responses: results}, err
}

// crossTierLogStart returns the result for a log, or UNKNOWN_TOPIC_OR_PARTITION if it does not exist.
func crossTierLogStart(id store.TopicID, partition int32, l *store.Log, exists bool) CrossTierLogStart {
	if !exists {
		return CrossTierLogStart{id, partition, UnknownTopicOrPartition, -1}
	}
	return CrossTierLogStart{id, partition, None, l.RemoteLogStartOffset}
}
