// Package filecheck finds the files of a state whose objects are missing, or have another size.
package filecheck

import (
	"cmp"
	"context"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
)

// MaxStats bounds the objects that are looked up one by one.
const MaxStats = walk.MaxLookUps

// Scan calls fn for files, until it returns false.
type Scan func(fn func(store.File) bool) error

// Missing calls found, never concurrently, for each uploaded file without its object. An object in an archive storage class counts as
// present, because it can be made readable after a restore as well as before.
func Missing(ctx context.Context, files Scan, objects objectstore.Store, useListing bool, found func(store.File)) error {
	missing := map[string]bool{}
	examination := &walk.Examination{Place: walk.Place{Objects: objects}, UsesListing: useListing}
	examination.Found = func(n walk.Need, problem walk.Problem) { missing[n.Key] = problem.Kind != walk.Unreadable }
	_, err := walk.Examine(ctx, examination, func(c walk.Collector) (failure error) {
		err := files(func(f store.File) bool {
			if f.State == store.FileUploaded {
				failure = c.AddObject(walk.Need{Key: f.ObjectKey, Size: f.Size, FileID: f.ID})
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
