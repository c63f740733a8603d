package api

import (
	"context"
	"slices"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// hiddenName replaces the name of a table that the user may not see, and the keys of that table's files.
const hiddenName = "(hidden)"

// visibleHealth is clusterHealth without the names of hidden topics. Without a permission on the cluster, only the held-back producers of
// the user's topics remain, and whether a leader has responded.
func visibleHealth(
	ctx context.Context, e *Embedded, r *ClusterHealthRequest, read raftnode.ReadOptions,
) (*ClusterHealthResponse, raftnode.ReadInfo, error) {
	health, readInfo, err := clusterHealth(ctx, e, r, read)
	if err != nil {
		return nil, readInfo, err
	}
	v := e.visibilityOfCaller(ctx)
	if !v.cluster {
		own := ClusterStatusResponse{Complete: health.Status.Complete, HeldBack: v.visibleHeldBack(health.Status.HeldBack)}
		return &ClusterHealthResponse{NodeID: health.NodeID, Status: own}, readInfo, nil
	}
	if err := e.restrictClusterStatus(ctx, v, &health.Status); err != nil {
		return nil, readInfo, err
	}
	health.Findings = health.Status.Findings()
	return health, readInfo, nil
}

// runVisibleStatus is cluster-status without the names of hidden topics.
func runVisibleStatus(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	response, info, err := e.operations["cluster-status"].verb.run(ctx, e, req, read)
	if err != nil {
		return nil, info, err
	}
	status := *response.(*ClusterStatusResponse)
	return &status, info, e.restrictClusterStatus(ctx, e.visibilityOfCaller(ctx), &status)
}

func (v visibility) visibleHeldBack(all []ops.HeldBackProducer) (visible []ops.HeldBackProducer) {
	for _, p := range all {
		if !v.hidesTopic(p.Topic) {
			visible = append(visible, p)
		}
	}
	return visible
}

// restrictClusterStatus removes the names of hidden topics and of their tables. It replaces the status's slices instead of changing them.
func (e *Embedded) restrictClusterStatus(ctx context.Context, v visibility, s *ClusterStatusResponse) error {
	if v.guard.SeesAll(v.user, ops.ResourceTopic) {
		return nil
	}
	hidden, err := e.hiddenTopicsAndTables(ctx, v)
	if err != nil {
		return err
	}
	restrict := func(d *Damage) { v.restrictDamage(d, hidden) }
	s.HeldBack = v.visibleHeldBack(s.HeldBack)
	s.Objects.Lost = changedCopy(s.Objects.Lost, restrict)
	s.Objects.Repairs = changedCopy(s.Objects.Repairs, func(r *ObjectRepair) { restrict(&r.Damage) })
	s.Scrub.First = changedCopy(s.Scrub.First, restrict)
	s.Scrub.Problem = hidden.redact(s.Scrub.Problem)
	s.BrokerProblems = changedCopy(s.BrokerProblems, func(p *BrokerProblem) { p.Detail = hidden.redact(p.Detail) })
	return nil
}

func changedCopy[T any](items []T, change func(*T)) []T {
	items = slices.Clone(items)
	for i := range items {
		change(&items[i])
	}
	return items
}

func (v visibility) restrictDamage(d *Damage, hidden hiddenNames) {
	visible := slices.DeleteFunc(slices.Clone(d.Records), func(r RecordRange) bool { return v.hidesTopic(r.TopicName) })
	if len(visible) < len(d.Records) {
		d.Records, d.MoreRanges = visible, 0
	}
	d.Obstacle = hidden.redact(d.Obstacle)
	if hidden[d.Table] {
		d.Table, d.ObjectKey = hiddenName, hiddenName
	}
}

// hiddenTopicsAndTables returns the names of the topics that are hidden from a user, and the names of their tables.
func (e *Embedded) hiddenTopicsAndTables(ctx context.Context, v visibility) (hiddenNames, error) {
	hidden := hiddenNames{}
	tables, err := e.ListTables(ctx, &ops.ListTablesRequest{}, Stale())
	if err != nil {
		return nil, err
	}
	for _, t := range tables.Tables {
		if v.hidesTable(&t) {
			hidden[t.Name] = true
		}
	}
	for request := (ops.ListTopicsRequest{}); ; {
		page, err := e.ListTopics(ctx, &request, Stale())
		if err != nil {
			return nil, err
		}
		for _, t := range page.Topics {
			if v.hidesTopic(t.TopicName) {
				hidden[t.TopicName] = true
			}
		}
		if request.After = page.Next; request.After == "" {
			return hidden, nil
		}
	}
}
