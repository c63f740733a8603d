package store

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math"
)

// A row of share_partitions is the delivery state of one share group (KIP-932) in one partition.
//
//	share_partitions | group 8 | topic id 16 | partition 4 |

// SharePartition is the delivery state of a share group in one partition. Like a GroupOffset, it outlives the partition
// until expire-offsets removes it.
type SharePartition struct {
	HolderEpoch int64 // of the broker's claim on the partition; from the same counter as broker and group epochs
	Sequence    int64 // of the last write in that epoch
	StartOffset int64 // every record below it is finished; -1 until the first claim
	// AdvancedAt is when StartOffset was set. UnreadSince is a lower bound on when the record at StartOffset was
	// appended, or 0.
	AdvancedAt, UnreadSince int64
	Runs                    ShareRuns
	// PinnedID and PinnedEpoch identify a broker that keeps the partition for as long as it is in service. If there is
	// none they are 0, and are not encoded.
	PinnedID    int32
	PinnedEpoch int64
	// Following means that StartOffset follows the source of a migration. It requires Source.Tracked.
	Following bool
	Source    SourceOffset
}

// ShareRun is a range of offsets that are all finished, or all available or waiting for their dead letters after the same number of
// deliveries.
type ShareRun struct {
	FirstOffset, LastOffset int64
	DeliveryCount           int16
	Finished                bool
	// DeadLetter is why the records wait for their dead letters, or 0 if they do not. Package ops names the causes.
	DeadLetter int8
}

const (
	// deadLetterShift puts the cause of a dead letter above the bits of the delivery count.
	deadLetterShift = 16
	// lastDeadLetterCause is ops.DeadLetterExhausted.
	lastDeadLetterCause = 2
)

// ShareRuns are ascending, disjoint runs from a start offset on, each encoded as
//
//	| offsets skipped uvarint | last - first uvarint | 65536 * dead letter + 2 * delivery count + finished uvarint |
type ShareRuns []byte

// Append returns s with a run added. next is the offset after the previous run, or the start offset for the first run;
// r must not begin before it.
func (s ShareRuns) Append(next int64, r ShareRun) ShareRuns {
	state := int64(r.DeadLetter)<<deadLetterShift | int64(r.DeliveryCount)<<1
	if r.Finished {
		state |= 1
	}
	return appendUints(s, r.FirstOffset-next, r.LastOffset-r.FirstOffset, state)
}

// From yields the runs of a row with that start offset, up to the first that does not decode.
func (s ShareRuns) From(start int64) iter.Seq[ShareRun] {
	return func(yield func(ShareRun) bool) { s.decode(start, yield) }
}

// Valid reports whether all runs decode from that start offset.
func (s ShareRuns) Valid(start int64) bool {
	return len(s) == 0 || (start >= 0 && s.decode(start, func(ShareRun) bool { return true }))
}

// decode calls yield for each run, starting at the offset next, and reports whether it reached the end of s.
func (s ShareRuns) decode(next int64, yield func(ShareRun) bool) (complete bool) {
	for r := (rowReader{buf: s}); len(r.buf) > 0; {
		skipped := r.uint()
		length := r.uint()
		state := r.uint()
		room := uint64(math.MaxInt64 - next)
		overflows := skipped >= room || length >= room-skipped || state>>deadLetterShift > lastDeadLetterCause
		if r.bad || overflows {
			return false
		}
		first := next + int64(skipped)
		next = first + int64(length) + 1
		run := ShareRun{first, next - 1, int16(state >> 1 & math.MaxInt16), state&1 == 1, int8(state >> deadLetterShift)}
		// Only a record that was delivered, and is not finished, can wait for its dead letter.
		isContradictory := run.DeadLetter != 0 && (run.Finished || run.DeliveryCount == 0)
		if isContradictory || !yield(run) {
			return false
		}
	}
	return true
}

// Lag returns how many offsets of the log the group has not finished, or -1 before the first claim. Offset gaps do not count.
func (p *SharePartition) Lag(l *Log) int64 {
	if p.StartOffset < 0 {
		return -1
	}
	from := max(p.StartOffset, l.LogStartOffset)
	lag := l.OffsetsOutsideGaps(from, l.HighWatermark)
	for r := range p.Runs.From(p.StartOffset) {
		if r.Finished {
			lag -= l.OffsetsOutsideGaps(max(r.FirstOffset, from), min(r.LastOffset+1, l.HighWatermark))
		}
	}
	return lag
}

// SharePartition returns a share group's state in a partition, and whether there is one. Its Runs are valid only until
// the transaction ends or writes the row.
func (tx *ReadTx) SharePartition(group uint64, k LogKey) (SharePartition, bool, error) {
	return getRow(tx, bucketSharePartitions, appendGroupOffsetKey(tx.key[:0], groupOffsetKey{group, k}), decodeSharePartition)
}

