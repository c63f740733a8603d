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

// Entry is one decoded log entry. Its encoding is:
//
//	| frame version (1 byte) | CRC-32C of the rest (4 bytes) | msgpack [command version, op, now_ms, command] |
//
// The frame version covers this outer layout, and the command version covers the layout of the commands.
type Entry struct {
	NowMs   int64 // the proposer's clock, Unix ms
	Command Command
}

const (
	entryVersion   = 1
	commandVersion = 1
	entryHeader    = 5 // bytes: the frame version and the checksum
	entryFields    = 4 // elements of the msgpack array
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrEntry is wrapped by every error of Decode. It means that this release cannot apply the entry. A node that finds such an
// entry in its log must stop, because skipping it would make its state diverge from that of the other nodes.
var ErrEntry = errors.New("cannot decode log entry")

var entryBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// Encode returns the log entry for a command that is proposed at nowMs.
func Encode(cmd Command, nowMs int64) ([]byte, error) {
	buf := entryBuffers.Get().(*bytes.Buffer)
	defer entryBuffers.Put(buf)
	buf.Reset()
	// Reserve the header. The checksum is filled in below.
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

// Decode parses a log entry. The result shares no memory with data.
func Decode(data []byte) (Entry, error) { return decode(data, true) }

// Peek returns the operation and the time of a log entry, without decoding its command.
func Peek(data []byte) (op string, nowMs int64, err error) {
	e, err := decode(data, false)
	if err != nil {
		return "", 0, err
	}
	return e.Command.Op(), e.NowMs, nil
}

// decode verifies the frame of an entry and parses it. Unless withFields is set, the command has the right type but is left empty.
func decode(data []byte, withFields bool) (Entry, error) {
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
	e, err := r.entry(withFields)
	switch {
	case errors.Is(err, io.EOF):
		err = io.ErrUnexpectedEOF
	case err == nil && withFields && in.Len() > 0:
		err = errors.New("trailing bytes")
	}
	if err != nil {
		return Entry{}, fmt.Errorf("%w: %w", ErrEntry, err)
	}
	return e, nil
}

// entry writes the msgpack array of an entry.
func (w logWriter) entry(cmd Command, nowMs int64) error {
	err := errors.Join(w.EncodeArrayLen(entryFields), w.EncodeInt(commandVersion), w.EncodeString(cmd.Op()), w.EncodeInt(nowMs))
	if err != nil {
		return err
	}
	return w.fields(cmd.fields())
}

// entry reads the msgpack array of an entry. The operation's name selects the type of the command.
func (r *logReader) entry(withFields bool) (e Entry, err error) {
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
	e.Command = op.NewCommand()
	if !withFields {
		return e, nil
	}
	return e, r.fields(e.Command.fields())
}

// Apply executes one log entry and returns the result of its command. An error means that the node must stop.
func Apply(tx *store.WriteTx, e Entry) (any, error) {
	// The time comes from the entry, never from the local clock, so all nodes compute the same state. Taking the maximum keeps
	// the state's clock from running backwards when a new leader's clock is behind that of its predecessor.
	nowMs := max(e.NowMs, tx.Meta().LastClockMs)
	before := tx.Changes()
	result, err := e.Command.Apply(tx, nowMs)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", e.Command.Op(), err)
	}
	// Only an entry that changed a row advances the state's clock. A rejected or duplicate entry thus leaves no trace, just as if
	// the leader's read had made it unnecessary.
	if tx.Changes() != before {
		tx.SetClock(nowMs)
	}
	return result, nil
}
