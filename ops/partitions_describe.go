package ops

import (
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// The seal of a partition that is switched from brokers' local logs to diskless storage is its first diskless offset. The records
// below it are the classic prefix. See PartitionState.

// DescribePartitionsRequest returns each partition's registration, state and advertised replicas. `blocked: true` means
// that the log is not pruned until an operator confirms `remote_cleaned`. It is also reported for unregistered partitions.
//
// The state shows where the complete classic prefix is:
//
//   - `CLASSIC`: on local disks. An unclean election is up to the topic. The ISR is advertised.
//   - `SWITCH_PENDING`, before the seal, and `PREFIX_WAITING_FOR_UPLOAD`: only on local disks of the ISR. Unclean elections
//     are rejected. The live members of the ISR are advertised.
//   - `PREFIX_IN_REMOTE_STORAGE`: in remote storage. Unclean elections are safe. The live replicas are advertised.
//   - `BORN_DISKLESS`: there is no classic prefix. The same rules apply, but without remote storage every live broker is
//     advertised.
//
// In the first three states, alter-partition changes the ISR. In the other two, the diskless states, the ISR is the set of
// live replicas.
type DescribePartitionsRequest struct {
	Requests []LogRef `json:"requests"`
}

// DescribePartitionsResponse has one result for each partition, in request order.
type DescribePartitionsResponse struct {
	Responses []DescribedPartition `json:"responses"`
}

// DescribedPartition describes the registration of one partition. If there is none, the numbers are -1 and the lists are empty,
// but Blocked still describes the log.
type DescribedPartition struct {
	TopicID   store.TopicID  `json:"topic_id"`
	Partition int32          `json:"partition"`
	Error     Code           `json:"error"`
	TopicName string         `json:"topic_name"`
	State     PartitionState `json:"state" doc:"Where the complete classic prefix is; empty when there is no registration."`

	Replicas       []int32 `json:"replicas" doc:"Broker ids, the preferred leader first."`
	ISR            []int32 `json:"isr" doc:"In the order of replicas."`
	Leader         int32   `json:"leader" doc:"-1 = none."`
	LeaderEpoch    int32   `json:"leader_epoch"`
	PartitionEpoch int32   `json:"partition_epoch"`

	ClassicToDisklessStartOffset int64           `json:"classic_to_diskless_start_offset" doc:">= 0: the seal, -1: no switch, -2: not sealed yet."`
	ClassicPrefixInRemoteStorage bool            `json:"classic_prefix_in_remote_storage"`
	DisklessLeaderEpoch          int32           `json:"diskless_leader_epoch" doc:"Leader epoch of the seal, -1 if there is none."`
	ProducerStates               []ProducerState `json:"producer_states" doc:"As recorded by the seal; empty once all producers of the log have expired."`
	AdvertisedReplicas           []int32         `json:"advertised_replicas" doc:"As reported to clients."`
	Blocked                      bool            `json:"blocked,omitzero" doc:"Nothing of the diskless log is pruned until an operator confirms that remote storage was cleaned: override-switch, remote_cleaned."`
}

// Validate checks the size of the request against the limits.
func (r *DescribePartitionsRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Query reads the brokers once, and a few rows for each partition. It returns at most lim.AnswerRows producer states over all
// partitions, and omits the rest without an error.
func (r *DescribePartitionsRequest) Query(tx *store.ReadTx, lim Limits) (any, error) {
	live, err := liveBrokers(tx)
	if err != nil {
		return nil, err
	}
	left := lim.AnswerRows
	results, err := mapItems(r.Requests, func(ref *LogRef) (DescribedPartition, error) {
		p, err := findPartition(tx, *ref)
		if err != nil {
			return DescribedPartition{}, err
		}
		d, err := p.describe(tx, live)
		d.ProducerStates = d.ProducerStates[:min(left, len(d.ProducerStates))]
		left -= len(d.ProducerStates)
		return d, err
	})
	return &DescribePartitionsResponse{Responses: results}, err
}

// describe converts the partition to its form in the response. live holds the ids of all live brokers.
func (p *partition) describe(tx *store.ReadTx, live []int32) (DescribedPartition, error) {
	d := DescribedPartition{
		TopicID: p.key.Topic, Partition: p.key.Partition, Error: p.lookupError,
		Replicas: []int32{}, ISR: []int32{}, Leader: -1, LeaderEpoch: -1, PartitionEpoch: -1,
		ClassicToDisklessStartOffset: -1, DisklessLeaderEpoch: -1, ProducerStates: []ProducerState{}, AdvertisedReplicas: []int32{},
	}
	var err error
	if d.Blocked, err = isPruneBlocked(tx, p.key); err != nil || p.lookupError != None {
		return d, err
	}
	r := &p.reg
	d.TopicName = p.topic.Name
	d.State = p.state()
	d.Replicas = r.Replicas
	d.ISR = orEmpty(r.ISR)
	d.Leader = r.Leader
	d.LeaderEpoch = r.LeaderEpoch
	d.PartitionEpoch = r.PartitionEpoch
	d.ClassicToDisklessStartOffset = r.ClassicToDisklessStartOffset
	d.ClassicPrefixInRemoteStorage = r.ClassicPrefixInRemoteStorage
	d.DisklessLeaderEpoch = r.DisklessLeaderEpoch
	d.AdvertisedReplicas = p.advertisedReplicas(live)
	producers, err := p.sealProducers(tx)
	for _, s := range producers {
		d.ProducerStates = append(d.ProducerStates, ProducerState{
			ProducerID: s.ProducerID, ProducerEpoch: s.Epoch, BaseSequence: s.BaseSequence, LastSequence: s.LastSequence,
			AssignedOffset: s.AssignedOffset, BatchMaxTimestamp: s.BatchMaxTimestamp,
		})
	}
	return d, err
}

// sealProducers returns the producer states that were recorded with the seal. It returns none once all producers of the log have
// expired: no producer can continue from them then, and they may take megabytes.
func (p *partition) sealProducers(tx *store.ReadTx) ([]store.SealProducer, error) {
	l, ok, err := tx.Log(p.key)
	if err != nil || !ok {
		return nil, err
	}
	known := false
	err = tx.ProducersOfLog(l.ID, func(int64, *store.Producer) bool {
		known = true
		return false
	})
	if err != nil || !known {
		return nil, err
	}
	return tx.SealProducers(p.key)
}

// advertisedReplicas returns the replicas to report to clients: those that can serve reads of the partition in its current state.
func (p *partition) advertisedReplicas(live []int32) []int32 {
	switch state := p.state(); {
	case state == StateClassic:
		return orEmpty(p.reg.ISR)
	case state.ClassicPrefixOnlyOnLocalDisks():
		return intersect(p.reg.ISR, live)
	case state == StateBornDiskless && !topicconfig.RemoteStorageEnable.Of(p.topic.Config):
		return orEmpty(live)
	}
	return intersect(p.reg.Replicas, live)
}
