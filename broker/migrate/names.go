package migrate

import (
	"context"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
)

// planNames lists the topics that match at the source now, with one request.
func (c *Controller) planNames(ctx context.Context, patterns []string) (*api.PlanMigrationResponse, error) {
	if err := c.enabled(); err != nil {
		return nil, err
	}
	all, err := admin.DescribeAll(ctx, c.source)
	if err != nil {
		return nil, err
	}
	names, err := match(all.Topics, patterns)
	plan := &api.PlanMigrationResponse{SourceClusterID: all.ID}
	for _, name := range names {
		partitions := int64(len(all.Topics[name].Partitions))
		plan.Topics = append(plan.Topics, api.PlannedTopic{TopicName: name, Partitions: partitions, Records: -1, Bytes: -1})
	}
	return plan, err
}
