package api

import (
	"net/http"
	"net/url"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/net/compression"
)

// The calls of a Remote are compressed in both directions, because they often cross zones. Commits and their responses shrink to a
// twentieth, and find-batches can carry inline records.

// compressRequest returns the body to send for a call, and whether that body is compressed.
func (c *Client) compressRequest(cl *call) (body []byte, isCompressed bool) {
	if c.remote == nil {
		return cl.body, false
	}
	if compressed, ok := c.remote.compressor.Append(nil, cl.body); ok {
		return compressed, true
	}
	return cl.body, false
}

// acceptCompressed requests a compressed response for a Remote. It also sends the broker's zone, because only cross-zone traffic is
// billed.
func (c *Client) acceptCompressed(req *http.Request) {
	if c.remote == nil {
		return
	}
	req.Header.Set("Accept-Encoding", compression.Name)
	if rack := c.remote.config.Rack; rack != "" {
		req.Header.Set(protocol.HeaderRack, url.QueryEscape(rack))
	}
}

// decompressResponse returns the body of a response as it was before its Content-Encoding.
func decompressResponse(resp *http.Response, body []byte) ([]byte, error) {
	if resp.Header.Get("Content-Encoding") != compression.Name {
		return body, nil
	}
	return compression.DecompressFrame(body)
}
