package api

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/compression"
)

// responseCompressors is how many responses are compressed at a time. It bounds the cores that brokers in other zones can take from a
// node.
const responseCompressors = 4

// compressResponse compresses a find-batches response if the client accepts that and is in another zone, where traffic is billed.
func (s *Server) compressResponse(w http.ResponseWriter, r *http.Request, c *wireCall, a *wireResponse) {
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
