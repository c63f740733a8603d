package ops

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"sync"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/cpnode/cpnode/store"
)

// Entry is one decoded log entry:
//
//	| version 1 | CRC-32C 4 over what follows | msgpack [v, op, now_ms, command] |
//
// The leading version covers the frame, v the layout of the commands.
type Entry struct {
	NowMs   int64 // the proposer's clock, Unix ms
	Command Command
}

const (
	entryVersion   = 1
	commandVersion = 1
	entryHeader    = 5
	entryFields    = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrEntry is wrapped by every error of Decode: the entry cannot be applied by
// this release, and a node that meets it in its log must stop.
var ErrEntry = errors.New("cannot decode log entry")

var entryBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// Encode is the log entry of a command proposed at nowMs.
func Encode(cmd Command, nowMs int64) ([]byte, error) {
	buf := entryBuffers.Get().(*bytes.Buffer)
	defer entryBuffers.Put(buf)
	buf.Reset()
	buf.Write([]byte{entryVersion, 0, 0, 0, 0})
	enc := msgpack.GetEncoder()
	defer msgpack.PutEncoder(enc)
	enc.Reset(buf)
	enc.UseCompactInts(true)
	if err := (logWriter{enc}).entry(cmd, nowMs); err != nil {
		return nil, fmt.Errorf("encode %s: %w", cmd.Op(), err)
	}
	entry := bytes.Clone(buf.Bytes())
	binary.BigEndian.PutUint32(entry[1:], crc32.Checksum(entry[entryHeader:], castagnoli))
	return entry, nil
}

// Decode reads a log entry. The result shares no memory with data.
func Decode(data []byte) (Entry, error) { return decode(data, true) }

// Peek returns the operation and the time of a log entry, without decoding its command.
func Peek(data []byte) (op string, nowMs int64, err error) {
	e, err := decode(data, false)
	if err != nil {
		return "", 0, err
	}
	return e.Command.Op(), e.NowMs, nil
}

func decode(data []byte, fields bool) (Entry, error) {
	switch {
	case len(data) < entryHeader:
		return Entry{}, fmt.Errorf("%w: %d bytes", ErrEntry, len(data))
	case data[0] != entryVersion:
		return Entry{}, fmt.Errorf("%w: version %d, this version supports %d", ErrEntry, data[0], entryVersion)
	case crc32.Checksum(data[entryHeader:], castagnoli) != binary.BigEndian.Uint32(data[1:]):
		return Entry{}, fmt.Errorf("%w: checksum mismatch", ErrEntry)
	}
	in := &input{data: data[entryHeader:]}
	dec := msgpack.GetDecoder()
	defer msgpack.PutDecoder(dec)
	dec.Reset(in)
	r := logReader{dec: dec, in: in}
	e, err := r.entry(fields)
	switch {
	case errors.Is(err, io.EOF):
		err = io.ErrUnexpectedEOF
	case err == nil && fields && in.Len() > 0:
		err = errors.New("trailing bytes")
	}
	if err != nil {
		return Entry{}, fmt.Errorf("%w: %w", ErrEntry, err)
	}
	return e, nil
}

func (w logWriter) entry(cmd Command, nowMs int64) error {
	if err := errors.Join(w.EncodeArrayLen(entryFields), w.EncodeInt(commandVersion), w.EncodeString(cmd.Op()), w.EncodeInt(nowMs)); err != nil {
		return err
	}
	return w.fields(cmd.fields())
}

func (r *logReader) entry(fields bool) (e Entry, err error) {
	if _, err := r.fieldCount(entryFields, entryFields); err != nil {
		return e, err
	}
	version, err := r.dec.DecodeInt64()
	if err != nil {
		return e, err
	}
	name, err := r.bytes()
	if err != nil {
		return e, err
	}
	if e.NowMs, err = r.dec.DecodeInt64(); err != nil {
		return e, err
	}
	if version != commandVersion {
		return e, fmt.Errorf("command version %d, this version supports %d", version, commandVersion)
	}
	op, ok := Lookup(string(name))
	if !ok || !op.IsWrite() {
		return e, fmt.Errorf("unknown operation %q", name)
	}
	if e.Command = op.NewCommand(); !fields {
		return e, nil
	}
	return e, r.fields(e.Command.fields())
}

// Apply carries out one entry. The clock it uses is the larger of the entry's
// and the state's, and moves the state's when the entry changed something: one
// that was refused, or that came after another like it, leaves no trace.
func Apply(tx *store.WriteTx, e Entry) (any, error) {
	nowMs := max(e.NowMs, tx.Meta().LastClockMs)
	before := tx.Changes()
	result, err := e.Command.Apply(tx, nowMs)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", e.Command.Op(), err)
	}
	if tx.Changes() != before {
		tx.SetClock(nowMs)
	}
	return result, nil
}
