package ops

import (
	"math"

	"github.com/cpnode/cpnode/store"
)

// ShareGroupType is the type of a group whose members share partitions, and acknowledge each record (KIP-932).
const ShareGroupType = "share"

// MaxShareRuns bounds the runs of one row.
const MaxShareRuns = 20_001

// SharePartition names the row of a share group for one partition.
type SharePartition struct {
	GroupID   string        `json:"group_id" maxlen:"1024"`
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition" min:"0"`
}

// ShareRun is consecutive offsets in the same state. The runs of a row are ascending, disjoint, and at or above its
// start offset. An offset in no run is available, and was never delivered.
type ShareRun struct {
	FirstOffset   int64 `json:"first_offset"`
	LastOffset    int64 `json:"last_offset"`
	DeliveryCount int16 `json:"delivery_count" default:"0"`
	Finished      bool  `json:"finished" default:"false" doc:"The records are never delivered again."`
}

// shareRow is a stored row with its place.
type shareRow struct {
	store.SharePartition
	group uint64
	log   store.LogKey
}

// row finds nothing while the partition's topic is deleted.
func (p *SharePartition) row(tx *store.ReadTx) (r shareRow, ok bool, err error) {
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

// SharePin is the registration of a holder that no other broker can replace while it is in service.
type SharePin struct {
	BrokerID    int32 `json:"broker_id"`
	BrokerEpoch int64 `json:"broker_epoch"`
}

// Excludes reports whether the pin is that of another broker. The zero value excludes none.
func (p SharePin) Excludes(brokerID int32) bool { return p != SharePin{} && p.BrokerID != brokerID }

// pin is zero if the row has none, or its broker is no longer in service.
func (r *shareRow) pin(tx *store.ReadTx) (SharePin, error) {
	if r.PinnedEpoch == 0 {
		return SharePin{}, nil
	}
	code, err := mayCoordinate(tx, r.PinnedID, r.PinnedEpoch)
	if err != nil || code != None {
		return SharePin{}, err
	}
	return SharePin{r.PinnedID, r.PinnedEpoch}, nil
}

// put writes the row with a start offset, which may be its present one.
func (r shareRow) put(tx *store.WriteTx, start, nowMs int64) error {
	if start != r.StartOffset {
		since, err := appendedSince(&tx.ReadTx, r.log, start, nowMs)
		if err != nil {
			return err
		}
		r.StartOffset = start
		r.AdvancedAt = nowMs
		r.UnreadSince = min(max(since, r.UnreadSince), nowMs)
	}
	return tx.PutSharePartition(r.group, r.log, r.SharePartition)
}

func (r *shareRow) runs() []ShareRun {
	runs := []ShareRun{}
	for run := range r.Runs.From(r.StartOffset) {
		runs = append(runs, ShareRun(run))
	}
	return runs
}

// packRuns encodes runs as a row has them, if they are valid for it.
func packRuns(start int64, runs []ShareRun) (packed store.ShareRuns, ok bool) {
	if start < 0 || len(runs) > MaxShareRuns {
		return nil, false
	}
	next := start
	for _, r := range runs {
		if r.FirstOffset < next || r.LastOffset < r.FirstOffset || r.LastOffset == math.MaxInt64 || r.DeliveryCount < 0 {
			return nil, false
		}
		packed = packed.Append(next, store.ShareRun(r))
		next = r.LastOffset + 1
	}
	return packed, true
}

// sharePartitionsIn is the partitions for which a group has rows, at most limit of them.
func sharePartitionsIn(tx *store.ReadTx, group uint64, limit int64) ([]store.LogKey, error) {
	keys := firstRows[store.LogKey]{limit: limit}
	err := tx.SharePartitions(group, store.LogKey{}, func(k store.LogKey, _ *store.SharePartition) (bool, error) {
		return keys.add(k), nil
	})
	return keys.rows, err
}
