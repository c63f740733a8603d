package recordbatch

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
)

// What an Unpacker holds at a time.
const (
	maxUnpackedRecords = 1 << 18
	maxUnpackedBytes   = MaxPartBytes
)

// ErrOverBudget means that a batch is too large for Unpack. Stream and Portion can read it.
var ErrOverBudget = errors.New("the records are too large to hold in memory")

// Record is a stored record as consumers see it. Its bytes are valid until its Unpacker is used again.
type Record struct {
	Offset, Timestamp int64
	// Tombstone says that the value is null.
	Tombstone bool
	// Oversize marks a record of over MaxPartBytes. It has no headers and an empty or null value, and ends in a digest of those. A key of
	// that size is a digest too. So it can be compared like any other, but only Filter and Extract can copy it.
	Oversize bool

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

// Unpacker decodes batches into bounded memory that it reuses. Its zero value is ready.
type Unpacker struct {
	content []byte
	records []Record
	room    []byte // of the record that is being streamed
}

// Unpack returns the records of a batch that begins at an offset, or ErrUnreadable unless all of them are well-formed and
// in order. Earlier releases stored batches without looking at their records.
func (u *Unpacker) Unpack(b Batch, baseOffset int64) ([]Record, error) {
	if b.Count() > maxUnpackedRecords {
		return nil, fmt.Errorf("%w: there are %d", ErrOverBudget, b.Count())
	}
	content, err := u.decompress(b)
	if errors.Is(err, ErrExceedsLimit) || len(content) > maxUnpackedBytes {
		return nil, fmt.Errorf("%w: they have over %d bytes", ErrOverBudget, maxUnpackedBytes)
	}
	if err != nil {
		return nil, err
	}
	r := reader{chunk: content}
	u.records = u.records[:0]
	b.walk(&r, baseOffset, baseOffset, func(at place) bool {
		u.records = append(u.records, r.record(at))
		return true
	})
	r.checkEnd()
	if r.err != nil {
		return nil, r.err
	}
	return u.records, nil
}

func (u *Unpacker) decompress(b Batch) ([]byte, error) {
	if !b.IsCompressed() {
		return b[HeaderBytes:], nil
	}
	out := boundedBuffer{u.content[:0], maxUnpackedBytes}
	err := b.writeRecords(&out)
	u.content = out.bytes
	return out.bytes, err
}

// record reads the fields of a record from a reader that has only one chunk.
func (r *reader) record(at place) Record {
	from := r.at
	keyLength := r.skipField(at.end, -1)
	keyTo := r.at - from
	valueLength := r.skipField(at.end, -1)
	r.checkHeaders(at.end)
	record := Record{Offset: at.offset, Timestamp: at.timestamp, Tombstone: valueLength < 0, fields: r.chunk[from:r.at]}
	if keyLength >= 0 {
		record.keyFrom = int32(keyTo) - int32(keyLength)
		record.keyTo = int32(keyTo)
	}
	return record
}

// Stream calls fn with the records of a batch of any size, from an offset on, until it returns false. A record is valid during the
// call, in which fn may wait. An error may follow some records.
func (u *Unpacker) Stream(b Batch, baseOffset, from int64, fn func(*Record) bool) error {
	return u.stream(b, baseOffset, from, true, fn)
}

// Portion returns as many records from an offset on as fit into the memory of Unpack, and whether more follow. If so, it returns some.
func (u *Unpacker) Portion(b Batch, from int64) (_ []Record, more bool, _ error) {
	u.content = u.content[:0]
	u.records = u.records[:0]
	held := 0
	err := u.stream(b, b.BaseOffset(), from, false, func(r *Record) bool {
		held += len(r.fields)
		more = len(u.records) == maxUnpackedRecords || (len(u.records) > 0 && held > maxUnpackedBytes)
		if !more {
			u.content = append(u.content, r.fields...)
			u.records = append(u.records, *r)
		}
		return !more
	})
	rest := u.content // which has stopped moving
	for i := range u.records {
		size := len(u.records[i].fields)
		u.records[i].fields = rest[:size]
		rest = rest[size:]
	}
	return u.records, more, err
}

func (u *Unpacker) stream(b Batch, baseOffset, from int64, mayWait bool, fn func(*Record) bool) error {
	var record Record
	return b.readWith(mayWait, func(r *reader) error {
		complete := b.walk(r, baseOffset, from, func(at place) bool {
			record = u.readRecord(r, at)
			return r.err == nil && fn(&record)
		})
		if complete {
			r.checkEnd()
		}
		return r.err
	})
}

func (u *Unpacker) readRecord(r *reader, at place) Record {
	size := at.end - r.position()
	if size > maxUnpackedBytes {
		return u.readOversize(r, at)
	}
	fields := reader{chunk: r.take(size, at.end, &u.room)}
	record := fields.record(place{at.offset, at.timestamp, size})
	if fields.err != nil {
		r.fail(fields.err)
	}
	return record
}

func (u *Unpacker) readOversize(r *reader, at place) Record {
	record := Record{Offset: at.offset, Timestamp: at.timestamp, Oversize: true}
	digest := sha256.New()
	var key []byte
	length := r.fieldLength(at.end, -1)
	if length > MaxPartBytes {
		r.copyTo(digest, length)
		key = digest.Sum(nil)
		length = sha256.Size
	} else if length >= 0 {
		key = r.take(length, at.end, &u.room)
	}
	fields := append(binary.AppendVarint(nil, length), key...)
	if length >= 0 {
		record.keyFrom = int32(len(fields) - len(key))
		record.keyTo = int32(len(fields))
	}
	length = r.fieldLength(at.end, -1)
	record.Tombstone = length < 0
	digest.Write(binary.AppendVarint(nil, length))
	r.copyTo(digest, at.end-r.position())
	record.fields = digest.Sum(append(binary.AppendVarint(fields, min(length, 0)), 0))
	return record
}
