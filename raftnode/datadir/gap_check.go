package datadir

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/cpnode/cpnode/store"
)

// minHeadroom is how far a partition must continue above a known end offset, to cover the records that were never archived. A gap that
// was sized from that end offset has twice this headroom.
const minHeadroom = store.MinOffsetGap / 2

// ShortGap describes a partition whose next records might get the offsets of lost records.
type ShortGap struct {
	Topic     string
	Partition int32
	// NextOffset is the partition's high watermark, and KnownEnd the highest end offset in an earlier cluster.
	NextOffset, KnownEnd int64
}

// FindShortGap returns the first partition of a restored state that does not continue safely above its known end offsets, or nil.
func (k *KnownEnds) FindShortGap(tx *store.ReadTx) (*ShortGap, error) {
	for _, key := range slices.SortedFunc(maps.Keys(k.logs), store.LogKey.Compare) {
		topic, hasTopic, err := tx.Topic(key.Topic)
		if err != nil {
			return nil, err
		}
		if !hasTopic || !assignsOffsets(&topic) {
			continue
		}
		l, hasLog, err := tx.Log(key)
		if err != nil {
			return nil, err
		}
		canGetGap := hasLog && l.HighWatermark < math.MaxInt64-maxOffsetGap
		end := slices.MaxFunc(k.logs[key], func(a, b knownEnd) int { return cmp.Compare(a.offset, b.offset) }).offset
		if canGetGap && l.HighWatermark-end < minHeadroom {
			return &ShortGap{topic.Name, key.Partition, l.HighWatermark, end}, nil
		}
	}
	return nil, nil
}
