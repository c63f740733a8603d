package ops

import "github.com/cpnode/cpnode/store"

// ClaimSharePartitionsRequest makes a broker the holder of partitions of share groups. Each claim begins a holder epoch that is
// never used twice, and so fences the previous holder.
//
// With `pin`, no other broker can claim these partitions while the holder is in service under its epoch.
// Other brokers get `FENCED_STATE_EPOCH`. The holder removes the pin by claiming again without `pin`.
type ClaimSharePartitionsRequest struct {
	BrokerID    int32                 `json:"broker_id" min:"0"`
	BrokerEpoch int64                 `json:"broker_epoch"`
	Partitions  []ClaimSharePartition `json:"partitions"`

	Pin bool `json:"pin,omitzero" default:"false"`
}

// ClaimSharePartition is one share partition to claim.
type ClaimSharePartition struct {
	SharePartition
	StartOffset int64 `json:"start_offset" default:"-1" min:"-1" doc:"Applies only to a row without a start offset, which requires it."`
}

// ClaimSharePartitionsResponse has one result for each partition, in request order.
type ClaimSharePartitionsResponse struct {
	Partitions []ClaimedSharePartition `json:"partitions"`
}

// ClaimedSharePartition is the state of a claimed partition, whose sequence is now 0. The error is UNKNOWN_TOPIC_OR_PARTITION if
// there is no row or no live topic, and INVALID_REQUEST if a start offset is required. Other errors say why the broker may not
// claim it.
type ClaimedSharePartition struct {
	Error       Code       `json:"error"`
	HolderEpoch int64      `json:"holder_epoch"`
	LeaderEpoch int32      `json:"leader_epoch" doc:"The cluster's leader epoch, which increases with a restore."`
	StartOffset int64      `json:"start_offset"`
	Runs        []ShareRun `json:"runs"`
}

// Validate checks the size of the request against the limits.
func (r *ClaimSharePartitionsRequest) Validate(lim Limits) error {
	return atMost("partitions", len(r.Partitions), lim.Items)
}

// claimWeight counts a claim as several rows, because it reads and rewrites runs that are not part of the entry.
const claimWeight = 5

// Begin returns steps whose entries each hold at most s.ItemRows/claimWeight partitions.
func (r *ClaimSharePartitionsRequest) Begin(s Settings) Steps {
	template := claimSharePartitions{brokerID: r.BrokerID, brokerEpoch: r.BrokerEpoch, pin: r.Pin}
	return &sharedEntrySteps[ClaimSharePartition, *ClaimedSharePartition]{
		items: r.Partitions, budget: s.ItemRows, decide: template.decide,
		weigh: func(c *ClaimSharePartition) int64 { return claimWeight + textWeight(c.GroupID) },
		command: func(items []ClaimSharePartition) Command {
			return &claimSharePartitions{r.BrokerID, r.BrokerEpoch, items, r.Pin}
		},
		respond: func(results []*ClaimedSharePartition) any {
			response := &ClaimSharePartitionsResponse{Partitions: make([]ClaimedSharePartition, len(results))}
			for i, a := range results {
				response.Partitions[i] = *a
			}
			return response
		},
	}
}

// claimSharePartitions is the log command of claim-share-partitions.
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

// Apply writes at most one row for each item of the command.
func (c *claimSharePartitions) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyItems(tx, c.partitions, nowMs, c.decide)
}

// decide makes the broker the holder of one partition, with a new holder epoch that fences the previous holder.
func (c *claimSharePartitions) decide(tx *store.ReadTx, p *ClaimSharePartition, nowMs int64) (decision[*ClaimedSharePartition], error) {
	reject := func(code Code, err error) (decision[*ClaimedSharePartition], error) {
		return decision[*ClaimedSharePartition]{result: &ClaimedSharePartition{code, -1, -1, -1, []ShareRun{}}}, err
	}
	if code, err := checkLiveBroker(tx, c.brokerID, c.brokerEpoch); err != nil || code != None {
		return reject(code, err)
	}
	row, ok, err := p.readRow(tx)
	if err != nil || !ok {
		return reject(UnknownTopicOrPartition, err)
	}
	pin, err := row.livePin(tx)
	if err != nil || pin.Excludes(c.brokerID) {
		return reject(FencedStateEpoch, err)
	}
	row.PinnedID = 0
	row.PinnedEpoch = 0
	// From now on, a start offset that a migration copies must not replace what the holder stores.
	row.Following = false
	if c.pin {
		row.PinnedID = c.brokerID
		row.PinnedEpoch = c.brokerEpoch
	}
	start := row.StartOffset
	if start < 0 {
		start = p.StartOffset
	}
	if start < 0 {
		return reject(InvalidRequest, nil)
	}
	lineage, err := tx.Lineage()
	response := &ClaimedSharePartition{Error: None, LeaderEpoch: lineage.LeaderEpoch, StartOffset: start}
	return decision[*ClaimedSharePartition]{response, func(tx *store.WriteTx) error {
		row.HolderEpoch = tx.NextGroupEpoch()
		row.Sequence = 0
		response.Runs = row.decodeRuns()
		response.HolderEpoch = row.HolderEpoch
		return row.put(tx, start, nowMs)
	}}, err
}
