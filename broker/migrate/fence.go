package migrate

import (
	"context"
	"errors"

	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// recordFence makes this cluster responsible for a fence, before it is set or after it was found.
func (c *Controller) recordFence(ctx context.Context, t *ops.TopicInfo, config admin.Config) error {
	return c.setControl(ctx, t, func(control *store.MigrationControl) {
		if !control.Fenced && !config.Fenced() {
			control.Original = config.OwnOfFence()
		}
		control.Fenced = true
		control.FenceEpoch = c.plane.LeaderEpoch()
	})
}

// ownsFence reports whether a fence at the source is this cluster's. Several clusters may copy one topic, such as staging and
// production, and their fences look the same.
func (c *Controller) ownsFence(t *ops.TopicInfo) bool {
	switch m := &t.Migration; {
	case m.Control.Fenced:
		return true
	case m.Abandoned: // a forced switch sets none
		return false
	case !m.Unsealed():
		return true
	default:
		return m.Attempt > 0 && m.Control.FenceEpoch == c.plane.LeaderEpoch() && c.view.fenceMayBeLate()
	}
}

// foreignFenceMessage advises nothing that would lift the fence of another cluster.
func (c *Controller) foreignFenceMessage() string {
	message := "the source has a fence that this cluster has no record of. If another cluster has switched the topic, " +
		"the fence must stay: cpnode migrate revert --force deletes only this copy"
	if c.plane.LeaderEpoch() > 0 {
		message += ". If a restore has lost a switch of this cluster, repeat that switch"
	}
	return message
}

// needsFence and needsLift exclude each other.
func needsFence(t *ops.TopicInfo) bool {
	return t.Migration.Control.Fenced && !t.Migration.Reverting && !isClassic(t)
}

func needsLift(t *ops.TopicInfo) bool {
	return t.Migration.Control.Fenced && (t.Migration.Reverting || jobOf(t).kind == jobLift)
}

// fence sets the fences that the state records.
func (c *Controller) fence(ctx context.Context, topics []*ops.TopicInfo, cluster *admin.Cluster) error {
	c.fencing.Lock()
	defer c.fencing.Unlock()
	// The time runs from before the read, so a leader that is frozen after it sends nothing when it wakes up.
	ctx, cancel := context.WithTimeout(ctx, admin.RequestTimeout)
	defer cancel()
	topics, err := c.reread(ctx, topics, needsFence)
	if err != nil {
		return err
	}
	err = cluster.Only(namesOf(topics)).SetFence(ctx)
	if err != nil {
		c.view.doubtFence()
	}
	return err
}

// lift restores the source's configs, and then clears the record of the fence. It does not look for the fence first, since
// the broker that it would ask may not have heard of it yet.
func (c *Controller) lift(ctx context.Context, topics []*ops.TopicInfo) error {
	cluster, err := c.sourceOf(ctx, topics...)
	if err != nil {
		return err
	}
	c.fencing.Lock()
	defer c.fencing.Unlock()
	limited, cancel := context.WithTimeout(ctx, admin.RequestTimeout) // as in fence
	defer cancel()
	topics, err = c.reread(limited, topics, needsLift)
	if err != nil {
		return err
	}
	originals := map[string]map[string]string{}
	for _, t := range topics {
		originals[t.TopicName] = t.Migration.Control.Original
	}
	cluster.Only(namesOf(topics)).LiftFence(limited, originals)
	return forEach(topics, func(t *ops.TopicInfo) error {
		if err := cluster.Topics[t.TopicName].Err; err != nil && !errors.Is(err, errTopicGone) {
			return err
		}
		c.view.noteLift()
		c.logger.Info("lifted the fence", "topic", t.TopicName)
		return c.setControl(ctx, t, func(control *store.MigrationControl) { control.Fenced = false })
	})
}

// fenceAgain fences the sources of sealed copies.
func (c *Controller) fenceAgain(ctx context.Context, topics ...*ops.TopicInfo) error {
	cluster, err := c.sourceWithConfigs(ctx, topics...)
	if err != nil {
		return err
	}
	err = forEach(topics, func(t *ops.TopicInfo) error { return c.recordFence(ctx, t, cluster.Topics[t.TopicName].Config) })
	if err != nil {
		return err
	}
	return c.fence(ctx, topics, cluster)
}

// sourceWithConfigs is sourceOf for a step that needs all of its topics.
func (c *Controller) sourceWithConfigs(ctx context.Context, topics ...*ops.TopicInfo) (*admin.Cluster, error) {
	cluster, err := c.sourceOf(ctx, topics...)
	if err != nil {
		return nil, err
	}
	cluster.ReadConfigs(ctx, followedKeys)
	return cluster, cluster.Err()
}
