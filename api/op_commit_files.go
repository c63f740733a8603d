package api

import (
	"context"
	"sync"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// CommitFilesRequest executes up to 64 commit-file bodies from `files` in one request. Each is a log entry of its own, and
// succeeds or fails independently, in no particular order. The Go client uses it for concurrent commits.
type CommitFilesRequest struct {
	Files []ops.CommitFileRequest `json:"files" doc:"At most 64."`
}

// CommitFilesResponse answers in the order of the request.
type CommitFilesResponse struct {
	Files []CommittedFile `json:"files"`
}

// CommittedFile is what commit-file would have answered.
type CommittedFile struct {
	Error   ops.Code `json:"error" doc:"NONE, or the code of the error object."`
	Message string   `json:"message,omitzero" default:""`
	Index   int64    `json:"index" doc:"Index of the log entry; 0 if there is none."`
	ops.CommitFileResponse
}

const (
	commitFileName  = "commit-file"
	commitFilesName = "commit-files"
	maxFilesAtOnce  = 64
)

// Validate bounds their number. What is wrong with one of them is in its answer.
func (r *CommitFilesRequest) Validate(ops.Limits) error {
	if len(r.Files) > maxFilesAtOnce {
		return ops.Errorf(ops.RequestTooLarge, "files: %d elements, the limit is %d", len(r.Files), maxFilesAtOnce)
	}
	return nil
}

// commitFiles proposes all at once, so that they share the log's sync.
func commitFiles(ctx context.Context, e *Embedded, r *CommitFilesRequest) (*CommitFilesResponse, error) {
	answer := &CommitFilesResponse{Files: make([]CommittedFile, len(r.Files))}
	var all sync.WaitGroup
	for i := range r.Files {
		all.Go(func() { answer.Files[i] = e.commitOne(ctx, &r.Files[i]) })
	}
	all.Wait()
	return answer, nil
}

// commitOne counts as a commit-file of the same caller: a node that has lost the lead may go by old rights.
func (e *Embedded) commitOne(ctx context.Context, r *ops.CommitFileRequest) (file CommittedFile) {
	op := e.operations[commitFileName]
	started := time.Now()
	defer e.recoverPanic(op, func(fault *ops.Error) { file = CommittedFile{Error: fault.Code, Message: fault.Message} })
	answer, info, err := e.run(ctx, callerOf(ctx), op, r, raftnode.ReadOptions{})
	if moved(op, raftnode.ReadOptions{}, err) {
		answer, info, err = e.askLeader(ctx, callerOf(ctx), op, r)
	}
	if err != nil {
		refused := e.explain(op, err)
		op.done(started, refused.Code)
		return CommittedFile{Error: refused.Code, Message: refused.Message}
	}
	op.done(started, "")
	return CommittedFile{Error: ops.None, Index: int64(info.Index), CommitFileResponse: *answer.(*ops.CommitFileResponse)}
}
