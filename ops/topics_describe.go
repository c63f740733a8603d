package ops

import "github.com/cpnode/cpnode/store"

// DescribeTopicRequest returns a topic and its logs, in the format of get-log-info. Specify `topic_id`, or `topic_name` for
// a live topic. A topic that is marked for compaction has `compacted_since`, and its logs have `compacted_at` and
// `dirty_bytes` unless 0. A topic that was created with a default retention has it in `defaults`, and a migrated topic
// has the defaults of its source there. `inherited` lists the keys of `config` that come from `defaults`.
type DescribeTopicRequest struct {
	TopicID   store.TopicID `json:"topic_id" default:"" doc:"Exactly one of topic_id and topic_name is required."`
	TopicName string        `json:"topic_name" default:"" doc:"Finds live topics only."`
}

// DescribeTopicResponse has the topic and its logs, ordered by partition. The logs of a soft-deleted topic have the error
// UNKNOWN_TOPIC_OR_PARTITION, as in get-log-info.
type DescribeTopicResponse struct {
	Error Code `json:"error"`
	TopicInfo
	Logs []LogInfo `json:"logs"`
}

// Validate requires exactly one of the topic's id and name.
func (r *DescribeTopicRequest) Validate(Limits) error {
	if r.TopicID.IsZero() == (r.TopicName == "") {
		return invalid("topic_id", "exactly one of topic_id and topic_name is required")
	}
	return nil
}

// Query reads one topic and its logs. create-topics limits their number.
func (r *DescribeTopicRequest) Query(tx *store.ReadTx, _ Limits) (_ any, err error) {
	id := r.TopicID
	if r.TopicName != "" {
		// An unknown name yields the zero id, which no topic has.
		if id, _, err = tx.TopicByName(r.TopicName); err != nil {
			return nil, err
		}
	}
	t, ok, err := tx.Topic(id)
	if err != nil {
		return nil, err
	}
	if !ok {
		return &DescribeTopicResponse{Error: UnknownTopicOrPartition, Logs: []LogInfo{},
			TopicID: r.TopicID, TopicName: r.TopicName, Partitions: -1, DeletedAt: -1}, nil
	}
	response := &DescribeTopicResponse{Error: None, TopicInfo: topicInfo(id, &t), Logs: []LogInfo{}}
	err = tx.LogsOfTopic(id, -1, func(k store.LogKey, l *store.Log) (bool, error) {
		dropInvalidRemoteStart(tx, l)
		info := logInfo(LogRef{k.Topic, k.Partition}, l, !l.Deleted)
		info.GapOffsets = offsetGapsOf(tx, l).GapOffsets(info.LogStartOffset, info.HighWatermark)
		if t.CompactedSince != 0 && !l.Deleted {
			info.CompactedAt = l.Compaction().CompactedAt
			info.DirtyBytes = l.DirtyBytes()
		}
		response.Logs = append(response.Logs, info)
		return true, nil
	})
	return response, err
}
