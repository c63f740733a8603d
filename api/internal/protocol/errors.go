package protocol

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"strings"

	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
)

// ErrorKind holds the properties of an error code that the server and the client share.
type ErrorKind struct {
	Status int
	// Elsewhere means that the request had no effect, and may succeed on another node or at a later time.
	Elsewhere bool
	Meaning   string // the description in the API reference
}

// Errors lists every code with which a whole request can fail, as opposed to one of its items.
var Errors = map[ops.Code]ErrorKind{
	ops.InvalidRequest:   {Status: http.StatusBadRequest, Meaning: "The request is malformed; the message names the field."},
	ops.Unauthenticated:  {Status: http.StatusUnauthorized, Meaning: "The credentials are missing or invalid."},
	ops.Unauthorized:     {Status: http.StatusForbidden, Meaning: "The credentials do not allow this operation."},
	ops.UnknownOperation: {Status: http.StatusNotFound, Meaning: "There is no such operation or route."},
	ops.MethodNotAllowed: {
		Status: http.StatusMethodNotAllowed, Meaning: "The path does not support this method; see the Allow header.",
	},
	ops.ObjectKeyConflict: {
		Status: http.StatusConflict, Meaning: "The object key was committed before, with different content or too long ago.",
	},
	ops.ObjectKeyFenced: {
		Status: http.StatusConflict, Meaning: "The object key was declared safe to delete, or its file was deleted.",
	},
	ops.InlineRefused: {
		Status: http.StatusConflict, Meaning: "Inline bytes are not accepted for this commit: upload them as an object.",
	},
	ops.ClusterReadOnly: {
		Status: http.StatusConflict, Meaning: "Another cluster owns the object store prefix; nothing was proposed.",
	},
	ops.RequestTooLarge: {
		Status: http.StatusRequestEntityTooLarge, Meaning: "The body, its items or its log entry exceed a limit.",
	},
	ops.UnsupportedMediaType: {
		Status: http.StatusUnsupportedMediaType, Meaning: "The body must be application/json or application/msgpack.",
	},
	ops.Overloaded: {
		Status: http.StatusTooManyRequests, Elsewhere: true, Meaning: "Too many requests are in flight; nothing was proposed.",
	},
	ops.ThrottlingQuotaExceeded: {
		Status: http.StatusTooManyRequests, Meaning: "The user's controller_mutation_rate quota is exceeded; nothing was proposed.",
	},
	ops.Internal:                {Status: http.StatusInternalServerError, Meaning: "Internal error; see the node's log."},
	ops.UnsupportedFeatureLevel: {Status: http.StatusNotImplemented, Meaning: "The cluster's feature level does not support this yet."},
	ops.NoLeader: {
		Status: http.StatusServiceUnavailable, Elsewhere: true,
		Meaning: "No leader was reachable, or the node cannot verify the credentials now; nothing was proposed.",
	},
	ops.ShuttingDown: {Status: http.StatusServiceUnavailable, Elsewhere: true, Meaning: "The node is shutting down; nothing was proposed."},
	ops.StorageFull:  {Status: http.StatusServiceUnavailable, Meaning: "The disk or the state file is full; nothing was proposed."},
	ops.NodeCorrupt: {Status: http.StatusServiceUnavailable, Elsewhere: true,
		Meaning: "The node has stopped after a fatal error; nothing " +
			"was proposed."},
	ops.OutcomeUnknown: {Status: http.StatusGatewayTimeout, Meaning: "Proposed, but timed out: it may or may not take " +
		"effect, or took effect in part."},
	ops.NotCaughtUp: {Status: http.StatusGatewayTimeout, Meaning: "The node's state did not reach the requested freshness in time."},
}

// Status returns the HTTP status for an error code, or 500 for a code that this release does not know.
func Status(code ops.Code) int {
	if kind, ok := Errors[code]; ok {
		return kind.Status
	}
	return http.StatusInternalServerError
}

// ErrorType is the type of the body of every response whose status is not 200.
var ErrorType = reflect.TypeFor[errorObject]()

type errorObject struct {
	Error errorBody `json:"error"`
}

type errorBody struct {
	Code    ops.Code `json:"code" doc:"Machine-readable error code."`
	Message string   `json:"message" doc:"Human-readable error message."`

	RetryAfterMs int64 `json:"retry_after_ms,omitzero" doc:"Only with THROTTLING_QUOTA_EXCEEDED: how long to wait."`
}

// AppendError appends the body of an error response to dst, in the format f.
func AppendError(f wire.Format, dst []byte, e *ops.Error) []byte {
	object := errorObject{errorBody{Code: e.Code, Message: strings.ToValidUTF8(e.Message, "?"), RetryAfterMs: e.RetryAfterMs}}
	dst, err := wire.Append(f, dst, &object)
	if err != nil {
		panic(err) // encoding two valid strings cannot fail
	}
	return dst
}

// DecodeError parses the body of an error response. ok is false if body is not an error object.
func DecodeError(f wire.Format, body []byte) (e *ops.Error, ok bool) {
	var object errorObject
	if err := wire.DecodeAnswer(f, body, &object); err != nil || object.Error.Code == "" {
		return nil, false
	}
	return &ops.Error{Code: object.Error.Code, Message: object.Error.Message, RetryAfterMs: object.Error.RetryAfterMs}, true
}

// RefusedField converts the codec's error for a request body into the error that the client receives.
func RefusedField(err error) *ops.Error {
	code := ops.InvalidRequest
	if errors.Is(err, wire.ErrTooLarge) {
		code = ops.RequestTooLarge
	}
	return &ops.Error{Code: code, Message: err.Error()}
}

// ErrorFor converts err into the error that the client receives. ok is false for an unexpected error, whose text belongs in
// the node's log and is hidden from the client.
//
// A context error means that the client disconnected or the node began to shut down before anything was proposed. Only in
// the second case does the client see the response, so the code is ShuttingDown.
func ErrorFor(err error) (e *ops.Error, ok bool) {
	switch {
	case errors.As(err, &e):
		return e, true
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return ops.Errorf(ops.ShuttingDown, "the request was canceled before anything was done"), true
	}
	return ops.Errorf(ops.Internal, "internal error; see this node's log"), false
}

// CodeOf returns the code that ErrorFor assigns to err, or "" if err is nil.
func CodeOf(err error) ops.Code {
	if err == nil {
		return ""
	}
	e, _ := ErrorFor(err)
	return e.Code
}
