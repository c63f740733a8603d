package api

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/net/compression"
	"github.com/cpnode/cpnode/ops"
)

// responseCompressors is how many responses are compressed at a time. It bounds the cores that brokers in other zones can take from a
// node.
const responseCompressors = 4

// compressResponse compresses a response if the client accepts that and is in another zone, where traffic is billed. A broker gets any
// response compressed, and another client only that of find-batches.
func (s *Server) compressResponse(w http.ResponseWriter, r *http.Request, c *wireCall, a *wireResponse) {
	e := s.embedded
	isInSameZone := e.rack != "" && r.Header.Get(protocol.HeaderRack) == url.QueryEscape(e.rack)
	switch {
	case isInSameZone || !acceptsCompressed(r.Header):
	case c.op.name == findBatchesName:
		e.compress(a)
	case c.fromBroker:
		// Metadata always compresses, so it must not be skipped because the inline records of find-batches did not.
		if body, ok := e.compressor.Append(nil, a.body); ok {
			a.body = body
			a.compressed = true
		}
	}
	if a.compressed {
		w.Header().Set("Content-Encoding", compression.Name)
	}
}

// decompressRequest returns the content of a body with the Content-Encoding zstd. The content counts against the limit for one request
// and the budget for all, before any of it is decompressed.
func (s *Server) decompressRequest(body []byte, b *buffers) ([]byte, *ops.Error) {
	size := compression.DeclaredSize(body)
	if limit := min(int64(s.embedded.limits.RequestBytes), compression.MaxBytes); size > limit {
		return nil, ops.Errorf(ops.RequestTooLarge, "body: more than %d bytes after decompression", limit)
	}
	if err := b.memory.Take(max(size, int64(len(body)))); err != nil {
		return nil, ops.Errorf(ops.Overloaded, "%v", err)
	}
	content, err := compression.Decompress(body, size)
	if err != nil {
		return nil, ops.Errorf(ops.InvalidRequest, "body: with Content-Encoding: zstd, it must be one zstd frame that declares its size")
	}
	return content, nil
}

func acceptsCompressed(h http.Header) bool {
	for coding := range strings.SplitSeq(h.Get("Accept-Encoding"), ",") {
		if strings.TrimSpace(coding) == compression.Name {
			return true
		}
	}
	return false
}
