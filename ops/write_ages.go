package ops

import (
	"cmp"
	"math"

	"github.com/cpnode/cpnode/store"
)

// ageDependent is a write whose effect depends on the age of something in the state, such as retention or the end of a fence.
//
// A clock that jumps forward makes everything look old, and such a write would then delete data that must be kept. So each of
// them has a conservative variant, which the leader proposes while it does not trust the clocks.
type ageDependent interface {
	Write
	// withoutAgeChecks returns the conservative variant of the write: nothing is deleted because of its age, and nothing that has
	// a deadline is treated as expired. It may change the settings for that purpose.
	withoutAgeChecks(*Settings) Write
}

// DependsOnAge reports whether the effect of w depends on how old something in the state is.
func DependsOnAge(w Write) bool {
	_, yes := w.(ageDependent)
	return yes
}

// WithoutAgeChecks returns the write and the settings to use instead of w and s while ages are unreliable, because a clock was or may
// be wrong. The returned write deletes nothing because of its age. A write that does not depend on ages is returned unchanged.
func WithoutAgeChecks(w Write, s Settings) (Write, Settings) {
	if a, ok := w.(ageDependent); ok {
		return a.withoutAgeChecks(&s), s
	}
	return w, s
}

// withoutAgeChecks disables time-based retention. Size-based retention still applies. So does a retention time of 0, which is
// meant to remove all records, whatever their age.
func (r *EnforceRetentionRequest) withoutAgeChecks(*Settings) Write {
	bySize := *r
	bySize.Requests = make([]EnforceRetention, len(r.Requests))
	for i, e := range r.Requests {
		if e.RetentionMs > 0 {
			e.RetentionMs = -1
		}
		bySize.Requests[i] = e
	}
	return &bySize
}

// withoutAgeChecks expires no producer.
func (r *ExpireProducersRequest) withoutAgeChecks(*Settings) Write {
	return noopWrite{r, &ExpireProducersResponse{}}
}

// withoutAgeChecks expires no transactional id.
func (r *ExpireTransactionsRequest) withoutAgeChecks(*Settings) Write {
	return noopWrite{r, &ExpireTransactionsResponse{}}
}

// withoutAgeChecks expires no offset.
func (r *ExpireOffsetsRequest) withoutAgeChecks(*Settings) Write {
	return noopWrite{r, &ExpireOffsetsResponse{}}
}

// withoutAgeChecks rejects a deletion that is conditional on the time of the commit. An unconditional one runs as usual.
func (r *DeleteOffsetsRequest) withoutAgeChecks(*Settings) Write {
	if r.CommittedBefore == 0 {
		return r
	}
	return noopWrite{r, &DeleteOffsetsResponse{Error: InvalidRequest}}
}

// withoutAgeChecks removes no fence.
func (r *ExpireFencesRequest) withoutAgeChecks(*Settings) Write {
	return noopWrite{r, &ExpireFencesResponse{}}
}

// withoutAgeChecks removes no cached commit response.
func (r *ExpireReplaysRequest) withoutAgeChecks(*Settings) Write {
	return noopWrite{r, &ExpireReplaysResponse{}}
}

// withoutAgeChecks removes no inline file.
func (r *ExpireGatheredRequest) withoutAgeChecks(*Settings) Write {
	return noopWrite{r, &ExpireGatheredResponse{}}
}

// withoutAgeChecks purges only topics whose deletion is already permanent. Topics in the trash stay restorable.
func (r *PurgeDeletedLogsRequest) withoutAgeChecks(*Settings) Write { return purgeWithoutRelease{r} }

// purgeWithoutRelease is a purge that releases no topic from the trash.
type purgeWithoutRelease struct{ *PurgeDeletedLogsRequest }

// Begin returns the steps of the purge without the releaseSteps that normally precede them.
func (r purgeWithoutRelease) Begin(s Settings) Steps { return r.newPurgeSteps(s) }

// noopWrite is a write that changes nothing and has a fixed response. It is its own Steps.
type noopWrite struct {
	Request
	response any
}

// Begin returns steps that propose no entry.
func (n noopWrite) Begin(Settings) Steps { return n }

func (n noopWrite) Next(*store.ReadTx, int64) (Command, error) { return nil, nil }
func (n noopWrite) Took(any) bool                              { return true }
func (n noopWrite) Answer() any                                { return n.response }

// withoutAgeChecks treats a repeated commit as a retry however old the original is, and treats every stored fence as still in
// force. Otherwise a clock that is ahead could reject a valid retry, or accept an object that has been deleted.
func (r *CommitFileRequest) withoutAgeChecks(s *Settings) Write {
	s.ReplayRetentionMs = math.MaxInt64
	return strictFenceCommit{r}
}

// strictFenceCommit is a commit for which fences do not expire.
type strictFenceCommit struct{ *CommitFileRequest }

// Begin adds a check for a fence before the commit is proposed. A fence that is written between this check and the commit's entry
// is new, so commitFile.Apply finds it unexpired by any clock.
func (r strictFenceCommit) Begin(s Settings) Steps {
	// A commit without batches creates no file, so a fence does not concern it.
	if len(r.Batches) == 0 {
		return r.CommitFileRequest.Begin(s)
	}
	return &strictFenceSteps{r.CommitFileRequest.Begin(s), r.ObjectKey}
}

// strictFenceSteps rejects a commit if its object key has a fence, expired or not.
type strictFenceSteps struct {
	Steps
	key string
}

// Next rejects a fenced key that has no file. If the file exists, the wrapped steps treat the request as a retry or a conflict.
func (s *strictFenceSteps) Next(tx *store.ReadTx, nowMs int64) (Command, error) {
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
