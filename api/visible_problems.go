package api

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// clientProblems sums what all brokers report of rejected records, throttled clients and the failed records of share groups.
// Without a permission on the cluster, a user sees only their own throttling.
func (s *Server) clientProblems(ctx context.Context, identity *access.Identity, _ *struct{}) (any, error) {
	c, err := s.embedded.describeCluster(ctx)
	if err != nil {
		return nil, err
	}
	all := problemsOfBrokers(c)
	v := s.embedded.visibilityOf(identity)
	all.Rejected = slices.DeleteFunc(all.Rejected, func(r console.Rejection) bool {
		if r.Topic == "" {
			return !v.cluster
		}
		return v.hidesTopic(r.Topic)
	})
	all.Throttled = slices.DeleteFunc(all.Throttled, func(t console.Throttling) bool { return !v.cluster && t.User != identity.Name })
	all.Rejected = sumAlike(all.Rejected, func(r *console.Rejection) *int64 { return &r.Batches })
	all.Throttled = sumAlike(all.Throttled, func(t *console.Throttling) *int64 { return &t.Ms })
	all.Failed, err = s.visibleFailures(ctx, v, all.Failed)
	return all, err
}

// shortestProblemPeriod is the least time that the counts of a running broker cover.
const shortestProblemPeriod = 5 * time.Minute

// problemsOfBrokers concatenates the reports of all brokers. All lists are incomplete while the report of a broker is missing.
func problemsOfBrokers(c *console.Cluster) (all console.ClientProblems) {
	isMember := func(b *console.Broker) bool {
		return !b.Diskless && slices.ContainsFunc(c.Nodes, func(n console.Node) bool { return n.ID == b.Name })
	}
	for _, b := range c.Brokers {
		switch {
		case b.Usage != nil && b.Usage.Flows != nil:
			all.Add(&b.Usage.Flows.Problems)
			all.RecentStart = all.RecentStart || b.Usage.Long.Ms < shortestProblemPeriod.Milliseconds()
		case b.Usage == nil && (isMember(&b) || b.Diskless && !b.Fenced):
			all.Incomplete = console.IncompleteProblems{Rejected: true, Throttled: true, Failed: true}
		}
	}
	return all
}

// visibleFailures sums the rows of each group that the user may see, over the topics that the user may see.
func (s *Server) visibleFailures(ctx context.Context, v visibility, rows []console.FailedRecords) ([]console.FailedRecords, error) {
	if len(rows) == 0 {
		return nil, nil
	}
	names := map[store.TopicID]string{}
	_, err := s.embedded.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
		for _, row := range rows {
			topic, _, err := tx.Topic(row.TopicID)
			if err != nil {
				return err
			}
			names[row.TopicID] = topic.Name
		}
		return nil
	})
	var visible []console.FailedRecords
	for _, row := range rows {
		if name := names[row.TopicID]; name != "" && !v.hidesTopic(name) && v.shows(ops.ResourceGroup, row.GroupID) {
			row.TopicID = store.TopicID{}
			visible = append(visible, row)
		}
	}
	return sumAlike(visible, func(f *console.FailedRecords) *int64 { return &f.Records }), err
}

// sumAlike merges the rows that differ only in their count, and puts the highest sum first.
func sumAlike[Row comparable](rows []Row, countOf func(*Row) *int64) (sums []Row) {
	indexes := map[Row]int{}
	for _, row := range rows {
		key := row
		*countOf(&key) = 0
		if i, found := indexes[key]; found {
			*countOf(&sums[i]) += *countOf(&row)
			continue
		}
		indexes[key] = len(sums)
		sums = append(sums, row)
	}
	slices.SortStableFunc(sums, func(a, b Row) int { return cmp.Compare(*countOf(&b), *countOf(&a)) })
	return sums
}
