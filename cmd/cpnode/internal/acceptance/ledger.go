package acceptance

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"slices"

	"github.com/cpnode/cpnode/store"
)

const (
	partitions     = 3
	partitionsFlag = "3"
	valueBytes     = 1000
	// valueMarker begins every value. It locates a record within an object, and keeps a table from taking the value for a schema ID.
	valueMarker = "cpnode-acceptance "
)

// valueOf returns the value of the record with a serial number. The bytes are random, so that no compression spares the store.
func valueOf(serial uint64) []byte {
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], serial)
	value := make([]byte, valueBytes)
	_, _ = rand.NewChaCha8(seed).Read(value) // it never fails
	copy(value, valueMarker)
	return value
}

// ledger has each acknowledged record of a topic, by partition. The test is the only producer and is idempotent, so the topic must
// contain exactly these records, at consecutive offsets except for the offset gap of each restore.
type ledger [partitions]struct {
	records  []ledgerRecord // by offset
	end      int64          // the offset after the last record
	restored bool           // the cluster was restored after the last record
}

type ledgerRecord struct {
	offset int64
	serial uint64
}

func (l *ledger) count() (records int) {
	for i := range l {
		records += len(l[i].records)
	}
	return records
}

// expectGaps records that the cluster was restored, so that the next record of each partition must follow an offset gap.
func (l *ledger) expectGaps() {
	for i := range l {
		l[i].restored = true
	}
}

// acknowledge adds a record. A lower offset than expected means that earlier records were lost, and a higher one means duplicates.
func (l *ledger) acknowledge(partition int32, offset int64, serial uint64) error {
	p := &l[partition]
	switch {
	case p.restored && offset-p.end < store.MinOffsetGap:
		return failf(reasonRecordsDiffer, "partition %d: a new record got offset %d, without a gap after %d", partition, offset, p.end)
	case !p.restored && offset != p.end:
		return failf(reasonRecordsDiffer, "partition %d: a new record got offset %d instead of %d", partition, offset, p.end)
	}
	p.records = append(p.records, ledgerRecord{offset, serial})
	p.end = offset + 1
	p.restored = false
	return nil
}

// contains reports whether a record with this value was acknowledged at this position.
func (l *ledger) contains(partition int32, offset int64, value []byte) bool {
	if partition < 0 || partition >= partitions {
		return false
	}
	records := l[partition].records
	i, found := slices.BinarySearchFunc(records, offset, func(r ledgerRecord, offset int64) int { return cmp.Compare(r.offset, offset) })
	return found && bytes.Equal(value, valueOf(records[i].serial))
}

// replay compares the records that a consumer receives with a ledger.
type replay struct {
	ledger    *ledger
	delivered [partitions]int // the number of records
}

func (r *replay) add(partition int32, offset int64, value []byte) error {
	if !r.ledger.contains(partition, offset, value) {
		return failf(reasonRecordsDiffer, "partition %d, offset %d: the record is not the one that was acknowledged", partition, offset)
	}
	expected := r.ledger[partition].end
	if unread := r.ledger[partition].records[r.delivered[partition]:]; len(unread) > 0 {
		expected = unread[0].offset
	}
	if offset != expected {
		return failf(reasonRecordsDiffer, "partition %d: offset %d was delivered instead of %d", partition, offset, expected)
	}
	r.delivered[partition]++
	return nil
}
