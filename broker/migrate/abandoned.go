package migrate

import (
	"context"

	"github.com/cpnode/cpnode/ops"
)

// A forced switch sets no fence, so a source that comes back takes records again. It may as well be gone for good, so nothing
// here counts a source that cannot be read as a problem.

func isForced(t *ops.TopicInfo) bool {
	return t.Migration.Abandoned && !t.Migration.Unsealed() && !t.Migration.Reverting
}

// watchForced notes in the view which sources have records above their seals.
func (c *Controller) watchForced(ctx context.Context, topics []*ops.TopicInfo) {
	if len(topics) == 0 || c.enabled() != nil {
		return
	}
	cluster, err := c.sourceOf(ctx, topics...)
	if err != nil {
		return
	}
	cluster.ReadStarts(ctx)
	cluster.ReadEnds(ctx)
	for _, t := range topics {
		c.searchAboveSeal(ctx, t, cluster)
	}
}

// checkForced fails if a source is known to have records above its seal.
func (c *Controller) checkForced(ctx context.Context, topics []*ops.TopicInfo) error {
	c.watchForced(ctx, topics)
	if stray := filter(topics, func(t *ops.TopicInfo) bool { return c.view.observation(t.TopicID).stray }); len(stray) > 0 {
		return strayError(namesOf(stray))
	}
	return nil
}
