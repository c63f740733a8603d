package ops

import "github.com/cpnode/cpnode/store"

// The seal of a partition that is switched from brokers' local logs to diskless storage is its first diskless offset. The records
// below it are the classic prefix. See PartitionState.

// CommitSealRequest seals partitions and initializes their diskless logs like init-diskless-log, in one entry of at most
// `seal.entry.max.bytes`. These conditions are checked in order:
//
//  1. This broker already sealed the partition at this offset and epoch: `NONE`, regardless of the current leader.
//  2. The epoch is higher than the current one (`NOT_CONTROLLER`) or lower (`FENCED_LEADER_EPOCH`).
//  3. The broker is not the leader, the offset is negative or below the log start offset, or no switch is pending:
//     `INVALID_REQUEST`.
//  4. The log already exists: `ALREADY_INITIALIZED`.
type CommitSealRequest struct {
	Requests []CommitSeal `json:"requests"`
}

// CommitSeal is a partition leader's report of its local log after it has stopped appending to it. The end of that log is the seal.
type CommitSeal struct {
	TopicID             store.TopicID   `json:"topic_id"`
	Partition           int32           `json:"partition" min:"0"`
	BrokerID            int32           `json:"broker_id"`
	LeaderEpoch         int32           `json:"leader_epoch"`
	LogStartOffset      int64           `json:"log_start_offset"`
	DisklessStartOffset int64           `json:"diskless_start_offset" doc:"The seal: the end of the sealed log."`
	ProducerStates      []ProducerState `json:"producer_states" default:"[]" doc:"Retained batch metadata, oldest first for each producer."`
}

// CommitSealResponse has one result for each partition, in request order.
type CommitSealResponse struct {
	Responses []CommittedSeal `json:"responses"`
}

// CommittedSeal is the result for one partition.
type CommittedSeal struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition"`
	Error     Code          `json:"error"`
}

// Validate checks the size of the request against the limits.
func (r *CommitSealRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// maxElements raises the decoder's bound on lists. All producer states of a partition must be in one entry, so the size of that
// entry limits them, and not a fixed count.
func (*CommitSealRequest) maxElements(lim Limits) int { return lim.SealEntryBytes / leastProducerBytes }

// leastProducerBytes is the minimum size of an encoded producer state: an array of six integers.
const leastProducerBytes = 7

// Begin returns steps whose entries each hold about s.ItemRows logs and producer states. The producer states of one partition are
// never split.
func (r *CommitSealRequest) Begin(s Settings) Steps {
	weigh := func(r *CommitSeal) int64 { return 1 + int64(len(r.ProducerStates)) }
	return stepsForItems(r.Requests, s.ItemRows, weigh, func(results []CommittedSeal) any {
		return &CommitSealResponse{Responses: results}
	})
}

// decide seals one partition, if the report comes from its current leader and a switch is pending.
func (r *CommitSeal) decide(tx *store.ReadTx, nowMs int64) (decision[CommittedSeal], error) {
	switch t, err := findMigrating(tx, r.TopicID); {
	case err != nil:
		return decision[CommittedSeal]{}, err
	case t != nil:
		return t.commitSeal(tx, r)
	}
	p, err := findPartition(tx, LogRef{r.TopicID, r.Partition})
	result := CommittedSeal{r.TopicID, r.Partition, p.lookupError}
	if err != nil || p.lookupError != None || r.isRetryOf(&p.reg) {
		return decision[CommittedSeal]{result: result}, err
	}
	if result.Error = r.check(&p); result.Error != None {
		return decision[CommittedSeal]{result: result}, nil
	}
	if _, exists, err := tx.Log(p.key); err != nil || exists {
		result.Error = AlreadyInitialized
		return decision[CommittedSeal]{result: result}, err
	}
	return decision[CommittedSeal]{result, func(tx *store.WriteTx) error { return r.write(tx, &p, nowMs) }}, nil
}

// isRetryOf reports whether reg already has exactly this seal, from the same broker and leader epoch. The leader may have changed
// since.
func (r *CommitSeal) isRetryOf(reg *store.Registration) bool {
	return reg.ClassicToDisklessStartOffset >= 0 && reg.ClassicToDisklessStartOffset == r.DisklessStartOffset &&
		reg.SealedBy == r.BrokerID && r.BrokerID != noBroker && reg.DisklessLeaderEpoch == r.LeaderEpoch
}

// check returns None if the report comes from the current leader, has valid offsets, and the partition is waiting for its seal.
func (r *CommitSeal) check(p *partition) Code {
	if code := p.checkLeader(r.BrokerID, r.LeaderEpoch); code != None {
		return code
	}
	if r.LogStartOffset < 0 || r.DisklessStartOffset < r.LogStartOffset || p.state() != StateSwitchPending {
		return InvalidRequest
	}
	return None
}

// write records the seal and creates the diskless log that starts there. Both must happen in one entry: in between, neither the
// classic log nor the diskless one would own the offsets from the seal on.
func (r *CommitSeal) write(tx *store.WriteTx, p *partition, nowMs int64) error {
	reg := p.reg
	reg.ClassicToDisklessStartOffset = r.DisklessStartOffset
	reg.DisklessLeaderEpoch = r.LeaderEpoch
	reg.SealedBy = r.BrokerID
	if err := p.put(tx, reg, false); err != nil {
		return err
	}
	if err := tx.PutSealProducers(p.key, sealProducers(r.ProducerStates)); err != nil {
		return err
	}
	log := InitLog{TopicID: r.TopicID, Partition: r.Partition, LogStartOffset: r.LogStartOffset,
		DisklessStartOffset: r.DisklessStartOffset, ProducerStates: r.ProducerStates}
	return log.write(tx, nil, false, nowMs)
}

// sealProducers converts the producer states of a request to the form in which they are stored with the seal.
func sealProducers(states []ProducerState) []store.SealProducer {
	all := make([]store.SealProducer, len(states))
	for i, s := range states {
		all[i] = store.SealProducer{ProducerID: s.ProducerID, Epoch: s.ProducerEpoch, ProducerEntry: s.entry()}
	}
	return all
}
