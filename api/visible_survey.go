package api

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/cost"
	"github.com/cpnode/cpnode/api/survey"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// visibleOverview is getOverview of what the user may see. The filter comes first, so it applies to the totals too.
func visibleOverview(
	ctx context.Context, e *Embedded, r *GetOverviewRequest, read raftnode.ReadOptions,
) (*GetOverviewResponse, raftnode.ReadInfo, error) {
	last, readInfo, err := e.latestSurvey(ctx, read)
	if err != nil {
		return nil, readInfo, err
	}
	visible := last.Restrict(e.visibilityOfCaller(ctx).shows)
	selected := visible.Select(r.selection())
	return &GetOverviewResponse{time.Now().UnixMilli(), selected}, readInfo, nil
}

// visibleGroupLag is getGroupLag in the topics that the user may see. It reads on until it has a row beyond the page, so that not even
// Next reveals a hidden topic.
func visibleGroupLag(
	ctx context.Context, e *Embedded, r *GetGroupLagRequest, read raftnode.ReadOptions,
) (*GetGroupLagResponse, raftnode.ReadInfo, error) {
	v := e.visibilityOfCaller(ctx)
	if err := v.require(access.Describe.Group(r.GroupID), "get-group-lag"); err != nil {
		return nil, raftnode.ReadInfo{}, err
	}
	var rows []survey.PartitionLag
	request := *r
	request.Limit++
	for {
		page, readInfo, err := readGroupLag(ctx, e, &request, read)
		if err != nil {
			return nil, readInfo, err
		}
		rows = append(rows, slices.DeleteFunc(page.Partitions, func(p survey.PartitionLag) bool { return v.hidesTopic(p.TopicName) })...)
		if len(page.Next) > 0 && len(rows) <= int(r.Limit) {
			request.FromTopicID = page.Next[0].TopicID
			request.FromPartition = page.Next[0].Partition
			request.Limit = survey.MaxRows
			continue
		}
		for i := range page.Summary {
			page.Summary[i] = page.Summary[i].Restrict(v.shows)
		}
		page.Partitions = rows[:min(len(rows), int(r.Limit))]
		page.Next = nil
		if len(rows) > len(page.Partitions) {
			page.Next = []ops.LogRef{rows[len(page.Partitions)].Log()}
		}
		page.separateTrashed()
		return page, readInfo, nil
	}
}

// visibleCost is getCost with the topics that the user may see. Without a permission on the cluster, the bill is the sum of those.
func visibleCost(
	ctx context.Context, e *Embedded, r *GetCostRequest, read raftnode.ReadOptions,
) (*GetCostResponse, raftnode.ReadInfo, error) {
	// Topics share the cost of requests, so the estimate needs the hidden topics too.
	estimate, readInfo, err := e.estimateCost(ctx, r, read)
	if err != nil {
		return nil, readInfo, err
	}
	v := e.visibilityOfCaller(ctx)
	topics := slices.DeleteFunc(estimate.Topics, func(t cost.Topic) bool { return v.hidesTopic(t.TopicName) })
	mostBatches := slices.DeleteFunc(estimate.MostBatches, func(t cost.TopicBatches) bool { return v.hidesTopic(t.TopicName) })
	if !v.cluster {
		estimate = cost.Estimate{
			Ready: estimate.Ready, Priced: estimate.Priced, MeasuredMs: estimate.MeasuredMs, Silent: estimate.Silent,
			Provider: estimate.Provider, PriceWarning: estimate.PriceWarning,
			Bill: sumBills(topics),
		}
	}
	estimate.Topics = topics
	estimate.MostBatches = mostBatches
	return r.selectTopics(estimate), readInfo, nil
}

func sumBills(topics []cost.Topic) (sum cost.Bill) {
	for _, t := range topics {
		sum.Cents += t.Bill.Cents
		sum.StorageCents += t.Bill.StorageCents
		sum.RequestCents += t.Bill.RequestCents
		sum.ZoneCents += t.Bill.ZoneCents
	}
	return sum
}
