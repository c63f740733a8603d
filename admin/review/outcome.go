package review

import (
	"errors"

	"github.com/cpnode/cpnode/ops"
)

// uncertainError is the error of requests whose changes may have been made nevertheless.
type uncertainError struct {
	error
	changes int
}

func (e *uncertainError) Unwrap() error { return e.error }

// IsRejection reports whether a node has rejected a whole request before it made any change.
func IsRejection(err error) bool {
	return ops.HasCode(err, ops.ThrottlingQuotaExceeded, ops.Unauthenticated, ops.Unauthorized, ops.InvalidRequest,
		ops.UnsupportedFeatureLevel)
}

// RequestError returns the error of a request with some changes. Unless the error is a rejection, [UncertainChanges] finds their number.
func RequestError(err error, changes int) error {
	if err == nil || IsRejection(err) {
		return err
	}
	return Uncertain(err, changes)
}

// Uncertain adds to an error the number of changes that may have been made, although their plans are not marked as applied.
func Uncertain(err error, changes int) error { return &uncertainError{err, changes} }

// UncertainChanges returns the number that [Uncertain] has added to an error, or 0.
func UncertainChanges(err error) int {
	if uncertain, ok := errors.AsType[*uncertainError](err); ok {
		return uncertain.changes
	}
	return 0
}
