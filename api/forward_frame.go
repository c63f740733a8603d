package api

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/net/compression"
	"github.com/cpnode/cpnode/ops"
)

// This file has the frames with which a follower forwards a call to the leader. The call is:
//
//	| version 1 | format of the body 1 | format of the response 1 | length 1 | operation | body |
//
// Version 2 has the caller between operation and body.
// Version 3 is version 2 that accepts a response of version 2, whose body is compressed.
// Version 4 is version 2 whose caller says that it is a broker without disks. Only writes have it.
// Version 1 has no caller, and is executed as an anonymous call. This release does not send version 1, but a node of release 0.8.0
// does until that node has received the cluster's state.
//
// The response is parsed from its end, so that its body can be encoded in place:
//
//	| body | error code, empty on success | index 8 | applied index 8 | length of the code 1 | version 1 |
//
// Only writes and linearizable reads are forwarded, so there are no read options.
const (
	forwardVersion            = 1
	forwardWithCaller         = 2
	forwardAcceptsCompressed  = 3
	forwardFromBroker         = 4
	forwardCompressedResponse = 2
	forwardCallHead           = 4
	forwardResponseTrailer    = 18
)

// oauthMark begins the token hash of a caller with an OAuth token, and its groups follow. Such a caller travels with the kind of a
// certificate.
const oauthMark = "oauth"

var errForwardFrame = errors.New("forwarded frame is truncated or has an unsupported version")

// appendCall encodes a forwarded call.
func appendCall(dst []byte, version byte, c *wireCall) []byte {
	dst = append(dst, version, byte(c.in), byte(c.out), byte(len(c.op.name)))
	dst = append(dst, c.op.name...)
	if version >= forwardWithCaller {
		dst = appendCaller(dst, c.identity)
	}
	return append(dst, c.body...)
}

// parseCall decodes a forwarded call. It returns the operation by name, because this release may not know it.
func parseCall(frame []byte) (op string, c wireCall, err error) {
	// The frame must have a whole head, a known version in its first byte, and the operation's name, whose length is in its fourth.
	if len(frame) < forwardCallHead || frame[0] < forwardVersion || frame[0] > forwardFromBroker ||
		len(frame) < forwardCallHead+int(frame[3]) {
		return "", c, errForwardFrame
	}
	c.in = wire.Format(frame[1])
	c.out = wire.Format(frame[2])
	if c.in > wire.MsgpackRaw || c.out > wire.MsgpackRaw {
		return "", c, errForwardFrame
	}
	name := frame[forwardCallHead:][:frame[3]]
	c.identity = &access.Identity{Port: access.PortHTTP}
	c.body = frame[forwardCallHead+len(name):]
	c.acceptsCompressed = frame[0] == forwardAcceptsCompressed
	c.fromBroker = frame[0] == forwardFromBroker
	if frame[0] >= forwardWithCaller {
		c.body, err = parseCaller(c.body, c.identity)
	}
	return string(name), c, err
}

// appendCaller encodes the caller's identity: | kind 1 | created 8 | password set 8 |, and then the name, the address and the hash of
// the token, each after its length as a varint.
func appendCaller(dst []byte, identity *access.Identity) []byte {
	kind := identity.Kind
	tokenHash := identity.TokenHash
	if kind == access.ByOAuth {
		kind = access.ByCertificate
		tokenHash = oauthMark + string(identity.Groups)
	}
	dst = append(dst, byte(kind))
	dst = binary.BigEndian.AppendUint64(dst, identity.Created)
	dst = binary.BigEndian.AppendUint64(dst, identity.PasswordSet)
	for _, text := range [...]string{identity.Name, string(identity.Host.AsSlice()), tokenHash} {
		dst = append(binary.AppendUvarint(dst, uint64(len(text))), text...)
	}
	return dst
}

// parseCaller decodes the identity of a forwarded call's client into identity, and returns the rest of the frame. The encoding is
// the kind in one byte, two 8-byte integers, and then the name, the host and the token hash, each preceded by its length.
func parseCaller(frame []byte, identity *access.Identity) (rest []byte, err error) {
	const fixed = 17
	if len(frame) < fixed || access.Kind(frame[0]) > access.Node {
		return nil, errForwardFrame
	}
	identity.Kind = access.Kind(frame[0])
	identity.Created = binary.BigEndian.Uint64(frame[1:])
	identity.PasswordSet = binary.BigEndian.Uint64(frame[9:])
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
	identity.Name = string(texts[0])
	identity.TokenHash = string(texts[2])
	if groups, isOAuth := strings.CutPrefix(identity.TokenHash, oauthMark); isOAuth && identity.Kind == access.ByCertificate {
		identity.Kind = access.ByOAuth
		identity.Groups = access.Groups(groups)
		identity.TokenHash = ""
	}
	// The local owner and a node have no address.
	identity.Host, _ = netip.AddrFromSlice(texts[1])
	return rest, nil
}

// appendResponse encodes the response to a forwarded call, by appending its trailer to its body.
func appendResponse(a wireResponse) []byte {
	dst := append(a.body, a.code...)
	dst = binary.BigEndian.AppendUint64(dst, a.info.Index)
	dst = binary.BigEndian.AppendUint64(dst, a.info.AppliedIndex)
	if a.compressed {
		return append(dst, byte(len(a.code)), forwardCompressedResponse)
	}
	return append(dst, byte(len(a.code)), forwardVersion)
}

// parseResponse decodes the response to a forwarded call, and decompresses its body.
func parseResponse(frame []byte) (a wireResponse, err error) {
	rest := len(frame) - forwardResponseTrailer
	if rest < 0 || (frame[len(frame)-1] != forwardVersion && frame[len(frame)-1] != forwardCompressedResponse) {
		return a, errForwardFrame
	}
	trail := frame[rest:]
	rest -= int(trail[16])
	if rest < 0 {
		return a, errForwardFrame
	}
	a.code = ops.Code(frame[rest : len(frame)-forwardResponseTrailer])
	a.body = frame[:rest]
	a.info.Index = binary.BigEndian.Uint64(trail)
	a.info.AppliedIndex = binary.BigEndian.Uint64(trail[8:])
	if frame[len(frame)-1] == forwardCompressedResponse {
		a.body, err = compression.DecompressFrame(a.body)
	}
	return a, err
}
