package walk

import (
	"cmp"
	"context"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
)

// FileScan calls fn for files, until it returns false.
type FileScan func(fn func(store.File) bool) error

// MissingFiles calls found, never concurrently, for each uploaded file without its object. An object in an archive storage class counts as
// present, because it can be made readable after a restore as well as before.
func MissingFiles(ctx context.Context, files FileScan, objects objectstore.Store, useListing bool, found func(store.File)) error {
	missing := map[string]bool{}
	examination := &Examination{Place: Place{Objects: objects}, UsesListing: useListing}
	examination.Found = func(n Need, problem Problem) { missing[n.Key] = problem.Kind != Unreadable }
	_, err := Examine(ctx, examination, func(c Collector) (failure error) {
		err := files(func(f store.File) bool {
			if f.State == store.FileUploaded {
				failure = c.AddObject(Need{Key: f.ObjectKey, Size: f.Size, FileID: f.ID})
			}
			return failure == nil
		})
		return cmp.Or(err, failure)
	})
	if err != nil || len(missing) == 0 {
		return err
	}
	return files(func(f store.File) bool {
		if missing[f.ObjectKey] {
			found(f)
		}
		return true
	})
}
