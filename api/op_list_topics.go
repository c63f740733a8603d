package api

import (
	"cmp"
	"context"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// listsOwnTopics reports whether a request is a user's list-topics with authorized_only. It needs no permission, because runListTopics
// filters its response. The filter must be requested explicitly: a worker or `cpnode apply` must never mistake a partial list for the
// whole.
func listsOwnTopics(identity *access.Identity, req ops.Request) bool {
	r, ok := req.(*ops.ListTopicsRequest)
	return ok && r.AuthorizedOnly && identity.Kind != access.Anonymous
}

// runListTopics executes list-topics. With authorized_only, a caller who has no permission on the cluster gets only the topics that it
// may describe.
func runListTopics(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	r := req.(*ops.ListTopicsRequest)
	if !r.AuthorizedOnly || e.hasClusterPermission(callerOf(ctx), forObservers) {
		return runQuery(ctx, e, req, read)
	}
	return listTopicsExcept(ctx, e, r, read, e.visibilityOfCaller(ctx).hidesTopic)
}

// pageRows returns the size of a page, given the limit of a request, which is 0 for none.
func (e *Embedded) pageRows(limit int64) int {
	return min(cmp.Or(int(limit), e.limits.AnswerRows), e.limits.AnswerRows)
}

// listTopicsExcept reads on until the page is full, so that not even Next reveals the id of a hidden topic. It filters outside the read
// transaction, because the guard may open one of its own.
func listTopicsExcept(
	ctx context.Context, e *Embedded, r *ops.ListTopicsRequest, read raftnode.ReadOptions, isHidden func(topic string) bool,
) (any, Info, error) {
	const rowsPerRead = 1000 // a read without a limit would decode all following topics for every page
	rows := e.pageRows(r.Limit)
	visible := &ops.ListTopicsResponse{Topics: []ops.TopicInfo{}}
	for after := r.After; ; {
		response, info, err := runQuery(ctx, e, &ops.ListTopicsRequest{After: after, Limit: rowsPerRead}, read)
		if err != nil {
			return nil, info, err
		}
		page := response.(*ops.ListTopicsResponse)
		for _, t := range page.Topics {
			if isHidden(t.TopicName) {
				continue
			}
			if len(visible.Topics) == rows {
				visible.Next = visible.Topics[rows-1].TopicID.String()
				return visible, info, nil
			}
			// describe-topic does not show this to such a caller either.
			t.Migration = ops.Migration{}
			visible.Topics = append(visible.Topics, t)
		}
		after = page.Next
		if after == "" {
			return visible, info, nil
		}
	}
}