// SharePartitions calls fn for each partition of a share group, in order of topic id and partition starting at from,
// until fn returns false. Runs are valid only during the call. fn must not write.
func (tx *ReadTx) SharePartitions(group uint64, from LogKey, fn func(LogKey, *SharePartition) (bool, error)) error {
	start := appendGroupOffsetKey(nil, groupOffsetKey{group, from})
	return tx.scan(bucketSharePartitions, start, func(key, payload []byte) (bool, error) {
		if !bytes.HasPrefix(key, start[:groupStateKeySize]) {
			return false, nil
		}
		p, err := decodeSharePartition(key, payload)
		if err != nil {
			return false, err
		}
		return fn(decodeGroupOffsetKey(key).log, &p)
	})
}

// PutSharePartition writes a share group's state in a partition.
func (tx *WriteTx) PutSharePartition(group uint64, k LogKey, p SharePartition) error {
	payload := appendInts(nil, p.HolderEpoch, p.Sequence, p.StartOffset, p.AdvancedAt, p.UnreadSince)
	payload = append(binary.AppendUvarint(payload, uint64(len(p.Runs))), p.Runs...)
	if p.PinnedEpoch != 0 || p.Source.Tracked {
		payload = appendInts(payload, int64(p.PinnedID), p.PinnedEpoch)
	}
	if p.Source.Tracked {
		payload = appendBool(appendSourceOffset(payload, &p.Source), p.Following)
	}
	return tx.putOrDelete(bucketSharePartitions, appendGroupOffsetKey(nil, groupOffsetKey{group, k}), payload)
}

// DropSharePartition removes a share group's state in a partition, if there is one.
func (tx *WriteTx) DropSharePartition(group uint64, k LogKey) error {
	return tx.putOrDelete(bucketSharePartitions, appendGroupOffsetKey(nil, groupOffsetKey{group, k}), nil)
}

// decodeSharePartition reverses the encoding in PutSharePartition. Runs is not copied from payload.
func decodeSharePartition(key, payload []byte) (SharePartition, error) {
	r := rowReader{buf: payload}
	p := SharePartition{HolderEpoch: r.int(), Sequence: r.int(), StartOffset: r.int(), AdvancedAt: r.int(), UnreadSince: r.int()}
	p.Runs = r.bytes(r.uint())
	if len(r.buf) > 0 {
		p.PinnedID = int32(r.int())
		p.PinnedEpoch = r.int()
		// An empty pin is written only as a placeholder before Source, so it cannot be the last field.
		r.bad = r.bad || p.PinnedEpoch < 0 || (p.PinnedEpoch == 0 && len(r.buf) == 0)
	}
	if len(r.buf) > 0 {
		p.Source = readSourceOffset(&r)
		p.Following = r.byte() == 1
	}
	r.bad = r.bad || len(key) != groupOffsetKeySize
	return p, r.done(bucketSharePartitions, key)
}

// sharePartitionValues decodes a payload of the table share_partitions for a dump.
func sharePartitionValues(key, payload []byte) (values, error) {
	p, err := decodeSharePartition(key, payload)
	runs := []values{}
	for r := range p.Runs.From(p.StartOffset) {
		runs = append(runs,
			values{"first_offset": r.FirstOffset, "last_offset": r.LastOffset, "delivery_count": r.DeliveryCount, "finished": r.Finished})
	}
	row := values{
		"holder_epoch": p.HolderEpoch, "sequence": p.Sequence, "start_offset": p.StartOffset,
		"advanced_at": p.AdvancedAt, "unread_since": p.UnreadSince, "runs": runs,
	}
	if p.PinnedEpoch != 0 {
		row["pinned_broker_id"] = p.PinnedID
		row["pinned_broker_epoch"] = p.PinnedEpoch
	}
	if p.Following {
		row["following"] = true
	}
	p.Source.addTo(row)
	return row, err
}

// checkSharePartitions verifies that each row belongs to a share group, has an allocated epoch, and has valid runs.
func (c *checker) checkSharePartitions(shareGroups map[uint64]bool) {
	scanDecoded(c, bucketSharePartitions, groupOffsetKeySize, decodeSharePartition, func(key []byte, p SharePartition) {
		problem := ""
		k := decodeGroupOffsetKey(key)
		switch {
		case !shareGroups[k.group]:
			problem = "there is no such share group"
		case p.HolderEpoch <= int64(k.group) || uint64(p.HolderEpoch) > c.meta.LastEpoch:
			problem = "its holder epoch was never assigned"
		case p.StartOffset < -1 || !p.Runs.Valid(p.StartOffset):
			problem = "its start offset or its runs are invalid"
		default:
			return
		}
		c.problem("share partition %s-%d of group %d: %s", k.log.Topic, k.log.Partition, k.group, problem)
	})
}
