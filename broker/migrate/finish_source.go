package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/ops"
)

// checkSealed fails if a source has records above its seal, or can get some. It reads the source itself: the view may be seconds
// old, and nothing watches the source after finish.
func (c *Controller) checkSealed(ctx context.Context, topics []*ops.TopicInfo) error {
	cluster, err := c.sourceOf(ctx, topics...)
	if err != nil {
		return fmt.Errorf("%w; if the source is gone, use --force", err)
	}
	cluster.ReadConfigs(ctx, followedKeys)
	cluster.ReadStarts(ctx)
	cluster.ReadEnds(ctx)
	var stray, unfenced []string
	for _, t := range topics {
		switch seen := c.searchAboveSeal(ctx, t, cluster); {
		case errors.Is(seen.err, errTopicGone): // there is no way back to end
		case seen.stray:
			stray = append(stray, t.TopicName)
		case errors.Is(seen.err, errFenceLifted):
			unfenced = append(unfenced, t.TopicName)
		case seen.err != nil:
			return fmt.Errorf("%w; repeat the command, or use --force to finish without the source", seen.err)
		}
	}
	switch {
	case len(stray) > 0:
		return strayError(stray)
	case len(unfenced) > 0:
		return invalid("the source of %s is no longer fenced, so producers can write there: cpnode migrate switch fences it again, "+
			"and --force finishes without a fence", enumerate(unfenced, ", "))
	}
	return nil
}

func strayError(topics []string) error {
	return invalid("the source has records above the seal of %s, which are never copied: cpnode migrate revert keeps the records "+
		"of both sides, and --force finishes without the source's", enumerate(topics, ", "))
}

// searchAboveSeal reads up to the ends that cluster has, where a periodic look fetches only once. It shares what it finds with the
// view, by which status reports and switch restores a fence.
func (c *Controller) searchAboveSeal(ctx context.Context, t *ops.TopicInfo, cluster *admin.Cluster) observation {
	seen := c.view.observation(t.TopicID)
	source := cluster.Topics[t.TopicName]
	if source.Err != nil {
		return observation{err: source.Err}
	}
	for advanced := true; advanced; {
		before := seen.checked
		seen.err = c.watchSealed(ctx, t, cluster, &seen)
		advanced = seen.err == nil && !seen.stray && !maps.Equal(before, seen.checked)
	}
	seen.at = time.Now()
	seen.partitions = source.Partitions
	c.view.setObservation(t.TopicID, seen)
	for i, p := range source.Partitions {
		if seen.checked[i] < p.End { // such as records that are not replicated yet
			seen.err = cmp.Or(seen.err, fmt.Errorf("cannot read %s-%d up to its end at the source", t.TopicName, i))
		}
	}
	return seen
}
