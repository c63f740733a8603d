package migrate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/migration/groupcopy"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// flagPatience covers the default interval of the archive, so that finish can follow switch at once.
const flagPatience = 8 * time.Second

// Finish makes ordinary topics of switched copies. Their fences stay.
func (c *Controller) Finish(ctx context.Context, r *api.FinishMigrationRequest) (*api.FinishMigrationResponse, error) {
	return &api.FinishMigrationResponse{}, retryConflicts(func() error {
		topics, err := c.awaitFlags(ctx, r.Topics)
		if err != nil {
			return err
		}
		if followed := filter(topics, hasSource); len(followed) > 0 && !r.Force {
			if err := c.copyLastOffsets(ctx, followed); err != nil {
				return err
			}
			if err := c.checkSealed(ctx, followed); err != nil {
				return err
			}
		}
		if !r.Force {
			if err := c.checkForced(ctx, filter(topics, isForced)); err != nil {
				return err
			}
		}
		return forEach(topics, func(t *ops.TopicInfo) error { return c.act(ctx, t, ops.MigrationFinish) })
	})
}

func (c *Controller) awaitFlags(ctx context.Context, names []string) ([]*ops.TopicInfo, error) {
	for began := time.Now(); ; sleep.For(ctx, pollInterval) {
		topics, err := c.namedCopies(ctx, names)
		if err != nil {
			return nil, err
		}
		flagged := true
		for _, t := range topics {
			switch m := &t.Migration; {
			case m.Reverting:
				return nil, invalid("topic %s is being reverted", t.TopicName)
			case m.Unsealed():
				return nil, invalid("topic %s is not switched: run cpnode migrate switch, or revert to abandon the copy", t.TopicName)
			case m.State != ops.StatePrefixInRemoteStorage && time.Since(began) > flagPatience:
				return nil, invalid("topic %s: its seal is not archived yet: see cpnode archive status, and try again", t.TopicName)
			case m.State != ops.StatePrefixInRemoteStorage:
				flagged = false
			}
		}
		if flagged {
			return topics, nil
		}
	}
}

// copyLastOffsets fails if a group's offsets may still change at the source, or could not be read.
func (c *Controller) copyLastOffsets(ctx context.Context, topics []*ops.TopicInfo) error {
	if err := c.enabled(); err != nil {
		return err
	}
	groups, err := c.copyGroups(ctx, topics)
	if errors.Is(err, groupcopy.ErrHidden) {
		return invalid("%v; --force keeps the offsets that are copied so far", groupcopy.ErrHidden)
	}
	if err != nil {
		return fmt.Errorf("%w; if the source is gone, use --force", err)
	}
	var obstacles []string
	for _, g := range groups {
		switch name := safetext.Name(g.ID); {
		case g.Coordinates() && len(g.Topics) == 0: // it has no offsets to lose, and may belong to topics that stay
		case g.Members > 0:
			obstacles = append(obstacles, "group "+name+" still has members")
		case g.Unstable:
			obstacles = append(obstacles, "group "+name+" has offsets in an open transaction")
		case g.Denied:
			obstacles = append(obstacles, "group "+name+" requires the permission read")
		case g.OtherType:
			obstacles = append(obstacles, "group "+name+" has a different type than the group in this cluster, which must be deleted")
		}
	}
	if len(obstacles) > 0 {
		return invalid("at the source, %s; --force keeps the offsets that are copied so far", enumerate(obstacles, ", "))
	}
	_, err = c.copyGroups(ctx, topics) // a member may have committed and left while the first copy was read
	return err
}
