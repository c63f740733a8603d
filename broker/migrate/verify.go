package migrate

import (
	"context"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/migrate/internal/verify"
)

// Verify compares one page of records.
func (c *Controller) Verify(ctx context.Context, r *api.VerifyMigrationRequest) (*api.VerifyMigrationResponse, error) {
	if err := c.enabled(); err != nil {
		return nil, err
	}
	topics, err := c.namedCopies(ctx, []string{r.Topic})
	if err != nil {
		return nil, err
	}
	if len(topics) == 0 {
		return nil, notMigrating(r.Topic)
	}
	logs, err := c.logsOf(ctx, topics...)
	if err != nil {
		return nil, err
	}
	if int(r.Partition) >= len(logs[r.Topic]) {
		return nil, invalid("partition: topic %s has no partition %d", r.Topic, r.Partition)
	}
	cluster, err := c.sourceOf(ctx, topics...)
	if err != nil {
		return nil, err
	}
	if err := cluster.Err(); err != nil {
		return nil, err
	}
	config := verify.Config{Plane: c.plane, Objects: c.config.Objects, Source: c.source}
	result, err := verify.Partition(ctx, config, topics[0], &logs[r.Topic][r.Partition], r.Offset)
	return new(api.VerifyMigrationResponse(result)), err
}
