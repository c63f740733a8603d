package ops

import "github.com/cpnode/cpnode/store"

// LogRef identifies one partition of a topic.
type LogRef struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition" min:"0"`
}

// key returns the store's key of the log.
func (r LogRef) key() store.LogKey { return store.LogKey{Topic: r.TopicID, Partition: r.Partition} }

// Compare orders logs by topic id, then by partition.
func (r LogRef) Compare(other LogRef) int { return r.key().Compare(other.key()) }

// GetLogInfoRequest returns the start offset, end offset and size of logs.
type GetLogInfoRequest struct {
	Requests []LogRef `json:"requests"`
}

// GetLogInfoResponse has one result for each partition, in request order.
type GetLogInfoResponse struct {
	Responses []LogInfo `json:"responses"`
}

// LogInfo describes one log. Its offsets and size are -1 if the log does not exist.
type LogInfo struct {
	TopicID              store.TopicID `json:"topic_id"`
	Partition            int32         `json:"partition"`
	Error                Code          `json:"error"`
	LogStartOffset       int64         `json:"log_start_offset"`
	HighWatermark        int64         `json:"high_watermark"`
	DisklessStartOffset  int64         `json:"diskless_start_offset"`
	ByteSize             int64         `json:"byte_size"`
	RemoteLogStartOffset int64         `json:"remote_log_start_offset" doc:"-1 when never reported."`

	CompactedAt int64 `json:"compacted_at,omitzero" doc:"Only from describe-topic, for a topic that is marked for compaction: Unix ms at which the last pass ended; absent = no pass has ended."`
	DirtyBytes  int64 `json:"dirty_bytes,omitzero" doc:"Only from describe-topic, for a topic that is marked for compaction: the part of byte_size that is not yet compacted; absent = 0."`

	Copy LogCopy `json:"copy,omitzero" doc:"Only for a log that is or was part of a migration."`

	GapOffsets int64 `json:"gap_offsets,omitzero" doc:"Only from describe-topic: the offsets after log_start_offset that restores have skipped; absent = 0."`
}

// OlderElsewhere reports whether tiered storage has records that are older than all diskless records of the log. From feature level 3
// on, enforce-retention skips such a log, and only the partition leader expires it.
func (l *LogInfo) OlderElsewhere() bool {
	return l.Error == None && remoteStartsEarlier(l.RemoteLogStartOffset, l.LogStartOffset, l.DisklessStartOffset)
}

// Validate checks the size of the request against the limits.
func (r *GetLogInfoRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Query reads one row for each partition.
func (r *GetLogInfoRequest) Query(tx *store.ReadTx, _ Limits) (any, error) {
	results, err := mapItems(r.Requests, func(ref *LogRef) (LogInfo, error) {
		l, ok, err := tieredLog(tx, ref.key())
		return logInfo(*ref, &l, ok), err
	})
	return &GetLogInfoResponse{Responses: results}, err
}

// logInfo converts a log's row to its form in responses.
func logInfo(ref LogRef, l *store.Log, exists bool) LogInfo {
	if !exists {
		return LogInfo{ref.TopicID, ref.Partition, UnknownTopicOrPartition, -1, -1, -1, -1, -1, 0, 0, LogCopy{}, 0}
	}
	return LogInfo{
		TopicID: ref.TopicID, Partition: ref.Partition, Error: None,
		LogStartOffset: l.LogStartOffset, HighWatermark: l.HighWatermark, DisklessStartOffset: l.DisklessStartOffset,
		ByteSize: l.ByteSize, RemoteLogStartOffset: l.RemoteLogStartOffset, Copy: copyOf(l),
	}
}
