package ops

import (
	"github.com/cpnode/cpnode/store"
)

// PutSharePartitionsRequest replaces rows of share groups for their holder. A row is replaced if its epochs match, and its
// sequence precedes the request's. A retry changes nothing, and a rejected row does not affect the others. A row has up to
// 20,001 runs.
type PutSharePartitionsRequest struct {
	Partitions []PutSharePartition `json:"partitions"`
}

// PutSharePartition is the complete new state of one share partition.
type PutSharePartition struct {
	SharePartition
	HolderEpoch int64      `json:"holder_epoch" doc:"As returned by the claim."`
	LeaderEpoch int32      `json:"leader_epoch" doc:"As returned by the claim."`
	Sequence    int64      `json:"sequence" doc:"The row's sequence plus 1. A request with the row's own sequence is a retry, which succeeds and changes nothing."`
	StartOffset int64      `json:"start_offset" doc:"Never decreases."`
	Runs        []ShareRun `json:"runs" default:"[]"`
}

// PutSharePartitionsResponse has one result for each partition, in request order.
type PutSharePartitionsResponse struct {
	Partitions []SharePartitionResult `json:"partitions"`
}

// SharePartitionResult is the result for one partition. The error is UNKNOWN_TOPIC_OR_PARTITION if there is no row or no live
// topic, FENCED_STATE_EPOCH for another holder epoch, FENCED_LEADER_EPOCH for another leader epoch, and INVALID_REQUEST for a
// wrong sequence, start offset or run.
type SharePartitionResult struct {
	Error Code `json:"error"`
}

// Validate checks the size of the request against the limits.
func (r *PutSharePartitionsRequest) Validate(lim Limits) error {
	return atMost("partitions", len(r.Partitions), lim.Items)
}

// Begin returns steps whose entries each weigh about s.ItemRows, and may hold partitions of several groups.
func (r *PutSharePartitionsRequest) Begin(s Settings) Steps {
	items := make([]sharePut, len(r.Partitions))
	for i := range r.Partitions {
		p := &r.Partitions[i]
		runs, ok := packRuns(p.StartOffset, p.Runs)
		items[i] = sharePut{p.SharePartition, p.HolderEpoch, p.LeaderEpoch, p.Sequence, p.StartOffset, runs}
		if !ok {
			items[i].StartOffset = -1 // makes decide reject this item, and only this one
		}
	}
	return stepsForItems(items, s.ItemRows, (*sharePut).weight, func(results []SharePartitionResult) any {
		return &PutSharePartitionsResponse{Partitions: results}
	})
}

// sharePut is a PutSharePartition as it is logged, with the runs (ranges of offsets with the same delivery state) in their compact
// stored form.
type sharePut struct {
	Of          SharePartition
	HolderEpoch int64
	LeaderEpoch int32
	Sequence    int64
	StartOffset int64
	Runs        store.ShareRuns
}

// weight returns what the item counts in the budget of an entry: one row, and more for a long group id or many runs.
func (p *sharePut) weight() int64 {
	return 1 + textWeight(p.Of.GroupID) + int64(len(p.Runs)/weightBytes)
}

// decide replaces the row of one share partition. A retry of the last write succeeds and changes nothing.
func (p *sharePut) decide(tx *store.ReadTx, nowMs int64) (decision[SharePartitionResult], error) {
	row, ok, err := p.Of.readRow(tx)
	if err != nil || !ok {
		return decision[SharePartitionResult]{result: SharePartitionResult{UnknownTopicOrPartition}}, err
	}
	lineage, err := tx.Lineage()
	d := decision[SharePartitionResult]{result: SharePartitionResult{p.check(&row, lineage.LeaderEpoch)}}
	if d.result.Error == None && p.Sequence != row.Sequence {
		row.Sequence = p.Sequence
		row.Runs = p.Runs
		d.write = func(tx *store.WriteTx) error { return row.put(tx, p.StartOffset, nowMs) }
	}
	return d, err
}

// check returns None if the write comes from the current holder, and is either its next write or a retry of its last.
func (p *sharePut) check(row *shareRow, leaderEpoch int32) Code {
	switch {
	case p.LeaderEpoch != leaderEpoch:
		// The cluster has been restored since the claim. Holder epochs from the lost part of the log may have been assigned again.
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
