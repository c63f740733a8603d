package api

import (
	"cmp"
	"context"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// listsOwnTopics reports whether a request needs no permission of a user, because runListTopics filters its response.
// It is asked for explicitly: a worker or `cpnode apply` must never take a partial list for the whole.
func listsOwnTopics(by *access.Identity, req ops.Request) bool {
	r, ok := req.(*ops.ListTopicsRequest)
	return ok && r.AuthorizedOnly && by.Kind != access.Anonymous
}

// runListTopics leaves out the topics that a caller without a permission on the cluster may not describe. It fills the
// page, so that not even Next tells of them. It filters outside the read transaction, since the guard may open its own.
func runListTopics(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	r := req.(*ops.ListTopicsRequest)
	if !r.AuthorizedOnly || e.meets(callerOf(ctx), forObservers) {
		return runQuery(ctx, e, req, read)
	}
	rows := min(cmp.Or(int(r.Limit), e.limits.AnswerRows), e.limits.AnswerRows)
	visible := &ops.ListTopicsResponse{Topics: []ops.TopicInfo{}}
	for after := r.After; ; {
		answer, info, err := runQuery(ctx, e, &ops.ListTopicsRequest{After: after}, read)
		if err != nil {
			return nil, info, err
		}
		page := answer.(*ops.ListTopicsResponse)
		for _, t := range page.Topics {
			if !e.guard.Allows(callerOf(ctx), access.Describe.Topic(t.TopicName)) {
				continue
			}
			if len(visible.Topics) == rows {
				visible.Next = visible.Topics[rows-1].TopicID.String()
				return visible, info, nil
			}
			t.Migration = ops.Migration{} // which describe-topic does not show either
			visible.Topics = append(visible.Topics, t)
		}
		after = page.Next
		if after == "" {
			return visible, info, nil
		}
	}
}
