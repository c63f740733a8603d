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
	ReadCommitted bool         `json:"read_committed,omitzero" default:"false" doc:"The latest offset is the last stable offset, and nothing from it on is found. Nodes running 0.2.0 or older reject this field."`
}

// ListOffset asks for one partition.
type ListOffset struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition" min:"0"`
	Timestamp int64         `json:"timestamp" doc:"Unix ms, or -1 latest, -2 earliest, -3 largest timestamp, -4 earliest local, -5 latest tiered."`
}

// ListOffsetsResponse answers each partition in the order of the request.
type ListOffsetsResponse struct {
	Responses []ListedOffset `json:"responses"`
}

// ListedOffset is the answer for one partition; -1 is no such offset.
type ListedOffset struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition"`
	Error     Code          `json:"error"`
	Timestamp int64         `json:"timestamp"`
	Offset    int64         `json:"offset"`

	LeaderEpoch      int32 `json:"leader_epoch,omitzero" doc:"Only in a restored or recovered cluster: the leader epoch at offset."`
	LastStableOffset int64 `json:"last_stable_offset,omitzero" doc:"Only with read_committed; absent = 0. It may lie inside the batch that was found."`
}

// Kafka's special timestamps.
const (
	timestampLatest        = -1
	timestampEarliest      = -2
	timestampMax           = -3
	timestampEarliestLocal = -4
	timestampLatestTiered  = -5
)

// Validate bounds the request.
func (r *ListOffsetsRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Query finds a timestamp by the groups of the log, not by its batches.
func (r *ListOffsetsRequest) Query(tx *store.ReadTx, _ Limits) (any, error) {
	answers, err := answerEach(r.Requests, func(o *ListOffset) (ListedOffset, error) { return o.find(tx, r.ReadCommitted) })
	return &ListOffsetsResponse{Responses: answers}, err
}

func (r *ListOffset) find(tx *store.ReadTx, committed bool) (ListedOffset, error) {
	a := ListedOffset{TopicID: r.TopicID, Partition: r.Partition, Error: None, Timestamp: -1, Offset: -1}
	l, ok, err := tieredLog(tx, store.LogKey{Topic: r.TopicID, Partition: r.Partition})
	var b store.Batch
	switch asked := r.Timestamp; {
	case !ok:
		a.Error = UnknownTopicOrPartition
	case asked == timestampLatest:
		a.Offset = l.HighWatermark
	case asked == timestampEarliest && l.RemoteLogStartOffset != store.Absent:
		a.Offset = l.RemoteLogStartOffset
	case asked == timestampEarliest, asked == timestampEarliestLocal:
		a.Offset = l.LogStartOffset
	case asked == timestampLatestTiered: // nothing is tiered as far as this state knows
	case asked == timestampMax:
		if b, ok, err = tx.MaxTimestampBatch(&l); ok {
			a.Timestamp = b.Timestamp()
			a.Offset = b.LastOffset
		}
	case asked < 0:
		a.Error = UnsupportedVersion
	default:
		if b, ok, err = tx.FirstBatchAtOrAfter(&l, asked); ok {
			a.Timestamp = b.Timestamp()
			a.Offset = max(b.BaseOffset, l.LogStartOffset)
		}
	}
	if committed && a.Error == None {
		a.LastStableOffset = l.LastStableOffset()
		switch {
		case r.Timestamp == timestampLatest:
			a.Offset = a.LastStableOffset
		case ok && b.ID != 0 && max(b.BaseOffset, l.LogStartOffset) >= a.LastStableOffset:
			a.Timestamp = -1
			a.Offset = -1
		}
	}
	a.LeaderEpoch = l.LeaderEpochs().At(a.Offset)
	return a, err
}
