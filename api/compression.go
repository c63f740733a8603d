package api

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/compression"
)

// Of all responses only those of find-batches carry inline records, so only they are compressed on their way to another
// zone. A commit arrives compressed: see ops.CommitFileRequest.Compression.
const findBatchesName = "find-batches"

// responseCompressors work at a time, which bounds the cores that brokers in other zones can take from a node.
const responseCompressors = 4

// acceptCompressed is for the requests of a Remote. Nodes of earlier releases ignore both headers.
func (c *Client) acceptCompressed(req *http.Request, cl *call) {
	if c.pin == nil || cl.verb.name != findBatchesName {
		return
	}
	req.Header.Set("Accept-Encoding", compression.Name)
	if c.rack != "" {
		req.Header.Set(protocol.HeaderRack, url.QueryEscape(c.rack))
	}
}

// decompressResponse returns the body of a response as it was before its Content-Encoding.
func decompressResponse(resp *http.Response, body []byte) ([]byte, error) {
	if resp.Header.Get("Content-Encoding") != compression.Name {
		return body, nil
	}
	return compression.DecompressFrame(body)
}

// compressResponse compresses the response to a client that accepts it, unless that is in this node's zone.
func (s *Server) compressResponse(w http.ResponseWriter, r *http.Request, c *wireCall, a *wireAnswer) {
	e := s.embedded
	if c.op.name != findBatchesName || !acceptsCompressed(r.Header) {
		return
	}
	if e.rack != "" && r.Header.Get(protocol.HeaderRack) == url.QueryEscape(e.rack) {
		return
	}
	if e.compress(a); a.compressed {
		w.Header().Set("Content-Encoding", compression.Name)
	}
}

func acceptsCompressed(h http.Header) bool {
	for coding := range strings.SplitSeq(h.Get("Accept-Encoding"), ",") {
		if strings.TrimSpace(coding) == compression.Name {
			return true
		}
	}
	return false
}

// compress replaces the body of a response where that pays.
func (e *Embedded) compress(a *wireAnswer) {
	if body, ok := e.compressor.Compress(a.body); ok {
		a.body, a.compressed = body, true
	}
}
