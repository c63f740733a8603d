package pruner

import (
	"context"
	"errors"
	"slices"

	"github.com/cpnode/cpnode/ops"
)

// sendInChunks calls send for chunks of at most n items, and returns all errors joined. It continues after an error
// that a single item may have caused. It stops at any other error, such as an unavailable control plane, and when ctx
// ends.
func sendInChunks[T any](ctx context.Context, items []T, n int, send func([]T) error) error {
	var failures []error
	for request := range slices.Chunk(items, n) {
		err := sendOrBisect(request, send)
		if err != nil {
			failures = append(failures, err)
		}
		if err != nil && (ctx.Err() != nil || !mayBeItemError(err)) {
			break
		}
	}
	return errors.Join(failures...)
}

// sendOrBisect sends items in one request. If a single item may have made it fail, it sends each half separately, and
// so on, so that one bad partition does not block the others.
func sendOrBisect[T any](items []T, send func([]T) error) error {
	err := send(items)
	if err == nil || len(items) == 1 || !mayBeItemError(err) {
		return err
	}
	half := len(items) / 2
	return errors.Join(sendOrBisect(items[:half], send), sendOrBisect(items[half:], send))
}

// mayBeItemError reports whether err may have been caused by the contents of the request, so that a smaller one could
// succeed.
func mayBeItemError(err error) bool {
	return ops.HasCode(err, ops.InvalidRequest, ops.RequestTooLarge, ops.Internal)
}
