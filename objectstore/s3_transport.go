package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"

	"github.com/minio/minio-go/v7"
)

const (
	// s3IdleConnections are kept for reuse. A bucket is fast only by many requests at a time, and
	// a new connection costs a TLS handshake and a slow start. minio-go keeps 16.
	s3IdleConnections = 1024
	// s3WriteBytes is the write size for request bodies without TLS; net/http uses 32 KiB.
	s3WriteBytes = 256 << 10
)

// newS3Transport leaves the size of socket buffers to the kernel: setting one turns its tuning
// off, and Linux's default limit for a set size is far below what tuning reaches.
func newS3Transport(secure bool) (*http.Transport, error) {
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	transport.MaxIdleConns, transport.MaxIdleConnsPerHost = s3IdleConnections, s3IdleConnections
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

var writeBuffers = sync.Pool{New: func() any { return new([s3WriteBytes]byte) }}

// ReadFrom is how net/http sends a request body.
func (c bulkConn) ReadFrom(body io.Reader) (int64, error) {
	buffer := writeBuffers.Get().(*[s3WriteBytes]byte)
	defer writeBuffers.Put(buffer)
	return io.CopyBuffer(struct{ io.Writer }{c.Conn}, body, buffer[:])
}

// withoutRetries is a context that failFast cancels at the first transient failure of a request,
// with that failure as its cause. minio-go has no such option: even with one attempt it backs
// off for up to 200 ms before it returns.
func withoutRetries(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	return context.WithValue(ctx, failFast{}, cancel), cancel
}

// failFast is the transport that serves withoutRetries. Its zero value is the context key.
type failFast struct{ next *http.Transport }

// transientError is the failure of a request that was not retried.
type transientError struct{ error }

func (e transientError) Unwrap() error { return e.error }

func (f failFast) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := f.next.RoundTrip(request)
	cancel, ok := request.Context().Value(failFast{}).(context.CancelCauseFunc)
	if !ok {
		return response, err
	}
	if err == nil && isTransient(response.StatusCode) {
		const maxErrorBytes = 16 << 10
		_, _ = io.CopyN(io.Discard, response.Body, maxErrorBytes) // so that the connection is kept
		response.Body.Close()
		response, err = nil, fmt.Errorf("the object store answered %s", response.Status)
	}
	if err == nil && response.StatusCode == http.StatusPartialContent && response.Header.Get("Content-Range") == "" {
		// Checked here because minio-go hides the status: it would pass for the whole object.
		response.Body.Close()
		response, err = nil, errors.New("the object store answered 206 without Content-Range")
	}
	if err != nil {
		cancel(transientError{err})
	}
	return response, err
}

func isTransient(status int) bool {
	return status >= http.StatusInternalServerError || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
}
