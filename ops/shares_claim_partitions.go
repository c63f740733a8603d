package ops

import "github.com/cpnode/cpnode/store"

// ClaimSharePartitionsRequest makes a broker the holder of partitions of share groups. Each claim begins a holder epoch
// that is never used twice, and so fences the holder before it.
//
// With `pin` (feature level 9), no other broker can claim these partitions while this one is in service under its epoch. They
// get `FENCED_STATE_EPOCH`. The holder removes the pin by a claim without it.
type ClaimSharePartitionsRequest struct {
	BrokerID    int32                 `json:"broker_id" min:"0"`
	BrokerEpoch int64                 `json:"broker_epoch"`
	Partitions  []ClaimSharePartition `json:"partitions"`

	Pin bool `json:"pin,omitzero" default:"false"`
}

// ClaimSharePartition is one of them.
type ClaimSharePartition struct {
	SharePartition
	StartOffset int64 `json:"start_offset" default:"-1" min:"-1" doc:"Applies only to a row without a start offset, which requires it."`
}

// ClaimSharePartitionsResponse answers each partition in the order of the request.
type ClaimSharePartitionsResponse struct {
	Partitions []ClaimedSharePartition `json:"partitions"`
}

// ClaimedSharePartition is a row whose sequence is now 0. Its error is UNKNOWN_TOPIC_OR_PARTITION without a row or a live
// topic, INVALID_REQUEST if a start offset is required, or says why the broker may not claim.
type ClaimedSharePartition struct {
	Error       Code       `json:"error"`
	HolderEpoch int64      `json:"holder_epoch"`
	LeaderEpoch int32      `json:"leader_epoch" doc:"The cluster's, which rises with a restore."`
	StartOffset int64      `json:"start_offset"`
	Runs        []ShareRun `json:"runs"`
}

// Validate bounds the request.
func (r *ClaimSharePartitionsRequest) Validate(lim Limits) error {
	return atMost("partitions", len(r.Partitions), lim.Items)
}

// claimWeight counts a claim as several rows, because it reads and writes runs that the entry does not have.
const claimWeight = 5

// Begin logs entries of s.ItemRows/claimWeight partitions.
func (r *ClaimSharePartitionsRequest) Begin(s Settings) Steps {
	by := claimSharePartitions{brokerID: r.BrokerID, brokerEpoch: r.BrokerEpoch, pin: r.Pin}
	steps := &together[ClaimSharePartition, *ClaimedSharePartition]{
		items: r.Partitions, budget: s.ItemRows, decide: by.decide,
		weigh: func(c *ClaimSharePartition) int64 { return claimWeight + textWeight(c.GroupID) },
		command: func(items []ClaimSharePartition) Command {
			return &claimSharePartitions{r.BrokerID, r.BrokerEpoch, items, r.Pin}
		},
		respond: func(answers []*ClaimedSharePartition) any {
			answer := &ClaimSharePartitionsResponse{Partitions: make([]ClaimedSharePartition, len(answers))}
			for i, a := range answers {
				answer.Partitions[i] = *a
			}
			return answer
		},
	}
	if r.Pin {
		return gate(steps, SharePinLevel, "pin")
	}
	return steps
}

// claimSharePartitions is the logged command.
type claimSharePartitions struct {
	brokerID    int32
	brokerEpoch int64
	partitions  []ClaimSharePartition
	pin         bool
}

func (*claimSharePartitions) Op() string { return "claim-share-partitions" }

func (c *claimSharePartitions) fields() []any {
	return []any{&c.brokerID, &c.brokerEpoch, &c.partitions, later{&c.pin}}
}

// Apply writes a row an item of the command.
func (c *claimSharePartitions) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyTogether(tx, c.partitions, nowMs, c.decide)
}

func (c *claimSharePartitions) decide(tx *store.ReadTx, p *ClaimSharePartition, nowMs int64) (change[*ClaimedSharePartition], error) {
	refuse := func(code Code, err error) (change[*ClaimedSharePartition], error) {
		return change[*ClaimedSharePartition]{answer: &ClaimedSharePartition{code, -1, -1, -1, []ShareRun{}}}, err
	}
	if code, err := mayCoordinate(tx, c.brokerID, c.brokerEpoch); err != nil || code != None {
		return refuse(code, err)
	}
	row, ok, err := p.row(tx)
	if err != nil || !ok {
		return refuse(UnknownTopicOrPartition, err)
	}
	pin, err := row.pin(tx)
	if err != nil || pin.Excludes(c.brokerID) {
		return refuse(FencedStateEpoch, err)
	}
	row.PinnedID = 0
	row.PinnedEpoch = 0
	row.Following = false // a copied start offset must not replace what the holder stores
	if c.pin {
		row.PinnedID = c.brokerID
		row.PinnedEpoch = c.brokerEpoch
	}
	start := row.StartOffset
	if start < 0 {
		start = p.StartOffset
	}
	if start < 0 {
		return refuse(InvalidRequest, nil)
	}
	lineage, err := tx.Lineage()
	answer := &ClaimedSharePartition{Error: None, LeaderEpoch: lineage.LeaderEpoch, StartOffset: start}
	return change[*ClaimedSharePartition]{answer, func(tx *store.WriteTx) error {
		row.HolderEpoch = tx.NextGroupEpoch()
		row.Sequence = 0
		answer.Runs = row.runs()
		answer.HolderEpoch = row.HolderEpoch
		return row.put(tx, start, nowMs)
	}}, err
}
