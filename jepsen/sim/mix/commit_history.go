package mix

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
)

// commitOutcome is what a client knows about one of its offset commits.
type commitOutcome string

const (
	// commitUnanswered has no response, so the request may still arrive after any later one.
	commitUnanswered commitOutcome = "unanswered"
	// commitFailed has an error that leaves its effect open. The coordinator has ordered it before all later commits.
	commitFailed       commitOutcome = "failed"
	commitRejected     commitOutcome = "rejected"
	commitAcknowledged commitOutcome = "acknowledged"
)

// commitRejections are the errors after which a commit must have no effect.
var commitRejections = []error{
	kerr.IllegalGeneration, kerr.UnknownMemberID, kerr.StaleMemberEpoch, kerr.FencedMemberEpoch, kerr.FencedInstanceID,
	kerr.RebalanceInProgress, kerr.GroupIDNotFound, kerr.OffsetMetadataTooLarge,
}

func outcomeOf(err error) commitOutcome {
	_, hasResponse := errors.AsType[*kerr.Error](err)
	switch {
	case err == nil:
		return commitAcknowledged
	case isAnyOf(err, commitRejections...):
		return commitRejected
	case hasResponse:
		return commitFailed
	}
	return commitUnanswered
}

func isAnyOf(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// commitHistory has the commits of one group to one partition, in the order in which they were sent. The offset of a commit is its
// index. It is safe for concurrent use.
type commitHistory struct {
	mu       sync.Mutex
	outcomes []commitOutcome
}

// begin adds an unanswered commit, and returns its offset.
func (h *commitHistory) begin() (offset int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.outcomes = append(h.outcomes, commitUnanswered)
	return int64(len(h.outcomes) - 1)
}

func (h *commitHistory) end(offset int64, outcome commitOutcome) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.outcomes[offset] = outcome
}

// check returns an error unless an OffsetFetch may return an offset after all commits so far.
func (h *commitHistory) check(offset int64) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if offset < noOffset || offset >= int64(len(h.outcomes)) {
		return fmt.Errorf("a fetched offset was never committed: %d", offset)
	}
	isOverwritten := slices.Contains(h.outcomes[offset+1:], commitAcknowledged)
	switch {
	case offset != noOffset && h.outcomes[offset] == commitRejected:
		return fmt.Errorf("a rejected commit has taken effect: offset %d of %s", offset, h.describeFrom(offset))
	case offset != noOffset && h.outcomes[offset] == commitUnanswered:
		return nil
	case isOverwritten:
		return fmt.Errorf("an acknowledged commit is lost: offset %d was fetched after %s", offset, h.describeFrom(offset))
	}
	return nil
}

// describeFrom lists the commits from an offset on. It needs mu.
func (h *commitHistory) describeFrom(first int64) string {
	var commits []string
	for offset := max(first, 0); offset < int64(len(h.outcomes)); offset++ {
		commits = append(commits, fmt.Sprint(offset, " ", h.outcomes[offset]))
	}
	return "the commits [" + strings.Join(commits, ", ") + "]"
}
