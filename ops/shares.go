package ops

import (
	"math"

	"github.com/cpnode/cpnode/store"
)

// ShareGroupType is the type of a group whose members share partitions, and acknowledge each record (KIP-932).
const ShareGroupType = "share"

// MaxShareRuns is the maximum number of runs in the row of one share partition. A run is a range of offsets that have the same
// delivery state.
const MaxShareRuns = 20_001

// SharePartition identifies the state of a share group for one partition.
type SharePartition struct {
	GroupID   string        `json:"group_id" maxlen:"1024"`
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition" min:"0"`
}

// ShareRun is a range of consecutive offsets with the same delivery state. The runs of a row are ascending, disjoint, and at or
// above its start offset. An offset that is in no run is available, and has never been delivered.
type ShareRun struct {
	FirstOffset   int64 `json:"first_offset"`
	LastOffset    int64 `json:"last_offset"`
	DeliveryCount int16 `json:"delivery_count" default:"0"`
	Finished      bool  `json:"finished" default:"false" doc:"The records are never delivered again."`

	DeadLetter int8 `json:"dead_letter,omitzero" default:"0" doc:"The records await their dead-letter records: 1 = rejected, 2 = exhausted."`
}

// The values of ShareRun.DeadLetter. Such records are never delivered again, but are finished only once their dead letters are stored.
const (
	// DeadLetterRejected is for records that a member has rejected.
	DeadLetterRejected = 1
	// DeadLetterExhausted is for records that have reached the delivery limit.
	DeadLetterExhausted = 2
)

// shareRow is the stored row of a share partition, with its key.
type shareRow struct {
	store.SharePartition
	group uint64
	log   store.LogKey
}

// readRow returns the row of the share partition. ok is false if there is none, or while its topic is deleted.
func (p *SharePartition) readRow(tx *store.ReadTx) (r shareRow, ok bool, err error) {
	g, ok, err := tx.Group(p.GroupID)
	if err != nil || !ok {
		return r, false, err
	}
	r.group = g.ID
	r.log = store.LogKey{Topic: p.TopicID, Partition: p.Partition}
	if ok, err = hasPartition(tx, r.log); err != nil || !ok {
		return r, false, err
	}
	r.SharePartition, ok, err = tx.SharePartition(r.group, r.log)
	return r, ok, err
}

// SharePin identifies the broker that has pinned a share partition. No other broker can claim the partition while that one is
// live with this epoch.
type SharePin struct {
	BrokerID    int32 `json:"broker_id"`
	BrokerEpoch int64 `json:"broker_epoch"`
}

// Excludes reports whether the pin is that of another broker. The zero value excludes none.
func (p SharePin) Excludes(brokerID int32) bool { return p != SharePin{} && p.BrokerID != brokerID }

// livePin returns the row's pin. It returns the zero value if there is none, or if its broker is no longer live with that epoch.
func (r *shareRow) livePin(tx *store.ReadTx) (SharePin, error) {
	if r.PinnedEpoch == 0 {
		return SharePin{}, nil
	}
	code, err := checkLiveBroker(tx, r.PinnedID, r.PinnedEpoch)
	if err != nil || code != None {
		return SharePin{}, err
	}
	return SharePin{r.PinnedID, r.PinnedEpoch}, nil
}

// put stores the row with the given start offset. If that differs from the current one, it also updates the times from which the
// group's lag is computed.
func (r shareRow) put(tx *store.WriteTx, start, nowMs int64) error {
	if start != r.StartOffset {
		since, err := earliestAppendTime(&tx.ReadTx, r.log, start, nowMs)
		if err != nil {
			return err
		}
		r.StartOffset = start
		r.AdvancedAt = nowMs
		r.UnreadSince = min(max(since, r.UnreadSince), nowMs)
	}
	return tx.PutSharePartition(r.group, r.log, r.SharePartition)
}

// decodeRuns returns the row's runs in the form of responses.
func (r *shareRow) decodeRuns() []ShareRun {
	runs := []ShareRun{}
	for run := range r.Runs.From(r.StartOffset) {
		runs = append(runs, ShareRun(run))
	}
	return runs
}

// packRuns encodes runs in their stored form. ok is false if they are not valid for a row with the given start offset.
func packRuns(start int64, runs []ShareRun) (packed store.ShareRuns, ok bool) {
	if start < 0 || len(runs) > MaxShareRuns {
		return nil, false
	}
	next := start
	for _, r := range runs {
		// Runs must be ascending, disjoint and not empty, and the offset after each must not overflow.
		if r.FirstOffset < next || r.LastOffset < r.FirstOffset || r.LastOffset == math.MaxInt64 || r.DeliveryCount < 0 {
			return nil, false
		}
		if r.DeadLetter < 0 || r.DeadLetter > DeadLetterExhausted {
			return nil, false
		}
		packed = packed.Append(next, store.ShareRun(r))
		next = r.LastOffset + 1
	}
	return packed, true
}

// sharePartitionsIn returns up to limit partitions for which the group has a share row.
func sharePartitionsIn(tx *store.ReadTx, group uint64, limit int64) ([]store.LogKey, error) {
	keys := rowCollector[store.LogKey]{limit: limit}
	err := tx.SharePartitions(group, store.LogKey{}, func(k store.LogKey, _ *store.SharePartition) (bool, error) {
		return keys.add(k), nil
	})
	return keys.rows, err
}
