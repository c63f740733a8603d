package ops

import (
	"cmp"
	"strconv"

	"github.com/cpnode/cpnode/store"
)

// ListFilesRequest lists files ordered by id: either all files that have an object, or those in one `state` (`uploaded`,
// `deleting`, or `inline` and `gathered`). A request scans at most 100,000 files, so even a short page may have a `next`.
type ListFilesRequest struct {
	After string `json:"after" default:"" doc:"The next value of the previous response; empty = from the start."`
	Limit int64  `json:"limit" default:"1000" min:"0" doc:"At most 10,000; 0 = only the response size limit applies."`
	State string `json:"state" default:"" oneof:",uploaded,deleting,inline,gathered" doc:"Only files in this state; empty = those with an object: uploaded and deleting."`
}

// ListFilesResponse is one page. Next is empty on the last one. A request scans a bounded number of files, so a filtered page may
// be short or empty and still have a Next.
type ListFilesResponse struct {
	Files []FileInfo `json:"files"`
	Next  string     `json:"next"`
}

// FileInfo describes one file: the control plane's record of an object, or of an inline commit.
type FileInfo struct {
	FileID              int64  `json:"file_id"`
	ObjectKey           string `json:"object_key"`
	Format              int64  `json:"format"`
	Reason              string `json:"reason" doc:"What created the file: produce, merge, or marker for the end of a transaction."`
	State               string `json:"state" doc:"uploaded, deleting, inline or gathered."`
	UploaderBrokerID    int32  `json:"uploader_broker_id"`
	CommittedAt         int64  `json:"committed_at"`
	MarkedForDeletionAt int64  `json:"marked_for_deletion_at" doc:"-1 while batches refer to the file."`
	Size                int64  `json:"size"`
	BatchCount          int64  `json:"batch_count"`
}

// Validate checks the page size and the cursor.
func (r *ListFilesRequest) Validate(lim Limits) error {
	_, err := r.after()
	return cmp.Or(err, checkListLimit(r.Limit, lim))
}

// after parses the request's cursor, which is a file id. 0 is the start of the list.
func (r *ListFilesRequest) after() (uint64, error) {
	if r.After == "" {
		return 0, nil
	}
	id, err := strconv.ParseUint(r.After, 10, 63)
	if err != nil {
		return 0, invalid("after", "is not a position returned by a previous response")
	}
	return id, nil
}

// Query scans at most lim.AnswerRows files, in order of id.
func (r *ListFilesRequest) Query(tx *store.ReadTx, lim Limits) (any, error) {
	after, err := r.after()
	if err != nil {
		return nil, err
	}
	response := &ListFilesResponse{Files: []FileInfo{}}
	rows := listRows(r.Limit, lim)
	scanned := 0
	last := after
	err = tx.Files(after, func(f *store.File) bool {
		wanted := (r.State == "" && f.State.HasObject()) || r.State == f.State.String()
		switch {
		case wanted && len(response.Files) == rows:
			response.Next = strconv.FormatInt(response.Files[rows-1].FileID, 10)
			return false
		case scanned == lim.AnswerRows:
			response.Next = strconv.FormatUint(last, 10)
			return false
		}
		scanned++
		last = f.ID
		if wanted {
			response.Files = append(response.Files, fileInfo(f))
		}
		return true
	})
	return response, err
}

// fileInfo converts a file's row to its form in responses.
func fileInfo(f *store.File) FileInfo {
	info := FileInfo{
		FileID: int64(f.ID), ObjectKey: f.ObjectKey, Format: f.Format, Reason: f.Reason.String(), State: f.State.String(),
		UploaderBrokerID: f.UploaderBrokerID, CommittedAt: f.CommittedAt, MarkedForDeletionAt: -1, Size: f.Size, BatchCount: f.BatchCount,
	}
	if f.State == store.FileDeleting || f.State == store.FileGathered {
		info.MarkedForDeletionAt = f.MarkedForDeletionAt
	}
	return info
}
