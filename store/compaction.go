package store

import (
	"bytes"
	"encoding/binary"
	"math"
)

// Compaction adds two lists before the merged ones, so that still no list changes in the middle. A pass cuts batches from
// the front of the others and appends what is left of them to its own. When it ends, its list is the clean one.
//
//	| of the running pass | clean | merged 3 times | twice | once | as committed |
//	                              |<----------------- dirty ------------------->|
const (
	levelClean = MergeLevels + 1
	levelPass  = MergeLevels + 2
	topLevel   = levelPass
)

// AllRead is Compaction.Unread where a pass could read everything.
const AllRead = math.MaxInt64

// MaxHorizons bounds Compaction.Horizons.
const MaxHorizons = 16

// Compaction is what a log's row says of its compaction.
type Compaction struct {
	CleanBytes  int64 `json:"clean_bytes"`  // of the batches that a pass has taken
	CompactedAt int64 `json:"compacted_at"` // when the last pass ended; 0 before the first
	// DirtySince is when the oldest dirty batch was committed, once merging has given it a later time; else 0.
	DirtySince int64 `json:"dirty_since"`
	// AbortsFrom is the lowest offset at which an abort marker still counts. No aborted record is left below it.
	AbortsFrom int64 `json:"aborts_from"`
	// Unread is the lowest offset that the last pass could not read. The next one takes the keys from there on again.
	Unread int64 `json:"unread"`
	// Horizons increase in offset and do not decrease in time. They are never changed in place.
	Horizons []Horizon      `json:"horizons"`
	Pass     CompactionPass `json:"pass"`
}

// Horizon says that what the tombstones below an offset delete was removed by a time.
type Horizon struct {
	Below int64 `json:"below"`
	At    int64 `json:"at"`
}

// CompactionPass is the pass that is running or, of the last one, only its number.
type CompactionPass struct {
	// Number changes whenever a worker begins the pass or takes it over.
	Number    int64 `json:"number"`
	Running   bool  `json:"running"`
	RenewedAt int64 `json:"renewed_at"`
	DueSince  int64 `json:"due_since"`
	End       int64 `json:"end"`
	// ExpiredBelow is the offset below which the pass removes tombstones.
	ExpiredBelow int64 `json:"expired_below"`
	// TombstonesEnd is the offset after the last tombstone that it has kept so far; 0 without.
	TombstonesEnd int64 `json:"tombstones_end"`
	Unread        int64 `json:"unread"`
}

// Compaction returns a copy; see SetCompaction.
func (l *Log) Compaction() Compaction {
	if l.compaction == nil {
		return Compaction{Unread: AllRead}
	}
	return *l.compaction
}

// SetCompaction changes l, which the caller puts. CleanBytes must be as Compaction returned it.
func (l *Log) SetCompaction(c Compaction) { l.compaction = &c }

// DirtyBytes is the size of the batches that no pass has taken.
func (l *Log) DirtyBytes() int64 { return l.ByteSize - l.Compaction().CleanBytes }

// CleanEnd is the offset behind the batches of the last pass that the running one has not taken; 0 without any.
func (l *Log) CleanEnd() int64 {
	if l.BatchesOfLevel(levelClean) == 0 {
		return 0
	}
	return l.merged[levelClean-1].end
}

func (l *Log) addCleanBytes(n int64) {
	c := l.Compaction()
	c.CleanBytes += n
	l.SetCompaction(c)
}

// DirtyBatches is a cursor before the oldest batch that no pass has taken.
func (tx *ReadTx) DirtyBatches(l *Log) BatchCursor { return tx.batchesUpTo(l, 0, MergeLevels) }

// BatchesAhead is a cursor before the oldest batch that the running pass has not taken.
func (tx *ReadTx) BatchesAhead(l *Log) BatchCursor { return tx.batchesUpTo(l, 0, levelClean) }

// LastCompacted is the newest batch that the running pass has written.
func (tx *ReadTx) LastCompacted(l *Log) (Batch, bool, error) { return tx.LastMerged(l, levelPass) }

// Rewrite replaces the front of BatchesAhead.
type Rewrite struct {
	Whole int64 // batches that go
	// Part is the bytes that go of the next batch, up to the offset behind Into. The rest of it stays in its list.
	Part int64
	// Into gets an id. Where it begins with LastCompacted, it replaces that one too.
	Into Batch
	// Stays says that Into is the one batch that goes, so that its file is not released.
	Stays bool
}

// RewriteBatches carries out a Rewrite that the caller has checked. Files are released as by TrimBatches. It updates l,
// which the caller puts.
func (tx *WriteTx) RewriteBatches(l *Log, r Rewrite, nowMs int64) error {
	if err := tx.takeAhead(l, r, nowMs); err != nil {
		return err
	}
	to := l.level(levelPass)
	switch {
	case to.ID == 0:
		tx.meta.LastLogID++
		to.ID = tx.meta.LastLogID
	case to.Batches() == 0:
		to = Log{ID: to.ID} // its timestamp groups are of other offsets
	case r.Into.BaseOffset < to.HighWatermark:
		last, _, err := tx.LastCompacted(l)
		if err == nil {
			err = tx.takeBackLast(&to)
		}
		if err != nil {
			return err
		}
		to.ByteSize = -last.ByteSize
	}
	to.HighWatermark = r.Into.BaseOffset
	if err := tx.AppendBatch(&to, r.Into, r.Into.LastOffset-r.Into.BaseOffset+1); err != nil {
		return err
	}
	if to.Batches() == 1 {
		l.EarliestBatchTimestamp = r.Into.Timestamp()
	}
	l.ByteSize += to.ByteSize
	l.addCleanBytes(to.ByteSize)
	l.setLevel(levelPass, &to)
	return nil
}

