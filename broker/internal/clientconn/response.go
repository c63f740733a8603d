package clientconn

import (
	"encoding/binary"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/memory"
)

// Reply is a handler's promise of a response.
type Reply struct {
	// Wait blocks until the response is ready, and returns nil if none is to be sent. The writer calls it once, after the
	// responses to all earlier requests.
	Wait func() kmsg.Response
	// Latency records the seconds from the arrival of the request until its response is ready. It may be nil.
	Latency prometheus.Observer
}

func readyReply(response kmsg.Response) Reply {
	return Reply{Wait: func() kmsg.Response { return response }}
}

// EncodedResponse is a response that is already encoded in buffers of its own, which are sent without another copy.
type EncodedResponse interface {
	// Buffers returns the header followed by the body, and the size of the body.
	Buffers(header []byte) (_ net.Buffers, size int)
	// Release is called when the buffers are no longer used.
	Release()
}

// pendingResponse is an entry of the writer's queue. Its Reply is zero if the request was dropped.
type pendingResponse struct {
	Reply
	request       kmsg.Request // nil for a bare SASL token
	correlationID int32
	lease         *memory.Lease
	received      time.Time
}

const (
	// writeTimeout closes a connection whose client does not read its responses.
	writeTimeout = 30 * time.Second
	// maxKeptBytes is the size of the largest buffer that a connection keeps between two responses.
	maxKeptBytes = 64 << 10
)

// writeResponses is the writer. It sends the responses in the order of the requests. After an error it keeps draining the
// queue, because each request must release its memory.
func (c *Conn) writeResponses() {
	var buffer []byte
	for pending := c.responses.next(); pending != nil; pending = c.responses.next() {
		var response kmsg.Response
		if pending.Wait != nil {
			response = pending.Wait()
		}
		if response != nil && (pending.request == nil || !c.handler.Withholds(pending.request, response)) {
			if pending.Latency != nil {
				pending.Latency.Observe(time.Since(pending.received).Seconds())
			}
			buffer = c.send(buffer, pending, response)
		}
		pending.lease.Release()
		c.requestDone()
	}
}

// send encodes a response into buffer and writes it. It returns the buffer for the next response.
func (c *Conn) send(buffer []byte, pending *pendingResponse, response kmsg.Response) []byte {
	var parts net.Buffers
	out := buffer[:0]
	if encoded, ok := response.(EncodedResponse); ok {
		defer encoded.Release()
		var size int
		out = appendHeader(out, pending)
		parts, size = encoded.Buffers(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)+size-frameSizeBytes))
	} else if out = appendResponse(out, pending, response); out != nil {
		parts = net.Buffers{out}
	} else {
		c.config.Logger.Error("kafka: cannot encode a response; closing the connection", "request", kmsg.NameForKey(response.Key()))
		c.Close()
	}
	_ = c.socket.SetWriteDeadline(time.Now().Add(writeTimeout))
	// Closing the socket ends the reader too. A disconnected connection stays open, since records with acks=0 may still arrive.
	if _, err := parts.WriteTo(c.socket); err != nil && !c.disconnected.Load() {
		c.Close()
	}
	if cap(out) > maxKeptBytes {
		return buffer
	}
	return out
}

// appendResponse appends the response with its size prefix. It returns nil if the response has a string that the protocol cannot
// encode.
func appendResponse(out []byte, pending *pendingResponse, response kmsg.Response) []byte {
	if token, ok := response.(*bareToken); ok {
		return kbin.AppendBytes(out, token.content)
	}
	response.SetVersion(pending.request.GetVersion())
	if out = response.AppendTo(appendHeader(out, pending)); out == nil {
		return nil
	}
	binary.BigEndian.PutUint32(out, uint32(len(out)-frameSizeBytes))
	return out
}

// appendHeader appends room for the size prefix, and the response header. That of ApiVersions never has tagged fields, because a
// client must read it before it knows the broker's versions.
func appendHeader(out []byte, pending *pendingResponse) []byte {
	out = append(out, make([]byte, frameSizeBytes)...)
	out = kbin.AppendInt32(out, pending.correlationID)
	if pending.request.IsFlexible() && kmsg.Key(pending.request.Key()) != kmsg.ApiVersions {
		out = append(out, 0) // no tagged fields
	}
	return out
}
