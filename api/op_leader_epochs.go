package api

import (
	"context"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// GetLeaderEpochsRequest returns the leader epochs of up to 1,000 logs. Only a restore or a recovery begins an epoch. If a log has the
// epochs n-1 and n, the epoch n-1 is the offset gap of the restore that began n, and starts at the log's end offset at that restore. After
// a restore without a gap, the epoch n starts there. Retention and compaction do not change the epochs.
//
// A log omits an epoch in which it got no records, because the next epoch has the same start offset. A log keeps its newest 32 epochs.
type GetLeaderEpochsRequest struct {
	Requests []ops.LogRef `json:"requests"`
}

// GetLeaderEpochsResponse has one result for each partition, in request order.
type GetLeaderEpochsResponse struct {
	LeaderEpoch int32             `json:"leader_epoch" doc:"The epoch that the latest restore or recovery began; 0 if there was none."`
	Responses   []LogLeaderEpochs `json:"responses"`
}

// LogLeaderEpochs is the result for one partition. The offsets are -1 if the log does not exist.
type LogLeaderEpochs struct {
	TopicID        store.TopicID      `json:"topic_id"`
	Partition      int32              `json:"partition"`
	Error          ops.Code           `json:"error"`
	LogStartOffset int64              `json:"log_start_offset"`
	HighWatermark  int64              `json:"high_watermark"`
	LeaderEpochs   store.LeaderEpochs `json:"leader_epochs" doc:"Oldest first."`
}

// maxLeaderEpochLogs bounds a response to 32,000 epochs.
const maxLeaderEpochLogs = 1000

// Validate checks the size of the request.
func (r *GetLeaderEpochsRequest) Validate(ops.Limits) error {
	if len(r.Requests) > maxLeaderEpochLogs {
		return ops.Errorf(ops.InvalidRequest, "requests: must have at most %d items; split the request", maxLeaderEpochLogs)
	}
	return nil
}

func getLeaderEpochs(
	ctx context.Context, e *Embedded, r *GetLeaderEpochsRequest, read raftnode.ReadOptions,
) (*GetLeaderEpochsResponse, raftnode.ReadInfo, error) {
	response := &GetLeaderEpochsResponse{Responses: make([]LogLeaderEpochs, len(r.Requests))}
	readInfo, err := e.node.View(ctx, read, func(tx *store.ReadTx) error {
		lineage, err := tx.Lineage()
		response.LeaderEpoch = lineage.LeaderEpoch
		for i := 0; i < len(r.Requests) && err == nil; i++ {
			response.Responses[i], err = readLeaderEpochs(tx, r.Requests[i])
		}
		return err
	})
	return response, readInfo, err
}

func readLeaderEpochs(tx *store.ReadTx, ref ops.LogRef) (LogLeaderEpochs, error) {
	result := LogLeaderEpochs{
		TopicID: ref.TopicID, Partition: ref.Partition, Error: ops.UnknownTopicOrPartition,
		LogStartOffset: -1, HighWatermark: -1, LeaderEpochs: store.LeaderEpochs{},
	}
	log, exists, err := tx.LiveLog(store.LogKey{Topic: ref.TopicID, Partition: ref.Partition})
	if err != nil || !exists {
		return result, err
	}
	result.Error = ops.None
	result.LogStartOffset = log.LogStartOffset
	result.HighWatermark = log.HighWatermark
	result.LeaderEpochs = append(result.LeaderEpochs, log.LeaderEpochs()...)
	return result, nil
}
