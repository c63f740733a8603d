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

// ErrorKind is what server and client know of an error code.
type ErrorKind struct {
	Status int
	// Elsewhere: nothing was done, and another node or a later moment may well do
	// it.
	Elsewhere bool
	Meaning   string // for the reference
}

// Errors is every code that answers a whole request.
var Errors = map[ops.Code]ErrorKind{
	ops.InvalidRequest:          {Status: http.StatusBadRequest, Meaning: "The request is malformed; the message names the field."},
	ops.Unauthenticated:         {Status: http.StatusUnauthorized, Meaning: "The credentials are missing or wrong."},
	ops.Unauthorized:            {Status: http.StatusForbidden, Meaning: "The credentials do not allow this operation."},
	ops.UnknownOperation:        {Status: http.StatusNotFound, Meaning: "There is no such operation or page."},
	ops.MethodNotAllowed:        {Status: http.StatusMethodNotAllowed, Meaning: "The path takes another method; see Allow."},
	ops.ObjectKeyConflict:       {Status: http.StatusConflict, Meaning: "The object key was committed before, with other content or too long ago."},
	ops.ObjectKeyFenced:         {Status: http.StatusConflict, Meaning: "The object key was declared safe to delete, or was forgotten."},
	ops.InlineRefused:           {Status: http.StatusConflict, Meaning: "The bytes of a commit are not taken: put them into an object."},
	ops.RequestTooLarge:         {Status: http.StatusRequestEntityTooLarge, Meaning: "The body, its items or its log entry exceed a limit."},
	ops.UnsupportedMediaType:    {Status: http.StatusUnsupportedMediaType, Meaning: "Bodies are application/json or application/msgpack."},
	ops.Overloaded:              {Status: http.StatusTooManyRequests, Elsewhere: true, Meaning: "Too much is in flight; nothing was proposed."},
	ops.Internal:                {Status: http.StatusInternalServerError, Meaning: "A fault of the node; its log says more."},
	ops.UnsupportedFeatureLevel: {Status: http.StatusNotImplemented, Meaning: "The cluster's feature level does not have this yet."},
	ops.NoLeader:                {Status: http.StatusServiceUnavailable, Elsewhere: true, Meaning: "No leader was reached; nothing was proposed."},
	ops.ShuttingDown:            {Status: http.StatusServiceUnavailable, Elsewhere: true, Meaning: "The node is shutting down; nothing was proposed."},
	ops.StorageFull:             {Status: http.StatusServiceUnavailable, Meaning: "The disk or the state file is full; nothing was proposed."},
	ops.NodeCorrupt:             {Status: http.StatusServiceUnavailable, Elsewhere: true, Meaning: "The node has stopped and must be looked at; nothing was proposed."},
	ops.OutcomeUnknown:          {Status: http.StatusGatewayTimeout, Meaning: "Proposed, without an answer in time: it may or may not take effect, or did in part."},
	ops.NotCaughtUp:             {Status: http.StatusGatewayTimeout, Meaning: "The node's state was not as new as the read asked for, in time."},
}

// Status is the HTTP status that answers with an error code: 500 for one that this
// release does not know.
func Status(code ops.Code) int {
	if kind, ok := Errors[code]; ok {
		return kind.Status
	}
	return http.StatusInternalServerError
}

// ErrorType is the type of the body of every answer but 200.
var ErrorType = reflect.TypeFor[errorObject]()

type errorObject struct {
	Error errorBody `json:"error"`
}

type errorBody struct {
	Code    ops.Code `json:"code" doc:"What went wrong, for programs."`
	Message string   `json:"message" doc:"What went wrong, for people."`
}

// AppendError appends the body of an answer with that error.
func AppendError(f wire.Format, dst []byte, e *ops.Error) []byte {
	object := errorObject{errorBody{Code: e.Code, Message: strings.ToValidUTF8(e.Message, "?")}}
	dst, err := wire.Append(f, dst, &object)
	if err != nil {
		panic(err) // two valid strings
	}
	return dst
}

// DecodeError reads an error object; ok says whether body is one.
func DecodeError(f wire.Format, body []byte) (e *ops.Error, ok bool) {
	var object errorObject
	if err := wire.DecodeAnswer(f, body, &object); err != nil || object.Error.Code == "" {
		return nil, false
	}
	return &ops.Error{Code: object.Error.Code, Message: object.Error.Message}, true
}

// RefusedField is the answer to a request that the codec refuses.
func RefusedField(err error) *ops.Error {
	code := ops.InvalidRequest
	if errors.Is(err, wire.ErrTooLarge) {
		code = ops.RequestTooLarge
	}
	return &ops.Error{Code: code, Message: err.Error()}
}

// ErrorFor is the error object for err. Contexts end before anything was proposed
// when the client or the node goes; the former does not hear it. ok is false for an
// error that nobody foresaw: its text is for the log, not for clients.
func ErrorFor(err error) (e *ops.Error, ok bool) {
	switch {
	case errors.As(err, &e):
		return e, true
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return ops.Errorf(ops.ShuttingDown, "the request ended before anything was done"), true
	}
	return ops.Errorf(ops.Internal, "a fault of this node; its log says more"), false
}

// CodeOf is the code of an error, empty for none.
func CodeOf(err error) ops.Code {
	if err == nil {
		return ""
	}
	e, _ := ErrorFor(err)
	return e.Code
}
