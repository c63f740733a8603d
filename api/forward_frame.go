package api

import (
	"encoding/binary"
	"errors"
	"net/netip"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/compression"
	"github.com/cpnode/cpnode/ops"
)

// What one node forwards to another. The call:
//
//	| version 1 | format of the body 1 | format of the answer 1 | length 1 | operation | body |
//
// From ops.AccessLevel on the call has version 2, and the caller between operation and body. A call of version 1 is
// anonymous: a node that is behind, and knows nothing of users yet, cannot lend its own rights to a client.
// Version 3, from ops.InlineCompressionLevel on, is version 2 that accepts an answer of version 2, whose body is compressed.
//
// The answer, from its end, so that the body is encoded in place:
//
//	| body | error code, empty when carried out | index 8 | applied index 8 | length of the code 1 | version 1 |
//
// Only what must be linearizable is forwarded, so there are no read options.
const (
	forwardVersion           = 1
	forwardWithCaller        = 2
	forwardAcceptsCompressed = 3
	forwardCompressedAnswer  = 2
	forwardCallHead          = 4
	forwardAnswerTrail       = 18
)

var errForwardFrame = errors.New("forwarded frame is truncated or has an unsupported version")

func appendCall(dst []byte, version byte, c *wireCall) []byte {
	dst = append(dst, version, byte(c.in), byte(c.out), byte(len(c.op.name)))
	dst = append(dst, c.op.name...)
	if version >= forwardWithCaller {
		dst = appendCaller(dst, c.by)
	}
	return append(dst, c.body...)
}

// parseCall reads a call; op is its operation, which this release may not know.
func parseCall(frame []byte) (op string, c wireCall, err error) {
	if len(frame) < forwardCallHead || frame[0] < forwardVersion || frame[0] > forwardAcceptsCompressed ||
		len(frame) < forwardCallHead+int(frame[3]) {
		return "", c, errForwardFrame
	}
	c.in = wire.Format(frame[1])
	c.out = wire.Format(frame[2])
	if c.in > wire.MsgpackRaw || c.out > wire.MsgpackRaw {
		return "", c, errForwardFrame
	}
	name := frame[forwardCallHead:][:frame[3]]
	c.by = &access.Identity{Port: access.PortHTTP}
	c.body = frame[forwardCallHead+len(name):]
	c.acceptsCompressed = frame[0] == forwardAcceptsCompressed
	if frame[0] >= forwardWithCaller {
		c.body, err = parseCaller(c.body, c.by)
	}
	return string(name), c, err
}

// appendCaller writes | kind 1 | created 8 | password set 8 |, then name, address and hash of the token, each behind
// its length as a varint.
func appendCaller(dst []byte, by *access.Identity) []byte {
	kind := by.Kind
	if kind == access.ByOAuth { // to the leader both are a verified name without a stored user, and every release knows this one
		kind = access.ByCertificate
	}
	dst = append(dst, byte(kind))
	dst = binary.BigEndian.AppendUint64(dst, by.Created)
	dst = binary.BigEndian.AppendUint64(dst, by.PasswordSet)
	for _, text := range [...]string{by.Name, string(by.Host.AsSlice()), by.TokenHash} {
		dst = append(binary.AppendUvarint(dst, uint64(len(text))), text...)
	}
	return dst
}

func parseCaller(frame []byte, by *access.Identity) (rest []byte, err error) {
	const fixed = 17
	if len(frame) < fixed || access.Kind(frame[0]) > access.Node {
		return nil, errForwardFrame
	}
	by.Kind = access.Kind(frame[0])
	by.Created = binary.BigEndian.Uint64(frame[1:])
	by.PasswordSet = binary.BigEndian.Uint64(frame[9:])
	rest = frame[fixed:]
	var texts [3][]byte
	for i := range texts {
		length, n := binary.Uvarint(rest)
		if n <= 0 || length > uint64(len(rest)-n) {
			return nil, errForwardFrame
		}
		texts[i] = rest[n:][:length]
		rest = rest[n:][length:]
	}
	by.Name = string(texts[0])
	by.TokenHash = string(texts[2])
	by.Host, _ = netip.AddrFromSlice(texts[1]) // the owner and the node have none
	return rest, nil
}

func appendAnswer(a wireAnswer) []byte {
	dst := append(a.body, a.code...)
	dst = binary.BigEndian.AppendUint64(dst, a.info.Index)
	dst = binary.BigEndian.AppendUint64(dst, a.info.AppliedIndex)
	if a.compressed {
		return append(dst, byte(len(a.code)), forwardCompressedAnswer)
	}
	return append(dst, byte(len(a.code)), forwardVersion)
}

func parseAnswer(frame []byte) (a wireAnswer, err error) {
	rest := len(frame) - forwardAnswerTrail
	if rest < 0 || (frame[len(frame)-1] != forwardVersion && frame[len(frame)-1] != forwardCompressedAnswer) {
		return a, errForwardFrame
	}
	trail := frame[rest:]
	rest -= int(trail[16])
	if rest < 0 {
		return a, errForwardFrame
	}
	a.code = ops.Code(frame[rest : len(frame)-forwardAnswerTrail])
	a.body = frame[:rest]
	a.info.Index = binary.BigEndian.Uint64(trail)
	a.info.AppliedIndex = binary.BigEndian.Uint64(trail[8:])
	if frame[len(frame)-1] == forwardCompressedAnswer {
		a.body, err = compression.DecompressFrame(a.body)
	}
	return a, err
}
