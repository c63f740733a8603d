package broker

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

// fetched is the answer to a fetch. Records are nearly all that a broker moves, so large batches are
// sent from where the reader has them. Only their headers are copied.
type fetched struct {
	*kmsg.FetchResponse
	chosen []chosenBatch // those of a partition are in the order of their offsets
	bytes  int           // of all
	apart  []apart       // in the order of the frame
	broker *Broker
}

// apart is what follows after so many bytes of a frame, and is not in it.
type apart struct {
	after   int
	records []byte // not to be changed
}

// apartBytes is the least that is worth a part of its own.
const apartBytes = 8 << 10

// chosenBatch is a batch that an answer holds, as it is stored.
type chosenBatch struct {
	part    *fetchedPart
	records recordbatch.Batch // not to be changed
	offset  int64
	row     *ops.FoundBatch
}

// recordsMark stands for the records of a partition while the rest of an answer is encoded.
// Nobody else knows it, so it is in no name.
var recordsMark = []byte(rand.Text())

// flexibleFetch is the first version with lengths of as many bytes as they need.
const flexibleFetch = 12

// AppendTo implements kmsg.Response, but for the records that parts has.
func (f *fetched) AppendTo(out []byte) []byte {
	// Marks are filled from the first to the last, and a partition whose object had gone was read after the others.
	slices.SortStableFunc(f.chosen, func(a, b chosenBatch) int { return a.part.place - b.part.place })
	for _, c := range f.chosen {
		c.part.answer.RecordBatches = recordsMark
	}
	rest := f.FetchResponse.AppendTo(nil)
	out = slices.Grow(out, len(rest)+f.copied())
	for chosen := f.chosen; len(chosen) > 0; {
		part := chosen[0].part
		at := bytes.Index(rest, recordsMark)
		if f.GetVersion() < flexibleFetch {
			out = kbin.AppendInt32(append(out, rest[:at-4]...), int32(part.bytes))
		} else {
			out = kbin.AppendUvarint(append(out, rest[:at-1]...), uint32(part.bytes)+1)
		}
		rest = rest[at+len(recordsMark):]
		for len(chosen) > 0 && chosen[0].part == part {
			out, chosen = f.add(out, &chosen[0]), chosen[1:]
		}
	}
	return append(out, rest...)
}

// copied is how much of the batches goes into the frame.
func (f *fetched) copied() (bytes int) {
	for i := range f.chosen {
		if c := &f.chosen[i]; c.isApart() {
			bytes += recordbatch.HeaderBytes
		} else {
			bytes += len(c.records)
		}
	}
	return bytes
}

func (f *fetched) add(out []byte, c *chosenBatch) []byte {
	if !c.isApart() {
		return c.appendTo(out)
	}
	at := len(out)
	out = append(out, c.records[:recordbatch.HeaderBytes]...)
	recordbatch.Batch(out[at:]).Place(c.offset)
	f.apart = append(f.apart, apart{len(out), c.records[recordbatch.HeaderBytes:]})
	return out
}

// parts is a frame with the records that it lacks, and its size at the front.
func (f *fetched) parts(frame []byte) net.Buffers {
	parts, from, size := make(net.Buffers, 0, 2*len(f.apart)+1), 0, len(frame)
	for _, a := range f.apart {
		parts = append(parts, frame[from:a.after], a.records)
		from, size = a.after, size+len(a.records)
	}
	binary.BigEndian.PutUint32(frame, uint32(size-frameSizeBytes))
	return append(parts, frame[from:])
}

// isApart is false for a batch that gets the time of its append: its checksum changes with it.
func (c *chosenBatch) isApart() bool { return len(c.records) >= apartBytes && c.row.TimestampType != 1 }

func (c *chosenBatch) appendTo(out []byte) []byte {
	at := len(out)
	out = append(out, c.records...)
	placed := recordbatch.Batch(out[at:])
	if placed.Place(c.offset); c.row.TimestampType == 1 {
		placed.Stamp(c.row.LogAppendTimestamp)
	}
	return out
}

// sent gives back what the answer held of the broker's room for answers.
func (f *fetched) sent() { f.broker.answering.Add(-int64(f.bytes)) }
