package datadir

import (
	"cmp"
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
	// NextOffset is the partition's high watermark, or 0 if the partition is missing. KnownEnd is the highest end offset in an earlier
	// cluster.
	NextOffset, KnownEnd int64
}

// FindShortGap returns the first partition of a restored state that does not continue safely above its known end offsets, or nil.
func (k *KnownEnds) FindShortGap(tx *store.ReadTx) (*ShortGap, error) {
	for _, key := range k.sortedKeys() {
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
		end := slices.MaxFunc(k.logs[key], func(a, b knownEnd) int { return cmp.Compare(a.offset, b.offset) }).offset
		needsGap := l.HighWatermark < math.MaxInt64-maxOffsetGap // otherwise the log has exhausted its offsets
		if !hasLog {
			needsGap = end > 0 && canAddPartitions(&topic)
		}
		if needsGap && l.HighWatermark-end < minHeadroom {
			return &ShortGap{topic.Name, key.Partition, l.HighWatermark, end}, nil
		}
	}
	return nil, nil
}
