package s3sim

import (
	"context"
	"net/http"
	"time"
)

// Request is a GET or PUT of an object, as a Hook sees it.
type Request struct {
	Method string // http.MethodGet or http.MethodPut
	Key    string
	// From and Size are the range of a GET, with Size -1 if it is open-ended. Of a PUT, Size is
	// the length of the body.
	From, Size int64
}

// Fault describes how one request fails. The zero value is no fault. Delay and Stall apply first, and combine with the
// others.
type Fault struct {
	// Delay is added to the latency.
	Delay time.Duration
	// Stall holds the request until the channel is closed or the client disconnects.
	Stall <-chan struct{}
	// Status fails the request with this HTTP status, such as 500 or 503; 404 is NoSuchKey.
	Status int
	// Drop closes the connection without a response.
	Drop bool
	// Truncate sends the right headers and half of a GET's bytes, and closes the connection.
	Truncate bool
	// Short answers a GET as if the object ended in the middle of the range.
	Short bool
	// IgnoreRange answers a GET with status 200 and the whole object.
	IgnoreRange bool
}

// Hook chooses the fault of a request. It is called concurrently. It may block, but Close waits for it.
type Hook func(Request) Fault

// SetHook applies to the requests that arrive from now on; nil ends the faults.
func (s *Server) SetHook(hook Hook) {
	if hook == nil {
		hook = func(Request) Fault { return Fault{} }
	}
	s.hook.Store(&hook)
}

// inject calls the hook and applies the faults common to GETs and PUTs. It reports whether a response was sent.
func (s *Server) inject(ctx context.Context, w http.ResponseWriter, request Request) (fault Fault, answered bool) {
	fault = (*s.hook.Load())(request)
	pause(ctx, fault.Delay)
	if fault.Stall != nil {
		select {
		case <-fault.Stall:
		case <-ctx.Done():
			panic(http.ErrAbortHandler)
		}
	}
	switch {
	case fault.Drop:
		panic(http.ErrAbortHandler)
	case fault.Status != 0:
		fail(w, fault.Status)
	}
	return fault, fault.Status != 0
}
