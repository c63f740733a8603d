package ops

import (
	"fmt"

	"github.com/cpnode/cpnode/store"
)

// DeleteFilesRequest removes the metadata of files whose objects were deleted. An unknown key returns `NONE`. A file in use
// returns `FILE_IN_USE` and is kept. A removed key is fenced for ten minutes (`forgotten.key.retention.ms`), so that a
// delayed duplicate of its commit is rejected.
type DeleteFilesRequest struct {
	ObjectKeys []string `json:"object_keys"`
}

// DeleteFilesResponse has one result for each key, in request order.
type DeleteFilesResponse struct {
	Files []DeletedFile `json:"files"`
}

// DeletedFile is the result for one key. The error is NONE for an unknown key too. It is FILE_IN_USE if batches still refer to
// the file, which is then kept.
type DeletedFile struct {
	ObjectKey string `json:"object_key"`
	Error     Code   `json:"error"`
}

// Validate checks the number and the length of the keys.
func (r *DeleteFilesRequest) Validate(lim Limits) error {
	for i, key := range r.ObjectKeys {
		if err := checkObjectKey(fmt.Sprintf("object_keys[%d]", i), key, lim); err != nil {
			return err
		}
	}
	return atMost("object_keys", len(r.ObjectKeys), lim.Items)
}

// checkObjectKey returns an INVALID_REQUEST error if key is empty or too long.
func checkObjectKey(field, key string, lim Limits) error {
	if key == "" || len(key) > lim.ObjectKey {
		return invalid(field, "must be 1 to %d bytes", lim.ObjectKey)
	}
	return nil
}

// Begin returns steps whose entries each hold at most s.ItemRows keys, or fewer if the keys are long.
func (r *DeleteFilesRequest) Begin(s Settings) Steps {
	return &sharedEntrySteps[string, DeletedFile]{
		items: r.ObjectKeys, budget: s.ItemRows, weigh: func(key *string) int64 { return 1 + textWeight(*key) },
		decide:  (&deleteFiles{fenceMs: s.ForgottenKeyRetentionMs}).decide,
		command: func(keys []string) Command { return &deleteFiles{keys: keys, fenceMs: s.ForgottenKeyRetentionMs} },
		respond: func(results []DeletedFile) any { return &DeleteFilesResponse{Files: results} },
	}
}

// deleteFiles is the log command of delete-files.
type deleteFiles struct {
	keys    []string
	fenceMs int64 // how long each removed key is fenced
}

func (*deleteFiles) Op() string { return "delete-files" }

func (c *deleteFiles) fields() []any { return []any{&c.keys, &c.fenceMs} }

// Apply removes the files of the command's keys, in order.
func (c *deleteFiles) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyItems(tx, c.keys, nowMs, c.decide)
}

// decide removes the file of one key, if it is marked for deletion.
func (c *deleteFiles) decide(tx *store.ReadTx, key *string, nowMs int64) (decision[DeletedFile], error) {
	result := DeletedFile{*key, None}
	f, ok, err := tx.FileByKey(*key)
	// A flushed inline file has no object. expire-gathered removes its row.
	if err != nil || !ok || f.State == store.FileGathered {
		return decision[DeletedFile]{result: result}, err
	}
	if f.State == store.FileUploaded || f.State == store.FileInline {
		result.Error = FileInUse
		return decision[DeletedFile]{result: result}, nil
	}
	return decision[DeletedFile]{result, func(tx *store.WriteTx) error {
		if err := tx.ForgetFile(&f); err != nil {
			return err
		}
		// Without its file, a delayed duplicate of the commit would look new, and would create batches in an object that no
		// longer exists. The fence rejects it. Any older fence of the key had expired before the file was created, so it may be
		// overwritten.
		return tx.PutFence(*key, deadline(nowMs, c.fenceMs))
	}}, nil
}
