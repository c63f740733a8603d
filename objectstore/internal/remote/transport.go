package remote

import (
	"context"
	"io"
	"net"
	"net/http"
	"sync"

	"github.com/minio/minio-go/v7"

	"github.com/cpnode/cpnode/internal/storeio/storeretry"
)

const (
	// idleConnections are kept for reuse. A bucket is fast only by many requests at a time, and
	// a new connection costs a TLS handshake and a slow start. minio-go keeps 16.
	idleConnections = 1024
	// writeBytes is the write size for request bodies without TLS; net/http uses 32 KiB.
	writeBytes = 256 << 10
)

// Transport carries the requests to one store. It gives up a request that makes no progress (stall.go), replaces
// connections that are old or have failed (pool.go), and repeats the requests of a patient caller (retry.go).
type Transport struct {
	pools  *pools
	limits *stallLimits
}

// NewTransport leaves the size of socket buffers to the kernel: setting one turns its tuning
// off, and Linux's default limit for a set size is far below what tuning reaches.
func NewTransport(secure bool) (*Transport, error) {
	pool, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	pool.MaxIdleConns = idleConnections
	pool.MaxIdleConnsPerHost = idleConnections
	// HTTP/2 would put all transfers on one TCP connection, and keep that connection when a stalled request is canceled.
	pool.Protocols = new(http.Protocols)
	pool.Protocols.SetHTTP1(true)
	dial := pool.DialContext
	pool.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		// After an orderly close, the kernel would go on sending the megabytes of an upload that was given up, and on a narrow
		// link they would take the place of those that are still wanted.
		if tcp, ok := conn.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0) // it fails only if the connection is broken already
		}
		return bulkConn{conn}, nil
	}
	return &Transport{pools: &pools{template: pool}, limits: newStallLimits()}, nil
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(request *http.Request) (*http.Response, error) {
	if storeretry.IsPatient(request.Context()) {
		return t.sendWithRetries(request)
	}
	return t.send(request)
}

// CloseIdleConnections closes the connections that carry no request.
func (t *Transport) CloseIdleConnections() { t.pools.closeIdleConnections() }

// bulkConn sends request bodies in few system calls.
type bulkConn struct{ net.Conn }

var writeBuffers = sync.Pool{New: func() any { return new([writeBytes]byte) }}

// ReadFrom is how net/http sends a request body.
func (c bulkConn) ReadFrom(body io.Reader) (int64, error) {
	buffer := writeBuffers.Get().(*[writeBytes]byte)
	defer writeBuffers.Put(buffer)
	return io.CopyBuffer(struct{ io.Writer }{c.Conn}, body, buffer[:])
}
