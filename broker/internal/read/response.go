package read

import (
	"encoding/binary"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
)

// Response is an encoded response to a Fetch or a ShareFetch, without its header. It has its own copy of the records, so that
// a client that reads slowly pins nothing in the cache. kmsg would copy them a second time.
type Response struct {
	kmsg.FetchResponse // has the version only
	reader             *Reader
	chunks             []*chunk
	size               int
	records            int64
}

const chunkBytes = 32 << 10

type chunk [chunkBytes]byte

var chunks = sync.Pool{New: func() any { return new(chunk) }}

// Buffers returns the header followed by the response, and the size without the header. They are valid until Release.
func (r *Response) Buffers(header []byte) (buffers net.Buffers, size int) {
	buffers = append(make(net.Buffers, 0, len(r.chunks)+1), header)
	for i, c := range r.chunks {
		buffers = append(buffers, c[:min(r.size-i*chunkBytes, chunkBytes)])
	}
	return buffers, r.size
}

// Size is that of the encoded response.
func (r *Response) Size() int { return r.size }

// SetThrottle sets the throttle time, which is the first field in every version.
func (r *Response) SetThrottle(millis int32) {
	binary.BigEndian.PutUint32(r.chunks[0][:], uint32(millis))
}

// AppendTo implements kmsg.Response.
func (r *Response) AppendTo(out []byte) []byte {
	buffers, _ := r.Buffers(nil)
	for _, b := range buffers {
		out = append(out, b...)
	}
	return out
}

// Release gives back the response's memory.
func (r *Response) Release() {
	for _, c := range r.chunks {
		chunks.Put(c)
	}
	r.reader.responseBytes.Add(-r.records)
	r.chunks = nil
	r.size = 0
	r.records = 0
}

// NewResponse returns an empty response, which counts that many bytes of records until it is released.
func (r *Reader) NewResponse(version int16, recordBytes int64) *Response {
	response := &Response{reader: r, records: recordBytes}
	response.Version = version
	if recordBytes > 0 {
		r.responseBytes.Add(recordBytes)
		r.metrics.fetched.Add(float64(recordBytes))
	}
	return response
}

// Append copies encoded fields to the end of the response.
func (r *Response) Append(b []byte) {
	for len(b) > 0 {
		if r.size == len(r.chunks)*chunkBytes {
			r.chunks = append(r.chunks, chunks.Get().(*chunk))
		}
		n := copy(r.chunks[len(r.chunks)-1][r.size%chunkBytes:], b)
		r.size += n
		b = b[n:]
	}
}

// The versions of Fetch that add something to the response.
const (
	firstLogStart         = 5
	firstSessions         = 7
	firstPreferredReplica = 11
	firstNodeEndpoints    = 16
)

// encoder writes the fields of a response into buf, and moves them to the chunks before records and after each partition.
type encoder struct {
	*Response
	buf       []byte
	flexible  bool
	isolation isolation
	leaders   currentLeaders
}

// encode builds the response, and records in each partition the offsets that were sent.
func (r *Reader) encode(
	request *kmsg.FetchRequest, code int16, sessionID int32, partitions []*partition, leaders currentLeaders,
) *Response {
	var recordBytes int64
	for _, p := range partitions {
		recordBytes += int64(p.size)
	}
	response := r.NewResponse(request.Version, recordBytes)
	var room [128]byte
	e := encoder{response, room[:0], request.IsFlexible(), isolationOf(request.IsolationLevel), leaders}
	e.buf = kbin.AppendInt32(e.buf, 0) // throttle time
	if e.Version >= firstSessions {
		e.buf = kbin.AppendInt32(kbin.AppendInt16(e.buf, code), sessionID)
	}
	group := byTopic
	if isFull(request) {
		group = byAdjacentTopic
	}
	topics := group(partitions)
	e.length(len(topics))
	for _, some := range topics {
		e.topic(some)
	}
	e.endResponse()
	return response
}

// byAdjacentTopic keeps the order of all partitions, so a topic that the request has named twice appears twice.
func byAdjacentTopic(partitions []*partition) (topics [][]*partition) {
	first := 0
	for i, p := range partitions {
		if i+1 == len(partitions) || partitions[i+1].topic != p.topic {
			topics = append(topics, partitions[first:i+1])
			first = i + 1
		}
	}
	return topics
}

// byTopic keeps the order of each topic's partitions, and of the topics' first ones.
func byTopic(partitions []*partition) (topics [][]*partition) {
	places := map[*topic]int{}
	for _, p := range partitions {
		at, ok := places[p.topic]
		if !ok {
			at = len(topics)
			topics = append(topics, nil)
			places[p.topic] = at
		}
		topics[at] = append(topics[at], p)
	}
	return topics
}

func (e *encoder) topic(partitions []*partition) {
	switch t := partitions[0].topic; {
	case e.Version >= firstTopicIDs:
		e.buf = append(e.buf, t.id[:]...)
	case e.flexible:
		e.buf = kbin.AppendCompactString(e.buf, t.name)
	default:
		e.buf = kbin.AppendString(e.buf, t.name)
	}
	e.length(len(partitions))
	for _, p := range partitions {
		e.partition(p)
	}
	e.endStruct()
}

func (e *encoder) partition(p *partition) {
	p.sentHighWatermark = p.highWatermark
	p.sentLastStable = p.lastStable
	p.sentLogStart = p.logStart
	p.sentCode = p.code
	if p.code != 0 {
		p.sentHighWatermark = -1 // so that the client is told when the error is over
	}
	e.buf = kbin.AppendInt16(kbin.AppendInt32(e.buf, p.index), p.code)
	e.buf = kbin.AppendInt64(kbin.AppendInt64(e.buf, p.highWatermark), p.lastStable)
	if e.Version >= firstLogStart {
		e.buf = kbin.AppendInt64(e.buf, p.logStart)
	}
	e.abortedTransactions(p)
	if e.Version >= firstPreferredReplica {
		replica := int32(-1)
		if p.preferred != nil && p.code == 0 {
			replica = p.preferred.ID
		}
		e.buf = kbin.AppendInt32(e.buf, replica)
	}
	e.length(p.size)
	for _, b := range p.batches {
		e.batch(b, p.epochs.At(b.offset))
	}
	e.endPartition(p)
}

func (e *encoder) batch(b placedBatch, leaderEpoch int32) {
	copied := recordbatch.HeaderBytes
	if b.appendTime >= 0 { // the checksum changes with the time
		copied = len(b.Batch)
	}
	at := len(e.buf)
	e.buf = append(e.buf, b.Batch[:copied]...)
	placed := recordbatch.Batch(e.buf[at:])
	placed.Place(b.offset, leaderEpoch)
	if b.appendTime >= 0 {
		placed.Stamp(b.appendTime)
	}
	e.flush()
	e.Append(b.Batch[copied:])
}

// length is that of an array or of bytes; -1 is null.
func (e *encoder) length(n int) {
	if e.flexible {
		e.buf = kbin.AppendUvarint(e.buf, uint32(n+1))
	} else {
		e.buf = kbin.AppendInt32(e.buf, int32(n))
	}
}

func (e *encoder) endStruct() {
	if e.flexible {
		e.buf = append(e.buf, 0) // no tagged fields
	}
	e.flush()
}

func (e *encoder) flush() {
	e.Append(e.buf)
	e.buf = e.buf[:0]
}
