package migrate

import (
	"context"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// Verify compares one page of records.
func (c *Controller) Verify(context.Context, *api.VerifyMigrationRequest) (*api.VerifyMigrationResponse, error) {
	return nil, invalid("comparing records is not implemented yet")
}

func (c *Controller) giveBack(_ context.Context, t *ops.TopicInfo, groups map[string][]ops.GroupOffset) error {
	if isUnsealed(t) && len(groups) == 0 {
		return nil
	}
	return invalid("returning records and offsets is not implemented yet")
}
