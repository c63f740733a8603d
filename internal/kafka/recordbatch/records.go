package recordbatch

import (
	"fmt"
	"math"
)

// NoTimestamp is the time of a record that has none.
const NoTimestamp = -1

// A record, with every number a varint. A length of -1 stands for null.
//
//	| length | attributes 1 | timestamp delta | offset delta | key length | key | value length | value |
//	| headers | key length | key | value length | value | ...
type recordStart struct {
	length, end                 int64 // end is the position after the record
	timestampDelta, offsetDelta int64
}

// startRecord reads a record up to its key.
func (r *reader) startRecord() (s recordStart) {
	s.length = r.number(varint)
	s.end = r.position() + s.length
	r.skip(1)
	s.timestampDelta = r.number(varlong)
	s.offsetDelta = r.number(varint)
	if r.position() > s.end {
		r.malformed(wrongLength)
	}
	return s
}

const (
	wrongLength    = "a record's length does not match its fields"
	negativeLength = "a key or value has a negative length"
	trailingBytes  = "trailing bytes after the last record counted in the header"
)

// checkFields reads the rest of a record, which must end where its length says.
func (r *reader) checkFields(end int64) (keyless bool) {
	keyless = r.skipField(end, -1) < 0
	r.skipField(end, -1) // value
	r.checkHeaders(end)
	return keyless
}

// checkHeaders reads the last field of a record.
func (r *reader) checkHeaders(end int64) {
	for headers := r.headerCount(); headers > 0 && r.err == nil; headers-- {
		r.skipField(end, 0) // a header's key is never null
		r.skipField(end, -1)
	}
	if r.position() != end {
		r.malformed(wrongLength)
	}
}

func (r *reader) headerCount() int64 {
	headers := r.number(varint)
	if headers < 0 {
		r.malformed("a record has a negative number of headers")
	}
	return headers
}

// fieldLength is skipField without the skipping.
func (r *reader) fieldLength(end, leastLength int64) (length int64) {
	switch length = r.number(varint); {
	case length < leastLength:
		r.malformed(negativeLength)
	case max(length, 0) > end-r.position():
		r.malformed(wrongLength)
	}
	return length
}

func (r *reader) skipField(end, leastLength int64) (length int64) {
	switch length = r.number(varint); {
	case length < leastLength:
		r.malformed(negativeLength)
	case max(length, 0) > end-r.position():
		r.malformed(wrongLength)
	case length > 0:
		r.skip(length)
	}
	return length
}

// commonRecord is startRecord and checkFields in one pass without calls, for a well-formed record that lies within the
// chunk and has no headers and no number of over four bytes. For any other it reads nothing.
func (r *reader) commonRecord() (s recordStart, key, value span, ok bool) {
	const length, timestampDelta, offsetDelta, keyLength, valueLength = 0, 1, 2, 3, 4
	var numbers [valueLength + 1]int64
	in := r.chunk
	at := r.at
	end := 0
	keyAt := 0
	for i := range numbers {
		if at+4 > len(in) {
			return s, key, value, false
		}
		u := uint64(in[at])
		at++
		if u >= 0x80 {
			u &= 0x7f
			for shift := uint(7); in[at-1] >= 0x80; shift, at = shift+7, at+1 {
				if shift == 4*7 {
					return s, key, value, false
				}
				u |= uint64(in[at]&0x7f) << shift
			}
		}
		n := unzigzag(u)
		numbers[i] = n
		switch i {
		case length:
			end = at + int(n)
			at++ // skips the attributes
		case keyLength:
			keyAt = at
			at += int(max(n, 0))
		case valueLength:
			at += int(max(n, 0))
		}
	}
	if at+1 != end || end > len(in) || in[at] != 0 || min(numbers[keyLength], numbers[valueLength]) < -1 {
		return s, key, value, false
	}
	r.at = end
	key = span{keyAt, int(numbers[keyLength])}
	value = span{at - int(max(numbers[valueLength], 0)), int(numbers[valueLength])}
	return recordStart{numbers[length], r.position(), numbers[timestampDelta], numbers[offsetDelta]}, key, value, true
}

