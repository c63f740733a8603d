package objectstore

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/cpnode/cpnode/objectstore/internal/remote"
)

// maxErrorBytes bounds what is read of an error response.
const maxErrorBytes = 16 << 10

// withoutRetries is a context that failFast cancels at the first transient failure of a request,
// with that failure as its cause. minio-go has no such option: even with one attempt it backs
// off for up to 200 ms before it returns.
func withoutRetries(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	return context.WithValue(ctx, failFast{}, cancel), cancel
}

// failFast is the transport that serves withoutRetries. Its zero value is the context key.
type failFast struct{ next http.RoundTripper }

// transientError is the failure of a request that was not retried.
type transientError struct{ error }

func (e transientError) Unwrap() error { return e.error }

func (f failFast) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := f.next.RoundTrip(request)
	cancel, ok := request.Context().Value(failFast{}).(context.CancelCauseFunc)
	if !ok {
		return response, err
	}
	if err == nil && remote.IsTransient(response.StatusCode) {
		body, _ := io.ReadAll(io.LimitReader(response.Body, maxErrorBytes)) // also keeps the connection
		response.Body.Close()
		cause := CauseOfStatus(response.StatusCode)
		if bytes.Contains(body, []byte("SlowDown")) {
			cause = CauseThrottled
		}
		response, err = nil, &Error{Cause: cause, Err: fmt.Errorf("the object store responded %s", response.Status)}
	}
	if err == nil && response.StatusCode == http.StatusPartialContent && response.Header.Get("Content-Range") == "" {
		// Checked here because minio-go hides the status: it would pass for the whole object.
		response.Body.Close()
		response, err = nil, errors.New("the object store responded 206 without Content-Range")
	}
	if err != nil {
		cancel(transientError{err})
	}
	return response, err
}

// rejectionWatch is a transport that reports responses which reject the credentials themselves. A missing permission is a 403
// too, but new credentials would not cure it.
type rejectionWatch struct {
	next     http.RoundTripper
	rejected func()
}

func (w rejectionWatch) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := w.next.RoundTrip(request)
	if err != nil || response.StatusCode < http.StatusBadRequest || response.StatusCode > http.StatusForbidden {
		return response, err
	}
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxErrorBytes)) // the status counts even if the body is cut short
	response.Body.Close()
	response.Body = io.NopCloser(bytes.NewReader(body))
	var reason struct{ Code string }
	_ = xml.Unmarshal(body, &reason) // a 401 needs no code
	if response.StatusCode == http.StatusUnauthorized || s3Causes[reason.Code] == CauseBadCredentials {
		w.rejected()
	}
	return response, nil
}
