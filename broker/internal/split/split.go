// Package split divides a client's request into requests that the control plane accepts.
package split

import "github.com/cpnode/cpnode/ops"

// Each calls do with consecutive batches of at most size items, and the index of each batch's first item.
// When the control plane rejects a batch as too large, which may depend on what is stored, the batches are halved.
// Each stops at any other error, and returns how many items were done.
func Each[T any](items []T, size int, do func(first int, batch []T) error) (done int, err error) {
	for done < len(items) {
		n := min(max(size, 1), len(items)-done)
		switch err := do(done, items[done:done+n:done+n]); {
		case err == nil:
			done += n
		case n > 1 && ops.HasCode(err, ops.RequestTooLarge):
			size = n / 2
		default:
			return done, err
		}
	}
	return done, nil
}