// EachRecord calls fn with the offset and the time of each record, as consumers see them, until it returns false.
// It decompresses no further than that, and checks only what it needs. fn holds up a shared decoder: it must
// neither wait nor read another batch.
func (b Batch) EachRecord(fn func(offset, timestamp int64) bool) error {
	return b.read(func(r *reader) error {
		base := b.BaseOffset()
		first := b.int64At(atFirstTimestamp)
		appendTime := b.HasAppendTime()
		for range b.Count() {
			record := r.startRecord()
			if r.err == nil {
				r.skip(record.end - r.position())
			}
			timestamp := first + record.timestampDelta
			if appendTime {
				timestamp = b.MaxTimestamp()
			}
			if r.err != nil || !fn(base+record.offsetDelta, timestamp) {
				break
			}
		}
		return r.err
	})
}

// Findings is what Validate finds out about a batch's records.
type Findings struct {
	// Max is the largest timestamp, and at least NoTimestamp.
	Max int64
	// Bytes is the size of the records without compression.
	Bytes int64
	// Outside are the first MaxOutside records whose time is out of bounds.
	Outside []RecordTime

	keyless      [MaxOutside]int32 // an array, since most topics take such records and must not pay for a list
	keylessCount int
}

// Keyless are the indexes of the first MaxOutside records without a key. An empty key is a key.
func (f *Findings) Keyless() []int32 { return f.keyless[:f.keylessCount] }

// RecordTime is the timestamp of the record with an index in its batch.
type RecordTime struct {
	Index     int32
	Timestamp int64
}

// MaxOutside keeps the report on a batch small, however many records it has.
const MaxOutside = 16

// Validate reads a producer's batch to its last byte. It fails unless there are exactly as many records as the
// header counts, each well-formed and with the next offset. The times are the records' own, whatever the header's
// timestamp type; a record without one is never out of the bounds earliest and latest, which are inclusive.
// A record of a compressed batch may decompress to maxDecompressed bytes, without its length field.
func (b Batch) Validate(earliest, latest, maxDecompressed int64) (Findings, error) {
	return b.ValidateWith(earliest, latest, maxDecompressed, nil)
}

// ValidateWith is Validate with an inspection of the records, which may be nil.
func (b Batch) ValidateWith(earliest, latest, maxDecompressed int64, in *Inspection) (Findings, error) {
	found := Findings{Max: NoTimestamp}
	if b.attributes()&codecBits == codecNone {
		maxDecompressed = math.MaxInt64
	}
	err := b.read(func(r *reader) error {
		first := b.int64At(atFirstTimestamp)
		for i := range b.Count() {
			record, key, value, ok := r.commonRecord()
			keyless := key.length < 0
			if !ok {
				record = r.startRecord()
			}
			switch {
			case record.length > maxDecompressed:
				r.malformed(fmt.Sprintf("record %d decompresses to %d bytes, and max.decompressed.message.bytes is %d",
					i, record.length, maxDecompressed))
			case ok && in == nil:
			case ok:
				if !in.Key.skips(r.chunk, key) {
					in.Key.show(i, r.chunk, key)
				}
				if !in.Value.skips(r.chunk, value) {
					in.Value.show(i, r.chunk, value)
				}
			case in == nil:
				keyless = r.checkFields(record.end)
			default:
				keyless = r.inspectFields(in, i, record.end)
			}
			if record.offsetDelta != int64(i) {
				r.malformed("record offset deltas are not consecutive from 0")
			}
			if r.err != nil {
				return r.err
			}
			if keyless && found.keylessCount < MaxOutside {
				found.keyless[found.keylessCount] = i
				found.keylessCount++
			}
			t := first + record.timestampDelta
			found.Max = max(found.Max, t)
			if (t < earliest || t > latest) && t != NoTimestamp && len(found.Outside) < MaxOutside {
				found.Outside = append(found.Outside, RecordTime{i, t})
			}
		}
		if r.more() { // which also has the codec verify its checksum
			r.malformed(trailingBytes)
		}
		found.Bytes = r.position()
		return r.err
	})
	return found, err
}
