package iceberg

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/archive/walk"
)

// download retries a request that reads a file. If the request keeps failing, download diagnoses the failure, and returns a *Damage if the
// store fails the way it does for corrupt objects. An inaccessible file may be intact, and so causes an ordinary error.
func (f *Folder) download(ctx context.Context, path string, size int64, request func(context.Context) error) error {
	failures := 0
	return retry(ctx, size, func(attempt context.Context) error {
		err := request(attempt)
		failures++
		if !walk.IsDiagnosisDue(err, failures, attempts) {
			return err
		}
		problem := walk.Diagnose(ctx, f.store, path, err)
		if problem.Kind != walk.Unreadable || problem.IsInaccessible() {
			return err
		}
		return &Damage{path, fmt.Errorf("its download keeps failing (%s)", problem.Cause)}
	})
}
