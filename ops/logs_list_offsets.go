package ops

import "github.com/cpnode/cpnode/store"

// ListOffsetsRequest finds offsets by `timestamp`:
//
//   - -1 latest: the high watermark.
//   - -2 earliest: the remote log start offset if reported, otherwise the log start offset.
//   - -3 max timestamp: the largest batch timestamp, and the last offset of the first batch that has it.
//   - -4 earliest local: the log start offset.
//   - -5 latest tiered: always -1/-1.
//   - >= 0: the first batch at or after this time: its timestamp, and its base offset or the log start offset.
//
// If nothing matches, the result is -1/-1 without an error. Other negative values return `UNSUPPORTED_VERSION`.
//
// With `read_committed`, the latest offset is the last stable offset, and no later batch is found.
type ListOffsetsRequest struct {
	Requests      []ListOffset `json:"requests"`
	ReadCommitted bool         `json:"read_committed,omitzero" default:"false" doc:"The latest offset is the last stable offset, and nothing at or after that offset is found."`
	InTrash       bool         `json:"in_trash,omitzero" default:"false" doc:"Also search topics that are in the trash, for their tables. Requires a permission on the cluster."`
}

// ListOffset is the part of the request for one partition.
type ListOffset struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition" min:"0"`
	Timestamp int64         `json:"timestamp" doc:"Unix ms, or -1 latest, -2 earliest, -3 largest timestamp, -4 earliest local, -5 latest tiered."`
}

// ListOffsetsResponse has one result for each partition, in request order.
type ListOffsetsResponse struct {
	Responses []ListedOffset `json:"responses"`
}

// ListedOffset is the result for one partition. Timestamp and Offset are -1 if nothing matches.
type ListedOffset struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition"`
	Error     Code          `json:"error"`
	Timestamp int64         `json:"timestamp"`
	Offset    int64         `json:"offset"`

	LeaderEpoch      int32 `json:"leader_epoch,omitzero" doc:"Only in a restored or recovered cluster: the leader epoch at offset."`
	LastStableOffset int64 `json:"last_stable_offset,omitzero" doc:"Only with read_committed; absent = 0. The offset may be inside the batch that was found."`
}

// Kafka's special timestamps.
const (
	timestampLatest        = -1
	timestampEarliest      = -2
	timestampMax           = -3
	timestampEarliestLocal = -4
	timestampLatestTiered  = -5
)

// Validate checks the size of the request against the limits.
func (r *ListOffsetsRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Query looks up each partition. A search by timestamp uses the store's summaries of groups of batches, and does not scan the log.
func (r *ListOffsetsRequest) Query(tx *store.ReadTx, _ Limits) (any, error) {
	results, err := mapItems(r.Requests, func(o *ListOffset) (ListedOffset, error) { return o.find(tx, r.ReadCommitted, r.InTrash) })
	return &ListOffsetsResponse{Responses: results}, err
}

// find returns the offset for one partition. With readCommitted, it finds no batch at or after the last stable offset.
func (r *ListOffset) find(tx *store.ReadTx, readCommitted, inTrash bool) (ListedOffset, error) {
	result := ListedOffset{TopicID: r.TopicID, Partition: r.Partition, Error: None, Timestamp: -1, Offset: -1}
	l, ok, err := readableLog(tx, store.LogKey{Topic: r.TopicID, Partition: r.Partition}, inTrash)
	dropInvalidRemoteStart(tx, &l)
	var b store.Batch
	switch asked := r.Timestamp; {
	case !ok:
		result.Error = UnknownTopicOrPartition
	case asked == timestampLatest:
		result.Offset = l.HighWatermark
	case asked == timestampEarliest && l.RemoteLogStartOffset != store.Absent:
		result.Offset = l.RemoteLogStartOffset
	case asked == timestampEarliest, asked == timestampEarliestLocal:
		result.Offset = l.LogStartOffset
	case asked == timestampLatestTiered: // the control plane does not know the highest tiered offset
	case asked == timestampMax:
		if b, ok, err = tx.MaxTimestampBatch(&l); ok {
			result.Timestamp = b.Timestamp()
			result.Offset = b.LastOffset
		}
	case asked < 0:
		result.Error = UnsupportedVersion
	default:
		if b, ok, err = tx.FirstBatchAtOrAfter(&l, asked); ok {
			result.Timestamp = b.Timestamp()
			result.Offset = max(b.BaseOffset, l.LogStartOffset)
		}
	}
	if readCommitted && result.Error == None {
		result.LastStableOffset = l.LastStableOffset()
		switch {
		case r.Timestamp == timestampLatest:
			result.Offset = result.LastStableOffset
		case ok && b.ID != 0 && max(b.BaseOffset, l.LogStartOffset) >= result.LastStableOffset:
			result.Timestamp = -1
			result.Offset = -1
		}
	}
	result.LeaderEpoch = l.LeaderEpochs().At(result.Offset)
	return result, err
}
