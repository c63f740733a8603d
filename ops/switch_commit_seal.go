package ops

import "github.com/cpnode/cpnode/store"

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

// CommitSeal is what the leader of one partition found when it had sealed its log.
type CommitSeal struct {
	TopicID             store.TopicID   `json:"topic_id"`
	Partition           int32           `json:"partition" min:"0"`
	BrokerID            int32           `json:"broker_id"`
	LeaderEpoch         int32           `json:"leader_epoch"`
	LogStartOffset      int64           `json:"log_start_offset"`
	DisklessStartOffset int64           `json:"diskless_start_offset" doc:"The seal: the end of the sealed log."`
	ProducerStates      []ProducerState `json:"producer_states" default:"[]" doc:"Retained batch metadata, oldest first for each producer."`
}

// CommitSealResponse answers each partition in the order of the request.
type CommitSealResponse struct {
	Responses []CommittedSeal `json:"responses"`
}

// CommittedSeal is the answer for one partition.
type CommittedSeal struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition"`
	Error     Code          `json:"error"`
}

// Validate bounds the request.
func (r *CommitSealRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// maxElements: the producers of a partition are bounded by the entry that must hold them
// all, and not by their number.
func (*CommitSealRequest) maxElements(lim Limits) int { return lim.SealEntryBytes / leastProducerBytes }

// leastProducerBytes is what a producer state takes in an entry: an array of six integers.
const leastProducerBytes = 7

// Begin logs entries of about s.ItemRows logs and producer states; the producers of one
// partition are never split.
func (r *CommitSealRequest) Begin(s Settings) Steps {
	weigh := func(r *CommitSeal) int64 { return 1 + int64(len(r.ProducerStates)) }
	return logItems(r.Requests, s.ItemRows, weigh, func(answers []CommittedSeal) any {
		return &CommitSealResponse{Responses: answers}
	})
}

func (r *CommitSeal) decide(tx *store.ReadTx, nowMs int64) (change[CommittedSeal], error) {
	switch t, err := findMigrating(tx, r.TopicID); {
	case err != nil:
		return change[CommittedSeal]{}, err
	case t != nil:
		return t.commitSeal(tx, r)
	}
	p, err := findPartition(tx, LogRef{r.TopicID, r.Partition})
	answer := CommittedSeal{r.TopicID, r.Partition, p.problem}
	if err != nil || p.problem != None || r.is(&p.reg) {
		return change[CommittedSeal]{answer: answer}, err
	}
	if answer.Error = r.check(&p); answer.Error != None {
		return change[CommittedSeal]{answer: answer}, nil
	}
	if _, exists, err := tx.Log(p.key); err != nil || exists {
		answer.Error = AlreadyInitialized
		return change[CommittedSeal]{answer: answer}, err
	}
	return change[CommittedSeal]{answer, func(tx *store.WriteTx) error { return r.write(tx, &p, nowMs) }}, nil
}

// is says whether this is the seal that was committed, whoever leads by now.
func (r *CommitSeal) is(reg *store.Registration) bool {
	return reg.ClassicToDisklessStartOffset >= 0 && reg.ClassicToDisklessStartOffset == r.DisklessStartOffset &&
		reg.SealedBy == r.BrokerID && r.BrokerID != noBroker && reg.DisklessLeaderEpoch == r.LeaderEpoch
}

func (r *CommitSeal) check(p *partition) Code {
	if code := p.checkLeader(r.BrokerID, r.LeaderEpoch); code != None {
		return code
	}
	if r.LogStartOffset < 0 || r.DisklessStartOffset < r.LogStartOffset || p.state() != StateSwitchPending {
		return InvalidRequest
	}
	return None
}

// write commits the seal and begins the diskless log. In one entry: between the two,
// nobody would own the offsets from the seal on.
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

func sealProducers(states []ProducerState) []store.SealProducer {
	all := make([]store.SealProducer, len(states))
	for i, s := range states {
		all[i] = store.SealProducer{ProducerID: s.ProducerID, Epoch: s.ProducerEpoch, ProducerEntry: store.ProducerEntry{
			BaseSequence: s.BaseSequence, LastSequence: s.LastSequence, AssignedOffset: s.AssignedOffset, BatchMaxTimestamp: s.BatchMaxTimestamp}}
	}
	return all
}
