package remote

import (
	"context"
	"io"
	"net"
	"net/http"
	"sync"

	"github.com/minio/minio-go/v7"
)

const (
	// idleConnections are kept for reuse. A bucket is fast only by many requests at a time, and
	// a new connection costs a TLS handshake and a slow start. minio-go keeps 16.
	idleConnections = 1024
	// writeBytes is the write size for request bodies without TLS; net/http uses 32 KiB.
	writeBytes = 256 << 10
)

// NewTransport leaves the size of socket buffers to the kernel: setting one turns its tuning
// off, and Linux's default limit for a set size is far below what tuning reaches.
func NewTransport(secure bool) (*http.Transport, error) {
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	transport.MaxIdleConns, transport.MaxIdleConnsPerHost = idleConnections, idleConnections
	dial := transport.DialContext
	transport.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return bulkConn{conn}, nil
	}
	return transport, nil
}

// bulkConn sends request bodies in few system calls.
type bulkConn struct{ net.Conn }

var writeBuffers = sync.Pool{New: func() any { return new([writeBytes]byte) }}

// ReadFrom is how net/http sends a request body.
func (c bulkConn) ReadFrom(body io.Reader) (int64, error) {
	buffer := writeBuffers.Get().(*[writeBytes]byte)
	defer writeBuffers.Put(buffer)
	return io.CopyBuffer(struct{ io.Writer }{c.Conn}, body, buffer[:])
}
