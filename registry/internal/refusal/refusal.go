// Package refusal has the errors of the registry's REST API, with the codes that Confluent's clients know.
package refusal

import "fmt"

// Code is an error_code. Its first three digits are the HTTP status.
type Code int

// The codes.
const (
	BadRequest       Code = 400
	Unauthenticated  Code = 401
	Forbidden        Code = 40301
	NoRoute          Code = 404
	MethodNotAllowed Code = 405
	TooManyRequests  Code = 429
	Unavailable      Code = 503

	SubjectNotFound       Code = 40401
	VersionNotFound       Code = 40402
	SchemaNotFound        Code = 40403
	SubjectSoftDeleted    Code = 40404
	SubjectNotSoftDeleted Code = 40405
	VersionSoftDeleted    Code = 40406
	VersionNotSoftDeleted Code = 40407
	LevelNotConfigured    Code = 40408
	ModeNotConfigured     Code = 40409

	Incompatible Code = 409

	InvalidSchema   Code = 42201
	InvalidVersion  Code = 42202
	InvalidLevel    Code = 42203
	InvalidMode     Code = 42204
	NotPermitted    Code = 42205
	ReferenceExists Code = 42206
	InvalidSubject  Code = 42208
	SchemaTooLarge  Code = 42209

	StoreError Code = 50001
	Timeout    Code = 50002
)

// Status returns the HTTP status that goes with the code.
func (c Code) Status() int {
	if c >= 1000 {
		return int(c) / 100
	}
	return int(c)
}

// Errorf returns an error with this code.
func (c Code) Errorf(format string, args ...any) *Error {
	return &Error{Code: c, Message: fmt.Sprintf(format, args...)}
}

// Error is the body of a response to a request that failed.
type Error struct {
	Code    Code   `json:"error_code"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Message }

// Unsupported refuses a feature of Confluent's registry by its name.
func Unsupported(feature string) *Error {
	return NotPermitted.Errorf("cpnode's schema registry does not support %s", feature)
}
