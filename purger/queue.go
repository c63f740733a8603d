package purger

import (
	"context"
	"strconv"

	"github.com/cpnode/cpnode/ops"
)

// deletionQueue chooses the files that the FileCleaner tries next, so that objects which cannot be deleted do not
// starve the others. It has two modes:
//
// By age (afterID is empty), it lists the files that were marked earliest. Files whose deletion failed stay at the head
// of that list, so it skips as many files as have failed. When that number exceeds maxSkipped, listing them would cost
// too much, and it changes to the other mode.
//
// By id, it goes through all marked files once, in the order of their ids. Either mode returns to listing by age, with
// nothing skipped, once every due file has been tried.
type deletionQueue struct {
	plane      FileForgetter
	maxSkipped int64
	skipped    int64
	afterID    string // the file id after which to continue; empty while listing by age
}

// firstID is below the id of every file.
const firstID = "0"

// dueFiles is the result of one listing: files whose grace period has passed.
type dueFiles struct {
	files []ops.FileToDelete
	ids   []int64 // the ids of files, only when listing by id
	// more reports whether further files are due. If so, nextMarkedMs is when the first of them was marked.
	more         bool
	nextMarkedMs int64
	// oldestSkippedMs is when the oldest skipped file was marked, or noTime.
	oldestSkippedMs int64
}

// list returns up to limit files that were marked before markedBefore. It requests one extra file to learn whether more
// are due.
func (q *deletionQueue) list(ctx context.Context, markedBefore, limit int64) (dueFiles, error) {
	if q.afterID != "" {
		return q.listByID(ctx, markedBefore, limit)
	}
	request := &ops.GetFilesToDeleteRequest{MarkedBefore: markedBefore, Limit: q.skipped + limit + 1}
	response, err := q.plane.GetFilesToDelete(ctx, request)
	if err != nil {
		return dueFiles{}, err
	}
	d := dueFiles{oldestSkippedMs: noTime}
	passed := min(q.skipped, int64(len(response.Files)))
	if passed > 0 {
		d.oldestSkippedMs = response.Files[0].MarkedForDeletionAt
	}
	d.files = response.Files[passed:]
	d.truncate(limit)
	return d, nil
}

// listByID pages through the marked files after afterID until it has found more than limit due ones or reaches the end.
func (q *deletionQueue) listByID(ctx context.Context, markedBefore, limit int64) (dueFiles, error) {
	isDeletable, err := q.deletableFilter(ctx, markedBefore)
	if err != nil {
		return dueFiles{}, err
	}
	d := dueFiles{oldestSkippedMs: noTime, ids: []int64{}}
	for after := q.afterID; after != "" && int64(len(d.files)) <= limit; {
		page, err := q.plane.ListFiles(ctx, &ops.ListFilesRequest{After: after, State: stateDeleting})
		if err != nil {
			return dueFiles{}, err
		}
		for _, f := range page.Files {
			if f.MarkedForDeletionAt < markedBefore && isDeletable(f.ObjectKey) {
				file := ops.FileToDelete{ObjectKey: f.ObjectKey, MarkedForDeletionAt: f.MarkedForDeletionAt, Size: f.Size}
				d.files = append(d.files, file)
				d.ids = append(d.ids, f.FileID)
			}
		}
		after = page.Next
	}
	d.truncate(limit)
	return d, nil
}

// deletableLister is the optional method of a FileForgetter whose ListFiles returns only files that GetFilesToDelete would
// list too. The control plane that package server gives to the cleaner has it.
type deletableLister interface{ ListsOnlyDeletableFiles() }

// deletableFilter returns a function that reports whether the object of a file that ListFiles has returned may be deleted.
//
// Invariant: listing by id deletes nothing that listing by age would keep. ListFiles also returns the marked files that a backup
// holds, that the archive needs, or that belong to another cluster. So unless the control plane filters that list itself, a
// file must also appear in GetFilesToDelete. The price is that files beyond one full response wait for older ones to be deleted.
func (q *deletionQueue) deletableFilter(ctx context.Context, markedBefore int64) (func(objectKey string) bool, error) {
	if _, filters := q.plane.(deletableLister); filters {
		return func(string) bool { return true }, nil
	}
	response, err := q.plane.GetFilesToDelete(ctx, &ops.GetFilesToDeleteRequest{MarkedBefore: markedBefore})
	if err != nil {
		return nil, err
	}
	deletable := make(map[string]bool, len(response.Files))
	for _, f := range response.Files {
		deletable[f.ObjectKey] = true
	}
	return func(objectKey string) bool { return deletable[objectKey] }, nil
}

// stateDeleting is the state of a file that has lost its last batch and is marked for deletion.
const stateDeleting = "deleting"

// truncate keeps the first limit files, and records whether there were more.
func (d *dueFiles) truncate(limit int64) {
	d.more = int64(len(d.files)) > limit
	if d.more {
		d.nextMarkedMs = d.files[limit].MarkedForDeletionAt
		d.files = d.files[:limit]
	}
}

// advance moves the queue on after a round that tried the first files entries of d, of which failed were not confirmed.
// If untried files remain, the next round starts after the failed ones. Otherwise it starts with the oldest file again,
// which retries the failures.
func (q *deletionQueue) advance(d dueFiles, files int, failed int64) {
	untried := d.more || files < len(d.files)
	switch {
	case !untried:
		q.skipped = 0
		q.afterID = ""
	case q.afterID != "" && files > 0:
		q.afterID = strconv.FormatInt(d.ids[files-1], 10)
	case q.afterID == "":
		q.skipped += failed
		if q.skipped > q.maxSkipped {
			q.skipped = 0
			q.afterID = firstID
		}
	}
}
