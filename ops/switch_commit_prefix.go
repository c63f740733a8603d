package ops

import (
	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// CommitPrefixInRemoteStorageRequest sets the phase flag, which records that the classic prefix is in remote storage. From
// this entry on, the ISR is the set of live replicas, and both epochs are new. If the flag is already set, any caller gets
// `NONE`. Epoch and leader are checked as in commit-seal. It returns `INVALID_REQUEST` if the partition is not sealed, the
// topic has no remote storage, or neither `highest_remote_offset` >= seal - 1 nor log start offset >= seal holds.
type CommitPrefixInRemoteStorageRequest struct {
	Requests []CommitPrefix `json:"requests"`
}

// CommitPrefix is what the leader of one partition knows of its prefix.
type CommitPrefix struct {
	TopicID             store.TopicID `json:"topic_id"`
	Partition           int32         `json:"partition" min:"0"`
	BrokerID            int32         `json:"broker_id"`
	LeaderEpoch         int32         `json:"leader_epoch"`
	LogStartOffset      int64         `json:"log_start_offset"`
	HighestRemoteOffset int64         `json:"highest_remote_offset" doc:"Last offset in remote storage; -1 = none."`
}

// CommitPrefixInRemoteStorageResponse answers each partition in the order of the request.
type CommitPrefixInRemoteStorageResponse struct {
	Responses []CommittedPrefix `json:"responses"`
}

// CommittedPrefix is the answer for one partition.
type CommittedPrefix struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition"`
	Error     Code          `json:"error"`
}

// Validate bounds the request.
func (r *CommitPrefixInRemoteStorageRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Begin logs entries of s.ItemRows partitions.
func (r *CommitPrefixInRemoteStorageRequest) Begin(s Settings) Steps {
	return logItems(r.Requests, s.ItemRows, weightOne, func(answers []CommittedPrefix) any {
		return &CommitPrefixInRemoteStorageResponse{Responses: answers}
	})
}

func (r *CommitPrefix) decide(tx *store.ReadTx, _ int64) (change[CommittedPrefix], error) {
	switch t, err := findMigrating(tx, r.TopicID); {
	case err != nil:
		return change[CommittedPrefix]{}, err
	case t != nil:
		return t.commitPrefix(r), nil
	}
	p, err := findPartition(tx, LogRef{r.TopicID, r.Partition})
	answer := CommittedPrefix{r.TopicID, r.Partition, p.problem}
	if err != nil || p.problem != None || p.reg.ClassicPrefixInRemoteStorage {
		return change[CommittedPrefix]{answer: answer}, err
	}
	if answer.Error = r.check(&p); answer.Error != None {
		return change[CommittedPrefix]{answer: answer}, nil
	}
	reg := p.reg
	reg.ClassicPrefixInRemoteStorage = true
	if reg.ISR, err = liveOf(tx, reg.Replicas); err != nil {
		return change[CommittedPrefix]{}, err
	}
	if err := elect(tx, &reg); err != nil { // its leader may have been fenced by now
		return change[CommittedPrefix]{}, err
	}
	return change[CommittedPrefix]{answer, func(tx *store.WriteTx) error { return p.put(tx, reg, true) }}, nil
}

func (r *CommitPrefix) check(p *partition) Code {
	if code := p.checkLeader(r.BrokerID, r.LeaderEpoch); code != None {
		return code
	}
	if p.state() != StatePrefixWaitingForUpload || !topicconfig.RemoteStorageEnable.Of(p.topic.Config) || !r.covers(p.reg.ClassicToDisklessStartOffset) {
		return InvalidRequest
	}
	return None
}

// covers says whether nothing below the seal is left that only local disks hold: remote
// storage has the last record below it, or there is none to have.
func (r *CommitPrefix) covers(seal int64) bool {
	return r.HighestRemoteOffset >= seal-1 || r.LogStartOffset >= seal
}
