package fakeglue

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// defaultRequestBytes is a guess. AWS does not document the limit, and users have reported it for about 3,600 columns.
const defaultRequestBytes = 400 << 10

// Fault is how the fake misbehaves. The zero value is no fault.
type Fault struct {
	// Operation and Table restrict the fault to one operation, and to the requests that name one table, unless they are empty.
	Operation, Table string
	// Refused fails each connection, and Code is the error code of each response.
	Refused bool
	Code    string
	// Delay holds a request back before it takes effect. It takes effect even if its sender has stopped waiting.
	Delay time.Duration
	// LostResponses breaks each connection after its request has taken effect.
	LostResponses bool
	// Rate limits the requests in any second, and RequestBytes their size.
	Rate, RequestBytes int
}

// SetFault replaces the fault, for later requests.
func (g *Glue) SetFault(f Fault) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.fault = f
}

// RoundTrip implements http.RoundTripper without a socket, so that it works on simulated time.
func (g *Glue) RoundTrip(r *http.Request) (*http.Response, error) {
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	operation := strings.TrimPrefix(r.Header.Get("X-Amz-Target"), "AWSGlue.")
	fault := g.admit(operation, body)
	if fault.Refused {
		return nil, syscall.ECONNREFUSED
	}
	if fault.Delay > 0 {
		arrival := time.Now().Add(fault.Delay)
		if err := sleep.For(r.Context(), fault.Delay); err != nil {
			time.AfterFunc(time.Until(arrival), func() { g.serve(operation, body, fault) })
			return nil, err
		}
	}
	result, rejection := g.serve(operation, body, fault)
	if fault.LostResponses {
		return nil, syscall.ECONNRESET
	}
	return respond(r, result, rejection)
}

// ServeHTTP serves the fake on a real socket.
func (g *Glue) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	response, err := g.RoundTrip(r)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	defer response.Body.Close()
	w.Header().Set("Content-Type", response.Header.Get("Content-Type"))
	w.WriteHeader(response.StatusCode)
	_, _ = io.Copy(w, response.Body) // the client notices a failure
}

// admit counts a request, and returns its fault.
func (g *Glue) admit(operation string, body []byte) Fault {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.requests[operation]++
	fault := g.fault
	isOfOtherOperation := fault.Operation != "" && fault.Operation != operation
	isOfOtherTable := fault.Table != "" && !bytes.Contains(body, []byte(`"Name":"`+fault.Table+`"`))
	if isOfOtherOperation || isOfOtherTable {
		return Fault{}
	}
	g.recent = slices.DeleteFunc(g.recent, func(at time.Time) bool { return time.Since(at) >= time.Second })
	if fault.Rate > 0 && len(g.recent) >= fault.Rate {
		return Fault{Code: "ThrottlingException"}
	}
	g.recent = append(g.recent, time.Now())
	return fault
}

func (g *Glue) serve(operation string, body []byte, fault Fault) (any, *failure) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case fault.Code != "":
		return nil, &failure{fault.Code, "injected"}
	case len(body) > cmp.Or(fault.RequestBytes, defaultRequestBytes):
		return nil, &failure{"InvalidInputException", "Payload size of request exceeded limit"}
	}
	return g.apply(operation, body)
}

func respond(r *http.Request, result any, rejection *failure) (*http.Response, error) {
	status := http.StatusOK
	if rejection != nil {
		result = rejection
		status = http.StatusBadRequest
	}
	if rejection != nil && rejection.Code == "InternalServiceException" {
		status = http.StatusInternalServerError
	}
	body, err := json.Marshal(result)
	if err != nil {
		return nil, err
	}
	return &http.Response{
		StatusCode: status, Status: http.StatusText(status), Header: http.Header{"Content-Type": {"application/x-amz-json-1.1"}},
		Body: io.NopCloser(bytes.NewReader(body)), ContentLength: int64(len(body)), Request: r,
	}, nil
}
