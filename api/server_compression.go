package api

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/compression"
)

// responseCompressors work at a time, which bounds the cores that brokers in other zones can take from a node.
const responseCompressors = 4

// compressResponse compresses the response to a client that accepts it, unless that is in this node's zone.
func (s *Server) compressResponse(w http.ResponseWriter, r *http.Request, c *wireCall, a *wireAnswer) {
	e := s.embedded
	if c.op.name != findBatchesName || !acceptsCompressed(r.Header) {
		return
	}
	if e.rack != "" && r.Header.Get(protocol.HeaderRack) == url.QueryEscape(e.rack) {
		return
	}
	e.compress(a)
	if a.compressed {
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
