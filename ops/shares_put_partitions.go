package ops

import "github.com/cpnode/cpnode/store"

// PutSharePartitionsRequest replaces rows of share groups for their holder: each whose epochs match, and whose sequence
// precedes the request's. A repeat changes nothing, and a row that is refused fails no other. A row has up to 20,001 runs.
type PutSharePartitionsRequest struct {
	Partitions []PutSharePartition `json:"partitions"`
}

// PutSharePartition is the whole new state of one row.
type PutSharePartition struct {
	SharePartition
	HolderEpoch int64      `json:"holder_epoch" doc:"Of the claim."`
	LeaderEpoch int32      `json:"leader_epoch" doc:"Of the claim."`
	Sequence    int64      `json:"sequence" doc:"The row's plus 1. The row's own is a repetition, which succeeds and changes nothing."`
	StartOffset int64      `json:"start_offset" doc:"Never decreases."`
	Runs        []ShareRun `json:"runs" default:"[]"`
}

// PutSharePartitionsResponse answers each partition in the order of the request.
type PutSharePartitionsResponse struct {
	Partitions []SharePartitionResult `json:"partitions"`
}

// SharePartitionResult is UNKNOWN_TOPIC_OR_PARTITION without a row or a live topic, FENCED_STATE_EPOCH for another
// holder epoch, FENCED_LEADER_EPOCH, or INVALID_REQUEST for a wrong sequence, start offset or run.
type SharePartitionResult struct {
	Error Code `json:"error"`
}

// Validate bounds the request.
func (r *PutSharePartitionsRequest) Validate(lim Limits) error {
	return atMost("partitions", len(r.Partitions), lim.Items)
}

// Begin logs entries that weigh s.ItemRows, of one group or of many.
func (r *PutSharePartitionsRequest) Begin(s Settings) Steps {
	items := make([]sharePut, len(r.Partitions))
	for i := range r.Partitions {
		p := &r.Partitions[i]
		runs, ok := packRuns(p.StartOffset, p.Runs)
		items[i] = sharePut{p.SharePartition, p.HolderEpoch, p.LeaderEpoch, p.Sequence, p.StartOffset, runs}
		if !ok {
			items[i].StartOffset = -1 // which decide refuses
		}
	}
	return logItems(items, s.ItemRows, (*sharePut).weight, func(answers []SharePartitionResult) any {
		return &PutSharePartitionsResponse{Partitions: answers}
	})
}

// sharePut is a PutSharePartition as it is logged.
type sharePut struct {
	Of          SharePartition
	HolderEpoch int64
	LeaderEpoch int32
	Sequence    int64
	StartOffset int64
	Runs        store.ShareRuns
}

func (p *sharePut) weight() int64 {
	return 1 + textWeight(p.Of.GroupID) + int64(len(p.Runs)/weightBytes)
}

func (p *sharePut) decide(tx *store.ReadTx, nowMs int64) (change[SharePartitionResult], error) {
	row, ok, err := p.Of.row(tx)
	if err != nil || !ok {
		return change[SharePartitionResult]{answer: SharePartitionResult{UnknownTopicOrPartition}}, err
	}
	lineage, err := tx.Lineage()
	decided := change[SharePartitionResult]{answer: SharePartitionResult{p.check(&row, lineage.LeaderEpoch)}}
	if decided.answer.Error == None && p.Sequence != row.Sequence {
		row.Sequence = p.Sequence
		row.Runs = p.Runs
		decided.write = func(tx *store.WriteTx) error { return row.put(tx, p.StartOffset, nowMs) }
	}
	return decided, err
}

func (p *sharePut) check(row *shareRow, leaderEpoch int32) Code {
	switch {
	case p.LeaderEpoch != leaderEpoch:
		return FencedLeaderEpoch
	case p.HolderEpoch != row.HolderEpoch:
		return FencedStateEpoch
	case p.Sequence == row.Sequence && p.Sequence > 0:
		return None
	case p.Sequence != row.Sequence+1 || p.StartOffset < max(0, row.StartOffset) || !p.Runs.Valid(p.StartOffset):
		return InvalidRequest
	}
	return None
}
