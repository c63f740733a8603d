package ops

import "github.com/cpnode/cpnode/store"

// GetFilesToDeleteRequest returns unreferenced files that were marked before `marked_before`, oldest first. Wait longer
// than the longest fetch, delete the objects, and then call delete-files.
type GetFilesToDeleteRequest struct {
	MarkedBefore int64 `json:"marked_before" doc:"Unix ms; only files marked for deletion strictly before it."`
	Limit        int64 `json:"limit" default:"0" min:"0" doc:"0 = only the response size limit applies."`
}

// GetFilesToDeleteResponse lists the files by the time at which they were marked, and then by file id.
type GetFilesToDeleteResponse struct {
	Files []FileToDelete `json:"files"`
}

// FileToDelete is a file whose object may be deleted from the object store.
type FileToDelete struct {
	ObjectKey           string `json:"object_key"`
	MarkedForDeletionAt int64  `json:"marked_for_deletion_at"`
	Size                int64  `json:"size"`
}

// Validate accepts any request. Query caps the limit at the maximum size of a response.
func (*GetFilesToDeleteRequest) Validate(Limits) error { return nil }

// Query ignores the holds of backups, because whether a hold has ended depends on the clock. Package api calls QueryUnheld instead.
func (r *GetFilesToDeleteRequest) Query(tx *store.ReadTx, lim Limits) (any, error) {
	return r.QueryUnheld(tx, lim, nil, 0)
}

// QueryUnheld omits the files that the holds cover at nowMs. It stops at the first file that was marked after the archive's floor, the
// oldest log index that can be restored, because a restore may still need that object. Before this runs, runFilesToDelete in package api
// lowers MarkedBefore for untrusted clocks.
func (r *GetFilesToDeleteRequest) QueryUnheld(tx *store.ReadTx, lim Limits, holds store.Holds, nowMs int64) (any, error) {
	files := rowCollector[FileToDelete]{limit: int64(pageRows(r.Limit, lim))}
	lineage, err := tx.Lineage()
	if err != nil {
		return nil, err
	}
	err = tx.UnheldFiles(holds, nowMs, r.MarkedBefore, func(f *store.File) bool {
		return mayDelete(&lineage, f) && files.add(FileToDelete{f.ObjectKey, f.MarkedForDeletionAt, f.Size})
	})
	return &GetFilesToDeleteResponse{Files: orEmpty(files.rows)}, err
}

// MayDelete reports whether an object's file was marked before markedBefore, and whether the archive and the ownership of the prefix
// allow its deletion. It is always false for a restored cluster that has not yet determined who owns its prefix.
//
// It is also false for a file that one of the holds covers at nowMs. The caller must first lower markedBefore with
// raftnode.Node.MarkedBefore, as get-files-to-delete does.
func MayDelete(tx *store.ReadTx, objectKey string, markedBefore int64, holds store.Holds, nowMs int64) (bool, error) {
	f, exists, err := tx.FileByKey(objectKey)
	if err != nil || !exists || f.State != store.FileDeleting {
		return false, err
	}
	if f.MarkedForDeletionAt >= markedBefore || holds.Until(&f) > nowMs {
		return false, nil
	}
	lineage, err := tx.Lineage()
	return err == nil && lineage.Archive != store.ArchiveRestored && mayDelete(&lineage, &f), err
}