// takeAhead removes what a Rewrite replaces.
func (tx *WriteTx) takeAhead(l *Log, r Rewrite, nowMs int64) error {
	release := func(b *Batch) (err error) {
		if !r.Stays {
			_, err = tx.releaseFile(b, nowMs)
		}
		return err
	}
	for n := levelClean; n >= 0 && (r.Whole > 0 || r.Part > 0); n-- {
		only := l.level(n)
		t := Trim{}
		if only.Batches() == 0 {
			continue
		}
		if _, err := tx.trimLevel(&only, r.Whole, func(*Batch) bool { return true }, &t, release); err != nil {
			return err
		}
		if r.Whole -= t.Batches; r.Part > 0 && only.Batches() > 0 {
			if err := tx.cutFirst(&only, r.Into.LastOffset+1, r.Part, nowMs); err != nil {
				return err
			}
			t.Bytes = t.Bytes + r.Part
			r.Part = 0
		}
		l.setLevel(n, &only)
		if l.ByteSize -= t.Bytes; n == levelClean {
			l.addCleanBytes(-t.Bytes)
		}
	}
	return nil
}

// cutFirst has the first batch of a list begin at a later offset, so many bytes further on.
func (tx *WriteTx) cutFirst(l *Log, offset, size, nowMs int64) error {
	tx.closeTail(l.ID)
	c := tx.newCursor(bucketBatches)
	if c.Seek(appendID(tx.key[:0], l.ID)); !c.inList(l.ID) {
		return corrupt(bucketBatches, appendID(nil, l.ID), "first block of the log is missing")
	}
	payload, err := c.Payload()
	if err != nil {
		return err
	}
	r := newBlockReader(bytes.Clone(c.Key), payload)
	if !r.next() {
		return corrupt(bucketBatches, r.key, "block does not decode")
	}
	b := &r.batch
	fileID := r.batch.FileID
	tx.meta.Digest.sub(batchHash(l.ID, b))
	b.BaseOffset = offset
	b.ByteOffset = b.ByteOffset + size
	b.ByteSize = b.ByteSize - size
	tx.meta.Digest.add(batchHash(l.ID, b))
	tx.putRaw(bucketBatches, r.key, tx.remainder(&r, len(payload)))
	if err := r.err(); err != nil {
		return err
	}
	return tx.noteDead(fileID, size, false, nowMs)
}

// EndPass makes what the running pass has written the clean list. It must have taken all of the old one: CleanEnd is 0.
func (l *Log) EndPass() {
	clean := l.level(levelClean)
	written := l.level(levelPass)
	l.setLevel(levelClean, &written)
	l.setLevel(levelPass, &clean)
}

// appendCompaction writes nil as a negative size, for a row that has later fields.
func appendCompaction(b []byte, c *Compaction) []byte {
	if c == nil {
		return appendInts(b, Absent)
	}
	b = appendInts(b, c.CleanBytes, c.CompactedAt, c.DirtySince, c.AbortsFrom, AllRead-c.Unread)
	b = binary.AppendUvarint(b, uint64(len(c.Horizons)))
	for _, h := range c.Horizons {
		b = appendInts(b, h.Below, h.At)
	}
	p := &c.Pass
	if b = appendBool(binary.AppendVarint(b, p.Number), p.Running); p.Running {
		b = appendInts(b, p.RenewedAt, p.DueSince, p.End, p.ExpiredBelow, p.TombstonesEnd, AllRead-p.Unread)
	}
	return b
}

func readCompaction(r *rowReader) *Compaction {
	cleanBytes := r.int()
	if cleanBytes == Absent {
		return nil
	}
	c := &Compaction{CleanBytes: cleanBytes, CompactedAt: r.int(), DirtySince: r.int(), AbortsFrom: r.int(), Unread: AllRead - r.int()}
	for range r.count() {
		c.Horizons = append(c.Horizons, Horizon{r.int(), r.int()})
	}
	p := &c.Pass
	p.Number = r.int()
	p.Running = r.byte() == 1
	if p.Running {
		p.RenewedAt = r.int()
		p.DueSince = r.int()
		p.End = r.int()
		p.ExpiredBelow = r.int()
		p.TombstonesEnd = r.int()
		p.Unread = AllRead - r.int()
	}
	return c
}

// checkCompaction takes the bytes that were counted in the lists of compaction.
func (c *checker) checkCompaction(l *logCheck, cleanBytes int64) {
	state := l.Compaction()
	if state.CleanBytes != cleanBytes {
		c.differs(l, "clean_bytes", state.CleanBytes, cleanBytes)
	}
	if !state.Pass.Running && l.BatchesOfLevel(levelPass) > 0 {
		c.problem("log %s-%d: has batches of a compaction pass, and none is running", l.key.Topic, l.key.Partition)
	}
	before := Horizon{At: math.MinInt64}
	for i, h := range state.Horizons {
		if i >= MaxHorizons || h.Below <= before.Below || h.At < before.At || h.Below > l.HighWatermark {
			c.problem("log %s-%d: the tombstone horizon at offset %d is out of order", l.key.Topic, l.key.Partition, h.Below)
		}
		before = h
	}
}
