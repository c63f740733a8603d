package api

import (
	"net/http"
	"net/url"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/compression"
)

// acceptCompressed asks for a compressed response to a Remote's find-batches, which can carry inline records. It also names the
// broker's zone, because only traffic between zones is billed. Nodes of earlier releases ignore both headers.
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
