package store

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/bits"
	"sync"

	"github.com/zeebo/xxh3"
)

// Digest is a checksum of the whole state, with which replicas are compared: the 128-bit sum of the hashes of all
// logical rows.
//
// Invariant: every write of a logical row subtracts the hash of the old row and adds that of the new one. A sum does
// not depend on the order of writes, and keeping it current costs only the rows that change. The hash is fast but not
// cryptographic, so the digest detects accidents, not attacks.
type Digest struct{ hi, lo uint64 }

func (d Digest) String() string { return fmt.Sprintf("%016x%016x", d.hi, d.lo) }

// MarshalText returns the same 32 hex digits as String.
func (d Digest) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText parses the output of String.
func (d *Digest) UnmarshalText(text []byte) error {
	var b [16]byte
	if n, err := hex.Decode(b[:], text); err != nil || n != len(b) {
		return fmt.Errorf("%q is not a digest", text)
	}
	d.hi = binary.BigEndian.Uint64(b[:])
	d.lo = binary.BigEndian.Uint64(b[8:])
	return nil
}

func (d Digest) bytes() (b [16]byte) {
	binary.BigEndian.PutUint64(b[:], d.hi)
	binary.BigEndian.PutUint64(b[8:], d.lo)
	return b
}

func (d *Digest) add(h Digest) {
	var carry uint64
	d.lo, carry = bits.Add64(d.lo, h.lo, 0)
	d.hi, _ = bits.Add64(d.hi, h.hi, carry)
}

func (d *Digest) sub(h Digest) {
	var borrow uint64
	d.lo, borrow = bits.Sub64(d.lo, h.lo, 0)
	d.hi, _ = bits.Sub64(d.hi, h.hi, borrow)
}

// rowHash returns the hash of a logical row. The bucket is the seed, so that equal rows of two buckets hash
// differently. The key's length is included, so that the boundary between key and payload is unambiguous.
func rowHash(b bucket, key, payload []byte) Digest {
	var room [256]byte
	buf := binary.AppendUvarint(room[:0], uint64(len(key)))
	buf = append(buf, key...)
	if len(buf)+len(payload) > cap(buf) {
		return longRowHash(b, buf, payload)
	}
	h := xxh3.Hash128Seed(append(buf, payload...), uint64(b))
	return Digest{hi: h.Hi, lo: h.Lo}
}

var longRows = sync.Pool{New: func() any { return new([]byte) }}

// longRowHash is rowHash for a row that does not fit on the stack. It uses a pooled buffer, because otherwise every
// chunk of inline records would create its own size in garbage.
func longRowHash(b bucket, head, payload []byte) Digest {
	buf := longRows.Get().(*[]byte)
	defer longRows.Put(buf)
	*buf = append(append((*buf)[:0], head...), payload...)
	h := xxh3.Hash128Seed(*buf, uint64(b))
	return Digest{hi: h.Hi, lo: h.Lo}
}

// batchHash hashes one batch by its content, so that the digest does not depend
// on how batches are packed into blocks.
func batchHash(logID uint64, b *Batch) Digest {
	var buf [82]byte
	for i, v := range [9]uint64{
		logID, b.ID, uint64(b.BaseOffset), uint64(b.LastOffset), b.FileID, uint64(b.ByteOffset), uint64(b.ByteSize),
		uint64(b.LogAppendTimestamp), uint64(b.BatchMaxTimestamp),
	} {
		binary.LittleEndian.PutUint64(buf[i*8:], v)
	}
	buf[72] = byte(b.Magic)
	buf[73] = byte(b.TimestampType)
	row := buf[:74]
	if b.AppendedFrom != 0 {
		row = binary.LittleEndian.AppendUint64(row, uint64(b.AppendedFrom))
	}
	h := xxh3.Hash128Seed(row, uint64(bucketBatches))
	return Digest{hi: h.Hi, lo: h.Lo}
}

// DigestOf recomputes the digest from all logical rows. The result equals the incrementally maintained Meta().Digest
// unless the file is corrupt.
func DigestOf(tx *ReadTx) (Digest, error) {
	if tx.write != nil {
		tx.write.flush()
	}
	var d Digest
	for b := range bucket(bucketCount) {
		if !bucketTable[b].logical {
			continue
		}
		err := tx.scan(b, nil, func(key, payload []byte) (bool, error) { return true, d.addRow(b, key, payload) })
		if err != nil {
			return Digest{}, err
		}
	}
	return d, nil
}

// addRow adds a stored row to the digest: a block batch by batch, any other logical row as a whole, and an index row
// not at all.
func (d *Digest) addRow(b bucket, key, payload []byte) error {
	switch {
	case b == bucketBatches:
		return d.addBlock(key, payload)
	case bucketTable[b].logical:
		d.add(rowHash(b, key, payload))
	}
	return nil
}

// addBlock adds the hash of each batch in a block to the digest.
func (d *Digest) addBlock(key, payload []byte) error {
	if len(key) != batchKeySize {
		return corrupt(bucketBatches, key, "wrong length of key")
	}
	logID, _ := decodeBatchKey(key)
	r := newBlockReader(key, payload)
	for r.next() {
		d.add(batchHash(logID, &r.batch))
	}
	return r.err()
}
