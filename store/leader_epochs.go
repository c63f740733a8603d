package store

import (
	"encoding/binary"
	"slices"
)

// EpochStart is the offset at which a leader epoch began in a log.
type EpochStart struct {
	Epoch       int32 `json:"epoch"`
	StartOffset int64 `json:"start_offset"`
}

// LeaderEpochs is the history of a log's leader epochs, oldest first. A restore or recovery may lose the end of a log,
// so each begins a new epoch, which lets Kafka clients detect the truncation. An offset gap has an epoch of its own.
// Epochs and offsets both increase. Records before the first entry have epoch 0, so a log that was never restored has
// no entries. These epochs are unrelated to those of a Registration, which belong to brokers with local logs.
type LeaderEpochs []EpochStart

// maxLeaderEpochs bounds the history of a log.
const maxLeaderEpochs = 32

// Latest returns the newest epoch, or the zero value if there is none.
func (h LeaderEpochs) Latest() EpochStart {
	if len(h) == 0 {
		return EpochStart{}
	}
	return h[len(h)-1]
}

// At returns the epoch of the record at an offset.
func (h LeaderEpochs) At(offset int64) int32 {
	for _, e := range slices.Backward(h) {
		if e.StartOffset <= offset {
			return e.Epoch
		}
	}
	return 0
}

// End returns the log's newest epoch that is not above the given one, and the offset after that epoch's last record.
func (h LeaderEpochs) End(epoch int32, highWatermark int64) (found int32, end int64) {
	end = highWatermark
	for _, e := range slices.Backward(h) {
		if e.Epoch <= epoch {
			return e.Epoch, end
		}
		end = e.StartOffset
	}
	return 0, end
}

// withEpoch returns a copy of the history that ends with next. An epoch that has no records is replaced.
func (h LeaderEpochs) withEpoch(next EpochStart) LeaderEpochs {
	endsWithGap := h.isGap(len(h)-2) && h.Latest().StartOffset == next.StartOffset
	h = slices.DeleteFunc(slices.Clone(h), func(e EpochStart) bool { return e.StartOffset >= next.StartOffset })
	if endsWithGap { // a gap is recognized by the epoch that follows it
		h[len(h)-1].Epoch = next.Epoch - 1
	}
	return append(h, next).bounded()
}

// bounded shortens a history in place to maxLeaderEpochs. The oldest remaining epoch absorbs the records of the dropped epochs, so a
// consumer that is still there reads some records again. Giving the records to epoch 0 instead would hide a truncation.
func (h LeaderEpochs) bounded() LeaderEpochs {
	oldest := len(h) - maxLeaderEpochs
	if oldest <= 0 {
		return h
	}
	if h.isGap(oldest) { // a gap must not absorb records
		oldest++
	}
	h[oldest].StartOffset = h[0].StartOffset
	return h[oldest:]
}

// LeaderEpochs returns the log's history, which must not be changed.
func (l *Log) LeaderEpochs() LeaderEpochs {
	if l.epochs == nil {
		return nil
	}
	return *l.epochs
}

// beginEpoch starts an epoch at the high watermark, unless the log already has that epoch or a later one.
func (l *Log) beginEpoch(epoch int32) {
	if epoch > l.LeaderEpochs().Latest().Epoch {
		l.epochs = new(l.LeaderEpochs().withEpoch(EpochStart{epoch, l.HighWatermark}))
	}
}

// BeginLeaderEpoch starts the epoch Lineage.LeaderEpoch in at most limit logs, deleted ones included, beginning with
// the key from. It returns the key at which to continue, or nil after the last log. Repeating it is harmless.
func (tx *WriteTx) BeginLeaderEpoch(from LogKey, limit int) (next *LogKey, err error) {
	lineage, err := tx.Lineage()
	if err != nil {
		return nil, err
	}
	var keys []LogKey
	var logs []Log
	err = tx.Logs(from, func(key LogKey, l *Log) (bool, error) {
		if len(keys) == limit {
			next = &key
			return false, nil
		}
		keys = append(keys, key)
		logs = append(logs, *l)
		return true, nil
	})
	for i := 0; i < len(keys) && err == nil; i++ {
		logs[i].beginEpoch(lineage.LeaderEpoch)
		err = writeRow(tx, &tx.logs, keys[i], logs[i])
	}
	return next, err
}

// appendLeaderEpochs encodes the history of epochs in a log's row.
func appendLeaderEpochs(b []byte, h LeaderEpochs) []byte {
	b = binary.AppendUvarint(b, uint64(len(h)))
	for _, e := range h {
		b = appendInts(b, int64(e.Epoch), e.StartOffset)
	}
	return b
}

// readLeaderEpochs reverses appendLeaderEpochs. It returns nil for an empty history.
func readLeaderEpochs(r *rowReader) *LeaderEpochs {
	h := make(LeaderEpochs, r.count())
	if len(h) == 0 {
		return nil
	}
	for i := range h {
		h[i] = EpochStart{int32(r.int()), r.int()}
	}
	return &h
}

// checkLeaderEpochs verifies that a log's epochs are ordered and within its bounds. A log may lack the cluster's latest
// epoch, because an interrupted recovery leaves such logs until it is run again.
func (c *checker) checkLeaderEpochs(k LogKey, l *Log) {
	h := l.LeaderEpochs()
	before := EpochStart{StartOffset: -1}
	if len(h) > maxLeaderEpochs {
		c.problem("log %s-%d: has %d leader epochs, more than %d", k.Topic, k.Partition, len(h), maxLeaderEpochs)
	}
	for _, e := range h {
		switch {
		case e.Epoch <= before.Epoch || e.StartOffset <= before.StartOffset:
			c.problem("log %s-%d: leader epoch %d at offset %d is out of order", k.Topic, k.Partition, e.Epoch, e.StartOffset)
		case e.Epoch > c.leaderEpoch || e.StartOffset > l.HighWatermark:
			c.problem("log %s-%d: leader epoch %d at offset %d is beyond the cluster's epoch %d or the high watermark %d",
				k.Topic, k.Partition, e.Epoch, e.StartOffset, c.leaderEpoch, l.HighWatermark)
		}
		before = e
	}
}
