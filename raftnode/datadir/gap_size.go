package datadir

import (
	"cmp"
	"slices"
	"time"

	"github.com/cpnode/cpnode/store"
)

// The gap of a partition ends above every offset that an earlier cluster can have acknowledged:
//
//	the highest known end offset + store.MinOffsetGap + rateFactor * the peak rate * the time since that end offset was current
//
// A larger gap is safer, but Spark's maxOffsetsPerTrigger counts offsets, so a job with that limit needs time to cross a gap.
const (
	rateFactor = 4
	// minPeakRate is the lowest peak rate that is assumed, in offsets per second.
	minPeakRate = 256
	// rateWindowMs is the period over which the peak rate is averaged.
	rateWindowMs = 10_000
	// maxOffsetGap limits the empty record batches of one gap to 500 KB. A partition with a million records a second needs 200 days for
	// that many offsets.
	maxOffsetGap = 1 << 44
)

// MaxExtraOffsets is the limit of GapOptions.ExtraOffsets.
const MaxExtraOffsets = 1 << 40

// GapOptions adjust the offset gaps of a restore or recovery. With the zero value, the gaps follow from the state and the clock.
type GapOptions struct {
	// ExtraOffsets is added to the gap of every partition.
	ExtraOffsets int64
	// FindEnds, if set, adds to ends what other sources know about the partitions of the state. workDir is a directory for temporary
	// files. An error cancels the restore or recovery.
	FindEnds func(state *store.Store, workDir string, ends *KnownEnds) error
}

// KnownEnds collects the end offsets that the partitions had in earlier clusters. The zero value is empty.
type KnownEnds struct {
	// UnseenRestores counts later restores whose end offsets are unknown. Each restore has added at least store.MinOffsetGap.
	UnseenRestores int64
	// Holds are the backup holds of the newest known state. The new cluster keeps them, because it takes over the deletion of objects.
	Holds store.Holds

	logs map[store.LogKey][]knownEnd
}

// knownEnd is the end of a partition in one state.
type knownEnd struct {
	offset   int64
	atMs     int64   // when offset was still the end
	peakRate float64 // offsets per second
}

// AddState records the end offsets of all logs of a cluster's last known state.
func (k *KnownEnds) AddState(tx *store.ReadTx) error {
	return tx.Logs(store.LogKey{}, func(key store.LogKey, l *store.Log) (bool, error) {
		rate, _, err := measureAppends(tx, l)
		k.add(key, knownEnd{l.HighWatermark, tx.Meta().LastClockMs, rate})
		return true, err
	})
}

// AddDeletedLogs records the end offsets of the logs that wait to be purged, which a later state no longer has.
func (k *KnownEnds) AddDeletedLogs(tx *store.ReadTx) error {
	var keys []store.LogKey
	err := tx.DeletedLogs(nil, func(d store.DeletedLog) bool {
		keys = append(keys, d.Key)
		return true
	})
	for i := 0; i < len(keys) && err == nil; i++ {
		var l store.Log
		l, _, err = tx.Log(keys[i])
		k.add(keys[i], knownEnd{offset: l.HighWatermark, atMs: l.DeletedAt})
	}
	return err
}

func (k *KnownEnds) add(key store.LogKey, end knownEnd) {
	if k.logs == nil {
		k.logs = map[store.LogKey][]knownEnd{}
	}
	if !slices.Contains(k.logs[key], end) {
		k.logs[key] = append(k.logs[key], end)
	}
}

// gapSizer calculates the gaps of one restore or recovery.
type gapSizer struct {
	known        KnownEnds
	extraOffsets int64
	nowMs        int64
	// peakRates and lastAppendMs describe the restored state. The state's clock does not tell when its end offsets were current, because
	// the clock also advances in a cluster that is read-only, while another cluster accepts records.
	peakRates    map[store.LogKey]float64
	lastAppendMs int64

	restoredEnds restoredEnds // of the logs that have got their gap
}

// newGapSizer measures the state s, and collects what the options know about later end offsets.
func newGapSizer(s *store.Store, o GapOptions, workDir string) (*gapSizer, error) {
	z := &gapSizer{extraOffsets: o.ExtraOffsets, peakRates: map[store.LogKey]float64{}, restoredEnds: restoredEnds{}}
	if o.FindEnds != nil {
		if err := o.FindEnds(s, workDir, &z.known); err != nil {
			return nil, err
		}
	}
	err := s.View(func(tx *store.ReadTx) error {
		z.nowMs = max(time.Now().UnixMilli(), tx.Meta().LastClockMs)
		return tx.Logs(store.LogKey{}, func(key store.LogKey, l *store.Log) (bool, error) {
			rate, lastAppendMs, err := measureAppends(tx, l)
			z.peakRates[key] = rate
			z.lastAppendMs = max(z.lastAppendMs, lastAppendMs)
			return true, err
		})
	})
	return z, err
}

// sizeOf returns how many offsets the gap of a log skips.
func (z *gapSizer) sizeOf(key store.LogKey, l *store.Log, topic *store.Topic) int64 {
	own := knownEnd{l.HighWatermark, max(z.lastAppendMs, topic.CreatedAt), z.peakRates[key]}
	ends := z.known.logs[key]
	// A later end offset replaces the estimate of what was appended since the restored state.
	if !slices.ContainsFunc(ends, func(e knownEnd) bool { return e.atMs >= own.atMs }) {
		ends = append(slices.Clip(ends), own)
	}
	lost := 0.0
	for _, e := range ends {
		seconds := float64(max(0, z.nowMs-e.atMs)) / 1000
		rate := max(e.peakRate, own.peakRate, minPeakRate)
		lost = max(lost, float64(e.offset-l.HighWatermark)+rateFactor*rate*seconds)
	}
	margin := store.MinOffsetGap * (1 + z.known.UnseenRestores)
	return min(int64(min(lost, maxOffsetGap))+margin+z.extraOffsets, maxOffsetGap)
}

// measureAppends returns the highest rate at which a log's retained records were appended, in offsets per second, and the time of the
// last append. Transaction markers do not count, because a read-only cluster writes markers too.
func measureAppends(tx *store.ReadTx, l *store.Log) (peakRate float64, lastAppendMs int64, _ error) {
	var windowStartMs, offsets int64
	batches := tx.Batches(l, 0)
	for batches.Next() {
		b := batches.Batch()
		if b.ByteSize == store.MarkerBytes && b.BaseOffset == b.LastOffset {
			continue
		}
		if offsets == 0 || b.LogAppendTimestamp-windowStartMs > rateWindowMs {
			windowStartMs = cmp.Or(b.AppendedFrom, b.LogAppendTimestamp)
			offsets = 0
		}
		offsets += l.OffsetsOutsideGaps(b.BaseOffset, b.LastOffset+1)
		spanMs := max(b.LogAppendTimestamp-windowStartMs, rateWindowMs)
		peakRate = max(peakRate, 1000*float64(offsets)/float64(spanMs))
		lastAppendMs = max(lastAppendMs, b.LogAppendTimestamp)
	}
	return peakRate, lastAppendMs, batches.Err()
}
