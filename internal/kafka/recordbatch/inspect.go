package recordbatch

import "encoding/binary"

// HeadBytes is the most that an Inspector is shown of a field.
const HeadBytes = 64

// Inspection has the inspectors of keys and of values. Either may be nil.
type Inspection struct{ Key, Value *Inspector }

// Inspector is shown the beginning of each key or value that is not null, in the pass that validates the batch. So a compressed batch
// is decompressed only once.
type Inspector struct {
	header  string
	inspect func(record int32, head []byte, inHeader bool)

	// The prefix of SkipPrefix, as the first bytes of a little-endian word.
	word, mask uint64
	length     int

	room *[HeadBytes]byte // for the head of a record that spans chunks
}

// NewInspector returns one that calls inspect. If a record has the named header, the value of its last such header takes the place of
// the field. head is valid during the call, in which inspect must neither wait nor read another batch.
func NewInspector(header string, inspect func(record int32, head []byte, inHeader bool)) *Inspector {
	return &Inspector{header: header, inspect: inspect, word: 1} // which no word equals under an empty mask
}

// SkipPrefix says that fields with this prefix need no further call, in place of the previous one. It is only a hint.
func (p *Inspector) SkipPrefix(prefix []byte) {
	var word [8]byte
	if len(prefix) > len(word) {
		return
	}
	p.length = copy(word[:], prefix)
	p.word = binary.LittleEndian.Uint64(word[:])
	p.mask = 1<<(8*p.length) - 1
}

// span is where a field lies in the chunk. The length is -1 for null.
type span struct{ at, length int }

// skips is small enough to be inlined. It is all that most records cost.
func (p *Inspector) skips(chunk []byte, field span) bool {
	if p == nil {
		return true
	}
	return field.length >= p.length && field.at+8 <= len(chunk) && binary.LittleEndian.Uint64(chunk[field.at:])&p.mask == p.word
}

// show is for a record without headers.
func (p *Inspector) show(record int32, chunk []byte, field span) {
	if field.length >= 0 {
		p.inspect(record, chunk[field.at:][:min(field.length, HeadBytes)], false)
	}
}

// inspected is a key or a value of the record that is being read.
type inspected struct {
	inspector *Inspector // nil if nobody inspects the field, or if it is null
	head      []byte
	inHeader  bool
}

func (f *inspected) isNamedBy(header []byte) bool {
	return f.inspector != nil && string(header) == f.inspector.header
}

func (f *inspected) show(record int32) {
	if f.inspector != nil {
		f.inspector.inspect(record, f.head[:min(len(f.head), HeadBytes)], f.inHeader)
	}
}

// inspectFields is checkFields with an inspection.
func (r *reader) inspectFields(in *Inspection, record int32, end int64) (keyless bool) {
	if last := end - r.before; r.err == nil && last <= int64(len(r.chunk)) {
		if keyless, ok := in.commonFields(record, r.chunk[r.at:last]); ok {
			r.at = int(last)
			return keyless
		}
	}
	key := inspected{inspector: in.Key}
	value := inspected{inspector: in.Value}
	if r.keepField(&key, end) < 0 {
		key.inspector = nil
		keyless = true
	}
	if r.keepField(&value, end) < 0 {
		value.inspector = nil
	}
	var room [HeadBytes]byte
	for headers := r.headerCount(); headers > 0 && r.err == nil; headers-- {
		name := r.head(r.fieldLength(end, 0), end, &room)
		switch {
		case key.isNamedBy(name):
			key.inHeader = true
			r.keepField(&key, end)
		case value.isNamedBy(name):
			value.inHeader = true
			r.keepField(&value, end)
		default:
			r.skipField(end, -1)
		}
	}
	if r.position() != end {
		r.malformed(wrongLength)
	}
	if r.err == nil {
		key.show(record)
		value.show(record)
	}
	return keyless
}

// commonFields is inspectFields for a well-formed record that lies within the chunk. For any other it shows nothing. It saves most of
// the time that an inspection adds to a record with headers.
func (in *Inspection) commonFields(record int32, fields []byte) (keyless, ok bool) {
	key, rest := cutField(fields)
	value, rest := cutField(rest)
	if len(rest) == 0 || rest[0]&0x81 != 0 { // the count of headers must be a single byte, and not negative
		return false, false
	}
	keyless = key == nil
	ofKey := inspected{head: key}
	ofValue := inspected{head: value}
	if key != nil {
		ofKey.inspector = in.Key
	}
	if value != nil {
		ofValue.inspector = in.Value
	}
	headers := rest[0] >> 1
	rest = rest[1:]
	for range headers {
		var name, content []byte
		name, rest = cutField(rest)
		content, rest = cutField(rest)
		switch {
		case name == nil:
			return false, false
		case ofKey.isNamedBy(name):
			ofKey = inspected{in.Key, content, true}
		case ofValue.isNamedBy(name):
			ofValue = inspected{in.Value, content, true}
		}
	}
	if rest == nil || len(rest) > 0 {
		return false, false
	}
	ofKey.show(record)
	ofValue.show(record)
	return keyless, true
}

// cutField returns the first field, which is nil for null. rest is nil if the field is malformed, or its length has over three bytes.
func cutField(in []byte) (field, rest []byte) {
	var u uint64
	for i := range min(len(in), 3) {
		u |= uint64(in[i]&0x7f) << (7 * i)
		if in[i] >= 0x80 {
			continue
		}
		rest = in[i+1:]
		switch length := unzigzag(u); {
		case length == -1:
			return nil, rest
		case length >= 0 && length <= int64(len(rest)):
			return rest[:length], rest[length:]
		}
		break
	}
	return nil, nil
}

// keepField is skipField, but keeps the field's head if it is inspected.
func (r *reader) keepField(f *inspected, end int64) (length int64) {
	if f.inspector == nil {
		return r.skipField(end, -1)
	}
	if f.inspector.room == nil {
		f.inspector.room = new([HeadBytes]byte)
	}
	length = r.fieldLength(end, -1)
	f.head = r.head(length, end, f.inspector.room)
	return length
}

// head reads the bytes of a field, and returns the first of them. They are copied into room unless the record ends within this chunk,
// because the next chunk overwrites it.
func (r *reader) head(length, end int64, room *[HeadBytes]byte) []byte {
	if length <= 0 || r.err != nil {
		return nil
	}
	wanted := int(min(length, HeadBytes))
	if end-r.before <= int64(len(r.chunk)) {
		head := r.chunk[r.at:][:wanted]
		r.at += int(length)
		return head
	}
	copied := 0
	for copied < wanted && r.more() {
		n := copy(room[copied:wanted], r.chunk[r.at:])
		r.at += n
		copied += n
	}
	r.skip(length - int64(copied))
	return room[:copied]
}
