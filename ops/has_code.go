package ops

import (
	"errors"
	"slices"
)

// HasCode says whether err is, or wraps, an *Error with one of the codes.
func HasCode(err error, codes ...Code) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && slices.Contains(codes, e.Code)
}
