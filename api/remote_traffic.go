package api

import (
	"io"
	"net/http"
	"sync/atomic"

	"github.com/cpnode/cpnode/api/internal/protocol"
)

// A Remote counts its traffic by HTTP exchange, and not by connection, because a proxy can pass the requests of one connection to
// different nodes. The counts omit TLS, and the few bytes that the broker sends on its feed.

// MetadataByNode returns the bytes that this Remote has exchanged with each node since its start, in both directions, without the inline
// records of its commits.
func (r *Remote) MetadataByNode() map[string]int64 { return r.exchanged.Totals() }

// subtractRecords removes the inline records of a call from the count of the node that has responded.
func (r *Remote) subtractRecords(cl *call, resp *http.Response) {
	r.exchanged.Of(resp.Header.Get(protocol.HeaderNode)).Add(-cl.inlineBytes)
}

// countExchange counts a request and the head of its response. The body of the response counts while it is read.
func (r *Remote) countExchange(req *http.Request, resp *http.Response) {
	// fixedBytes is about the size of the status line, the rest of the request line, and the headers that net/http adds.
	const fixedBytes = 120
	total := r.exchanged.Of(resp.Header.Get(protocol.HeaderNode))
	heads := fixedBytes + len(req.URL.Path) + len(req.URL.RawQuery) + headerBytes(req.Header) + headerBytes(resp.Header)
	total.Add(int64(heads) + max(req.ContentLength, 0))
	resp.Body = countedBody{resp.Body, total}
}

// headerBytes returns the size of a header in HTTP/1.1.
func headerBytes(h http.Header) (size int) {
	for name, values := range h {
		for _, value := range values {
			size += len(name) + len(": ") + len(value) + len("\r\n")
		}
	}
	return size
}

// countedBody adds the bytes that are read to total.
type countedBody struct {
	io.ReadCloser
	total *atomic.Int64
}

func (b countedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.total.Add(int64(n))
	return n, err
}
