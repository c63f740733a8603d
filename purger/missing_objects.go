package purger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// stateUploaded is the state of a file that has an object and that batches refer to.
const stateUploaded = "uploaded"

// lookUpFiles reports each file with batches whose object is missing or has another size, in the order of the file IDs.
func (f *finder) lookUpFiles(ctx context.Context) error {
	var suspects []walk.Need
	examination := &walk.Examination{Place: walk.Place{Objects: f.objects}, UsesListing: true}
	examination.Found = func(n walk.Need, problem walk.Problem) {
		if problem.Kind == walk.Missing || problem.Kind == walk.WrongSize {
			suspects = append(suspects, n)
		}
	}
	if _, err := walk.Examine(ctx, examination, func(c walk.Collector) error { return f.addFiles(ctx, c) }); err != nil {
		return fmt.Errorf("looking up files among the objects: %w", err)
	}
	slices.SortFunc(suspects, func(a, b walk.Need) int { return cmp.Compare(a.FileID, b.FileID) })
	bucket := walk.WithoutReplica(f.objects)
	for page := range slices.Chunk(suspects, orphanPageSize) {
		found, err := mapConcurrently(ctx, page, func(ctx context.Context, n walk.Need) (*Finding, error) {
			return f.confirmSuspect(ctx, bucket, n)
		})
		if err != nil {
			return fmt.Errorf("looking up files among the objects: %w", err)
		}
		for _, finding := range found {
			f.reportFileFinding(finding)
		}
	}
	f.Progress(f.totals)
	return nil
}

// addFiles adds the files that batches refer to. It reports the progress after each page but the last, which lookUpFiles reports together
// with the findings.
func (f *finder) addFiles(ctx context.Context, c walk.Collector) error {
	for after := ""; ; {
		page, err := f.index.ListFiles(ctx, &ops.ListFilesRequest{After: after, Limit: orphanPageSize, State: stateUploaded})
		if err != nil {
			return fmt.Errorf("listing files: %w", err)
		}
		for _, file := range page.Files {
			if err := c.AddObject(walk.Need{Key: file.ObjectKey, Size: file.Size, FileID: uint64(file.FileID)}); err != nil {
				return err
			}
		}
		f.totals.Files += int64(len(page.Files))
		if after = page.Next; after == "" {
			return nil
		}
		f.Progress(f.totals)
	}
}

// reportFileFinding counts and reports a result of confirmSuspect, which may be nil.
func (f *finder) reportFileFinding(finding *Finding) {
	if finding == nil {
		return
	}
	if finding.Kind == Missing {
		f.totals.Missing++
	} else {
		f.totals.SizesDiffer++
	}
	f.Found(*finding)
}

// confirmSuspect returns a finding if the object is still missing or has another size, and nil otherwise. The walk does not report an
// object's size and time, and relies on its listing alone after walk.MaxLookUps problems.
func (f *finder) confirmSuspect(ctx context.Context, bucket objectstore.Store, n walk.Need) (*Finding, error) {
	o, err := f.objects.Stat(ctx, n.Key)
	if err == nil { // only then is the listing worth its price
		o, err = bucket.Stat(ctx, n.Key)
	}
	switch {
	case errors.Is(err, objectstore.ErrNotFound):
		still, err := f.isStillUploaded(ctx, int64(n.FileID))
		if err != nil || !still {
			return nil, err
		}
		return &Finding{Kind: Missing, ObjectKey: n.Key, Size: -1, FileSize: n.Size, ModifiedAt: -1}, nil
	case err != nil:
		return nil, err
	case o.Size != n.Size:
		return &Finding{Kind: SizeDiffers, ObjectKey: n.Key, Size: o.Size, FileSize: n.Size, ModifiedAt: o.ModifiedAt.UnixMilli()}, nil
	}
	return nil, nil
}

// isStillUploaded reads the file again and reports whether batches still refer to it. If none do, the cleaner may have
// deleted its object since the file was listed, and the missing object is no fault.
func (f *finder) isStillUploaded(ctx context.Context, fileID int64) (bool, error) {
	page, err := f.index.ListFiles(ctx, &ops.ListFilesRequest{After: strconv.FormatInt(fileID-1, 10), Limit: 1})
	if err != nil {
		return false, err
	}
	return len(page.Files) > 0 && page.Files[0].FileID == fileID && page.Files[0].State == stateUploaded, nil
}
