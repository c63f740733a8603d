package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
)

const (
	cleanupTimeout = 2 * time.Minute
	cleanupRounds  = 4
	// lateUploads is how long after a node's end the store may still complete an upload of it.
	lateUploads = time.Second
)

// CleanUp deletes all objects of the check, also after ctx has ended. It succeeds only once a listing is empty; otherwise
// the error says what is left.
func (c *StoreCheck) CleanUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	var deleteErr error
	for round := 1; ; round++ {
		sleep.For(ctx, lateUploads)
		var keys []string
		listErr := c.Objects.List(ctx, "", "", func(o objectstore.Object) bool {
			keys = append(keys, o.Key)
			return true
		})
		switch {
		case listErr == nil && len(keys) == 0:
			return nil
		case round < cleanupRounds:
			deleteErr = cmp.Or(c.Objects.Delete(ctx, keys)...)
		case listErr != nil:
			return errors.New("objects may be left, because LIST failed: " + objectstore.Explain(listErr))
		case deleteErr != nil:
			return fmt.Errorf("%d objects are left, because DELETE failed: %s", len(keys), objectstore.Explain(deleteErr))
		default:
			return fmt.Errorf("%d objects are still listed after their deletion", len(keys))
		}
	}
}
