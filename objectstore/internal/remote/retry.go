package remote

import (
	"bytes"
	"io"
	"net/http"
	"time"

	"github.com/cpnode/cpnode/internal/base/backoff"
)

const (
	// patientAttempts multiplies the three attempts of the stores' libraries. If half of all responses are errors, one
	// request in 16 million then fails.
	patientAttempts = 8
	// maxRepeatedBytes is the largest body that is kept in memory to send it again.
	maxRepeatedBytes = 1 << 20
	// maxErrorBytes of an error response are read, which keeps its connection.
	maxErrorBytes = 16 << 10
)

var patientBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: 300 * time.Millisecond}

// IsTransient reports whether a request that got this status may succeed when it is repeated.
func IsTransient(status int) bool {
	return status >= http.StatusInternalServerError || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
}

// sendWithRetries repeats a request while the store responds with a transient error. It works below the stores' libraries,
// so that one page of a listing is repeated, and not the whole listing.
func (t *Transport) sendWithRetries(request *http.Request) (*http.Response, error) {
	hasBody := request.Body != nil && request.Body != http.NoBody
	if hasBody && (request.ContentLength <= 0 || request.ContentLength > maxRepeatedBytes) {
		return t.send(request)
	}
	var content []byte
	if hasBody {
		var err error
		content, err = io.ReadAll(request.Body)
		request.Body.Close()
		if err != nil {
			return nil, err
		}
	}
	for attempt := 1; ; attempt++ {
		again := *request
		if hasBody {
			again.Body = io.NopCloser(bytes.NewReader(content))
		}
		response, err := t.send(&again)
		if err != nil || attempt == patientAttempts || !IsTransient(response.StatusCode) {
			return response, err
		}
		if response.StatusCode == http.StatusNotImplemented { // the caller has another way
			return response, nil
		}
		_, _ = io.CopyN(io.Discard, response.Body, maxErrorBytes) // a broken connection is replaced
		response.Body.Close()
		if err := patientBackoff.Wait(request.Context(), attempt-1); err != nil {
			return nil, err
		}
	}
}
