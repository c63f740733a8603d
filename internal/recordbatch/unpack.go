package recordbatch

import (
	"encoding/binary"
	"fmt"
)

// maxUnpacked bounds the records of one batch, and with them the memory of an Unpacker.
const maxUnpacked = 1 << 21

// Record is a stored record as consumers see it. Its bytes are valid until its Unpacker is used again.
type Record struct {
	Offset, Timestamp int64
	// Tombstone says that the value is null.
	Tombstone bool

	keyFrom, keyTo int32  // in fields; 0 without a key
	fields         []byte // key, value and headers, as they are encoded
}

// Key is nil only for a record without one.
func (r *Record) Key() []byte {
	if r.keyFrom == 0 {
		return nil
	}
	return r.fields[r.keyFrom:r.keyTo]
}

// Value is nil only for a tombstone.
func (r *Record) Value() []byte {
	at := int(r.keyTo)
	if r.keyFrom == 0 {
		_, at = binary.Varint(r.fields)
	}
	length, n := binary.Varint(r.fields[at:])
	if length < 0 {
		return nil
	}
	return r.fields[at+n:][:length]
}

// Fields returns the key, the value and the headers, as they are encoded.
func (r *Record) Fields() []byte { return r.fields }

// Size is about what the record takes in a batch without compression, and not less.
func (r *Record) Size() int { return len(r.fields) + maxRecordStart }

// Unpacker decodes whole batches into memory that it reuses. Its zero value is ready.
type Unpacker struct {
	decompressed []byte
	records      []Record
}

// Unpack returns the records of a batch that begins at an offset, or ErrUnreadable unless all of them are well-formed and
// in order. Earlier releases stored batches without looking at their records.
func (u *Unpacker) Unpack(b Batch, baseOffset int64) ([]Record, error) {
	if b.Count() > maxUnpacked {
		return nil, fmt.Errorf("%w: the batch has more than %d", ErrTooLarge, maxUnpacked)
	}
	content, err := u.decompress(b)
	if err != nil {
		return nil, err
	}
	r := reader{chunk: content}
	first := b.int64At(atFirstTimestamp)
	before := int64(-1)
	u.records = u.records[:0]
	for range b.Count() {
		start := r.startRecord()
		at := r.at
		keyLength := r.skipField(start.end, -1)
		keyTo := r.at - at
		valueLength := r.skipField(start.end, -1)
		r.checkHeaders(start.end)
		if start.offsetDelta <= before || start.offsetDelta > int64(b.LastDelta()) {
			r.malformed("record offset deltas are out of order")
		}
		if r.err != nil {
			return nil, r.err
		}
		record := Record{
			Offset:    baseOffset + start.offsetDelta,
			Timestamp: first + start.timestampDelta,
			Tombstone: valueLength < 0,
			fields:    content[at:r.at],
		}
		if keyLength >= 0 {
			record.keyFrom = int32(keyTo) - int32(keyLength)
			record.keyTo = int32(keyTo)
		}
		if b.HasAppendTime() {
			record.Timestamp = b.MaxTimestamp()
		}
		u.records = append(u.records, record)
		before = start.offsetDelta
	}
	if r.more() {
		r.malformed(trailingBytes)
	}
	return u.records, r.err
}

func (u *Unpacker) decompress(b Batch) ([]byte, error) {
	if b.attributes()&codecBits == codecNone {
		return b[HeaderBytes:], nil
	}
	u.decompressed = u.decompressed[:0]
	err := b.read(func(r *reader) error {
		for ; r.more(); r.at = len(r.chunk) {
			u.decompressed = append(u.decompressed, r.chunk...)
		}
		return r.err
	})
	return u.decompressed, err
}
