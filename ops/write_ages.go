package ops

import (
	"cmp"
	"math"

	"github.com/cpnode/cpnode/store"
)

// aged is a write that goes by how old something in the state is.
type aged interface {
	Write
	// keeping is the write without that: what may be too old stays, and what may have
	// ended still holds.
	keeping(*Settings) Write
}

// GoesByAge says whether a write goes by how old something in the state is.
func GoesByAge(w Write) bool {
	_, yes := w.(aged)
	return yes
}

// KeepAges is what to propose in place of a write, and with which settings, while nobody can
// tell how old things are, because a clock was or may be wrong.
func KeepAges(w Write, s Settings) (Write, Settings) {
	if a, ok := w.(aged); ok {
		return a.keeping(&s), s
	}
	return w, s
}

// keeping goes by size, and by a time of 0, which takes all.
func (r *EnforceRetentionRequest) keeping(*Settings) Write {
	kept := *r
	kept.Requests = make([]EnforceRetention, len(r.Requests))
	for i, e := range r.Requests {
		if e.RetentionMs > 0 {
			e.RetentionMs = -1
		}
		kept.Requests[i] = e
	}
	return &kept
}

func (r *ExpireProducersRequest) keeping(*Settings) Write {
	return nothing{r, &ExpireProducersResponse{}}
}

func (r *ExpireTransactionsRequest) keeping(*Settings) Write {
	return nothing{r, &ExpireTransactionsResponse{}}
}

func (r *ExpireOffsetsRequest) keeping(*Settings) Write { return nothing{r, &ExpireOffsetsResponse{}} }

func (r *DeleteOffsetsRequest) keeping(*Settings) Write {
	if r.CommittedBefore == 0 {
		return r
	}
	return nothing{r, &DeleteOffsetsResponse{Error: InvalidRequest}}
}

func (r *ExpireFencesRequest) keeping(*Settings) Write { return nothing{r, &ExpireFencesResponse{}} }

func (r *ExpireReplaysRequest) keeping(*Settings) Write {
	return nothing{r, &ExpireReplaysResponse{}}
}

func (r *ExpireGatheredRequest) keeping(*Settings) Write {
	return nothing{r, &ExpireGatheredResponse{}}
}

func (r *PurgeDeletedLogsRequest) keeping(*Settings) Write { return finalPurge{r} }

// finalPurge purges what was deleted for good.
type finalPurge struct{ *PurgeDeletedLogsRequest }

// Begin leaves the trash alone.
func (r finalPurge) Begin(s Settings) Steps { return r.steps(s) }

// nothing is a request that finds nothing to do.
type nothing struct {
	Request
	answer any
}

// Begin logs nothing.
func (n nothing) Begin(Settings) Steps { return n }

func (n nothing) Next(*store.ReadTx, int64) (Command, error) { return nil, nil }
func (n nothing) Took(any) bool                              { return true }
func (n nothing) Answer() any                                { return n.answer }

// keeping answers a commit again however long ago it was, and takes every fence for one that
// holds.
func (r *CommitFileRequest) keeping(s *Settings) Write {
	s.ReplayRetentionMs = math.MaxInt64
	return fencedCommit{r}
}

type fencedCommit struct{ *CommitFileRequest }

// Begin looks for a fence first. One that comes after that is new, and holds by any clock.
func (r fencedCommit) Begin(s Settings) Steps {
	if len(r.Batches) == 0 { // it makes no file
		return r.CommitFileRequest.Begin(s)
	}
	return &fencedSteps{r.CommitFileRequest.Begin(s), r.ObjectKey}
}

type fencedSteps struct {
	Steps
	key string
}

func (s *fencedSteps) Next(tx *store.ReadTx, nowMs int64) (Command, error) {
	_, fenced, err := tx.Fence(s.key)
	if err != nil {
		return nil, err
	}
	if fenced {
		if _, exists, err := tx.FileByKey(s.key); !exists {
			return nil, cmp.Or[error](err, keyFenced(s.key))
		}
	}
	return s.Steps.Next(tx, nowMs)
}
