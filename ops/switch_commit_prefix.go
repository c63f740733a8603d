package ops

import (
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// The classic prefix of a switched partition is the records below its seal, the first diskless offset. Brokers wrote them to their
// local logs. The phase flag, Registration.ClassicPrefixInRemoteStorage, says which copy of that prefix is authoritative:
//
//   - While the flag is clear, only the local logs of the ISR are known to hold all of it. The ISR must be maintained as in Kafka,
//     an unclean election could lose records, and the diskless log is not pruned.
//   - Once it is set, remote storage holds all of it. Any live replica can then lead the partition, whatever its disk contains.
//
// The flag is never cleared, because a replica that has joined the ISR since may have no local copy. Setting it too early could
// thus lose records for good, and the checks in this file exist to prevent that. partitions_state.go lists all states of the
// switch.

// CommitPrefixInRemoteStorageRequest sets the phase flag, which records that the classic prefix is in remote storage. From
// this entry on, the ISR is the set of live replicas, and both epochs are new. If the flag is already set, any caller gets
// `NONE`. Epoch and leader are checked as in commit-seal. It returns `INVALID_REQUEST` if the partition is not sealed, the
// topic has no remote storage, or neither `highest_remote_offset` >= seal - 1 nor log start offset >= seal holds.
type CommitPrefixInRemoteStorageRequest struct {
	Requests []CommitPrefix `json:"requests"`
}

// CommitPrefix is a partition leader's report of how much of the classic prefix is in remote storage.
type CommitPrefix struct {
	TopicID             store.TopicID `json:"topic_id"`
	Partition           int32         `json:"partition" min:"0"`
	BrokerID            int32         `json:"broker_id"`
	LeaderEpoch         int32         `json:"leader_epoch"`
	LogStartOffset      int64         `json:"log_start_offset"`
	HighestRemoteOffset int64         `json:"highest_remote_offset" doc:"Last offset in remote storage; -1 = none."`
}

// CommitPrefixInRemoteStorageResponse has one result for each partition, in request order.
type CommitPrefixInRemoteStorageResponse struct {
	Responses []CommittedPrefix `json:"responses"`
}

// CommittedPrefix is the result for one partition.
type CommittedPrefix struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition"`
	Error     Code          `json:"error"`
}

// Validate checks the size of the request against the limits.
func (r *CommitPrefixInRemoteStorageRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Begin returns steps whose entries each hold at most s.ItemRows partitions.
func (r *CommitPrefixInRemoteStorageRequest) Begin(s Settings) Steps {
	return stepsForItems(r.Requests, s.ItemRows, weightOne, func(results []CommittedPrefix) any {
		return &CommitPrefixInRemoteStorageResponse{Responses: results}
	})
}

// decide sets the phase flag of one partition, if the report comes from its current leader and covers the whole prefix.
func (r *CommitPrefix) decide(tx *store.ReadTx, _ int64) (decision[CommittedPrefix], error) {
	// A topic that is migrated from another cluster has no registrations, and keeps one flag for all of its partitions.
	switch t, err := findMigrating(tx, r.TopicID); {
	case err != nil:
		return decision[CommittedPrefix]{}, err
	case t != nil:
		return t.commitPrefix(r), nil
	}
	p, err := findPartition(tx, LogRef{r.TopicID, r.Partition})
	result := CommittedPrefix{TopicID: r.TopicID, Partition: r.Partition, Error: p.lookupError}
	// A flag that is already set is a success for any caller. Setting it has raised the leader epoch, so the retry of a request
	// whose response was lost would otherwise be rejected as fenced.
	if err != nil || p.lookupError != None || p.reg.ClassicPrefixInRemoteStorage {
		return decision[CommittedPrefix]{result: result}, err
	}
	if result.Error = r.check(&p); result.Error != None {
		return decision[CommittedPrefix]{result: result}, nil
	}
	// The flag, the ISR and the leader change in one entry, so nobody sees a diskless partition with a classic ISR. No replica
	// needs local data any more, which makes every live replica in sync.
	reg := p.reg
	reg.ClassicPrefixInRemoteStorage = true
	if reg.ISR, err = filterLive(tx, reg.Replicas); err != nil {
		return decision[CommittedPrefix]{}, err
	}
	// The broker that sent the report may have been fenced by now.
	if err := electLeader(tx, &reg); err != nil {
		return decision[CommittedPrefix]{}, err
	}
	// The leader epoch rises even if the leader stays. That fences the requests which were made under the rules of the previous phase.
	return decision[CommittedPrefix]{result: result, write: func(tx *store.WriteTx) error { return p.put(tx, reg, true) }}, nil
}

// check returns None if the report comes from the current leader, and justifies setting the flag.
func (r *CommitPrefix) check(p *partition) Code {
	if code := p.checkLeader(r.BrokerID, r.LeaderEpoch); code != None {
		return code
	}
	awaitsUpload := p.state() == StatePrefixWaitingForUpload
	hasRemoteStorage := topicconfig.RemoteStorageEnable.Of(p.topic.Config)
	if !awaitsUpload || !hasRemoteStorage || !r.covers(p.reg.ClassicToDisklessStartOffset) {
		return InvalidRequest
	}
	return None
}

// covers reports whether no record below the seal exists only on local disks. Either remote storage has the last of them, at
// offset seal-1, or the log starts at or after the seal, so that the prefix is empty.
func (r *CommitPrefix) covers(seal int64) bool {
	return r.HighestRemoteOffset >= seal-1 || r.LogStartOffset >= seal
}
