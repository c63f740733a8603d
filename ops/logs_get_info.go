package ops

import "github.com/cpnode/cpnode/store"

// LogRef names one partition of a topic.
type LogRef struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition" min:"0"`
}

func (r LogRef) key() store.LogKey { return store.LogKey{Topic: r.TopicID, Partition: r.Partition} }

// Compare orders logs by topic id, then by partition.
func (r LogRef) Compare(other LogRef) int { return r.key().Compare(other.key()) }

// GetLogInfoRequest returns the start offset, end offset and size of logs.
type GetLogInfoRequest struct {
	Requests []LogRef `json:"requests"`
}

// GetLogInfoResponse answers each partition in the order of the request.
type GetLogInfoResponse struct {
	Responses []LogInfo `json:"responses"`
}

// LogInfo is the state of one log; all numbers are -1 when it does not exist.
type LogInfo struct {
	TopicID              store.TopicID `json:"topic_id"`
	Partition            int32         `json:"partition"`
	Error                Code          `json:"error"`
	LogStartOffset       int64         `json:"log_start_offset"`
	HighWatermark        int64         `json:"high_watermark"`
	DisklessStartOffset  int64         `json:"diskless_start_offset"`
	ByteSize             int64         `json:"byte_size"`
	RemoteLogStartOffset int64         `json:"remote_log_start_offset" doc:"-1 when never reported."`

	CompactedAt int64 `json:"compacted_at,omitzero" doc:"Only from describe-topic, for a topic that is marked for compaction: Unix ms at which the last pass ended; absent = none has."`
	DirtyBytes  int64 `json:"dirty_bytes,omitzero" doc:"Likewise: the part of byte_size that no pass has taken; absent = 0."`

	Copy LogCopy `json:"copy,omitzero" doc:"Only for a log that is or was part of a migration."`
}

// OlderElsewhere says whether another tier has records that are older than all that
// diskless storage owns: from TiersLevel on, only the partition's leader expires the log.
func (l *LogInfo) OlderElsewhere() bool {
	return l.Error == None && olderThan(l.RemoteLogStartOffset, l.LogStartOffset, l.DisklessStartOffset)
}

// Validate bounds the request.
func (r *GetLogInfoRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Query reads one row a partition.
func (r *GetLogInfoRequest) Query(tx *store.ReadTx, _ Limits) (any, error) {
	answers, err := answerEach(r.Requests, func(ref *LogRef) (LogInfo, error) {
		l, ok, err := tieredLog(tx, ref.key())
		return logInfo(*ref, &l, ok), err
	})
	return &GetLogInfoResponse{Responses: answers}, err
}

func logInfo(ref LogRef, l *store.Log, exists bool) LogInfo {
	if !exists {
		return LogInfo{ref.TopicID, ref.Partition, UnknownTopicOrPartition, -1, -1, -1, -1, -1, 0, 0, LogCopy{}}
	}
	return LogInfo{
		TopicID: ref.TopicID, Partition: ref.Partition, Error: None,
		LogStartOffset: l.LogStartOffset, HighWatermark: l.HighWatermark, DisklessStartOffset: l.DisklessStartOffset,
		ByteSize: l.ByteSize, RemoteLogStartOffset: l.RemoteLogStartOffset, Copy: copyOf(l),
	}
}
