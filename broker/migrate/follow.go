package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/cpnode/cpnode/broker/internal/migration/groupcopy"
	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/broker/migrate/internal/giveback"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// groupsTimeout bounds one copy of all groups' offsets.
const groupsTimeout = 30 * time.Second

// The ways in which the source is no longer what was copied.
var (
	errOtherCluster = errors.New("migration.source.file leads to another cluster")
	errTopicGone    = errors.New("the topic was deleted at the source")
)

// checkIdentity returns one of those errors, or nil.
func checkIdentity(t *ops.TopicInfo, cluster *admin.Cluster) error {
	m := &t.Migration
	source := cluster.Topics[t.TopicName]
	switch {
	case cluster.ID != m.SourceClusterID:
		return fmt.Errorf("%w: %s instead of %s", errOtherCluster, cluster.ID, m.SourceClusterID)
	case source.Missing():
		return errTopicGone
	case !source.ID.IsZero() && source.ID != m.SourceTopicID: // a topic with an error may lack its id
		return fmt.Errorf("%w, and created again", errTopicGone)
	}
	return nil
}

// sourceOf describes the sources of copies. One that is no longer what was copied has an error, so nothing is done to it.
func (c *Controller) sourceOf(ctx context.Context, topics ...*ops.TopicInfo) (*admin.Cluster, error) {
	cluster, err := admin.Describe(ctx, c.source, namesOf(topics)...)
	if err != nil {
		return nil, err
	}
	for _, t := range topics {
		if err := checkIdentity(t, cluster); err != nil {
			cluster.Topics[t.TopicName].Err = fmt.Errorf("topic %s: %w", t.TopicName, err)
		}
	}
	return cluster, nil
}

func sourceChanged(err error) bool {
	return errors.Is(err, errOtherCluster) || errors.Is(err, errTopicGone)
}

// follow reads the source once, and brings the copies and the view up to date. A problem of one topic is in its observation.
func (c *Controller) follow(ctx context.Context, topics []*ops.TopicInfo) error {
	cluster, err := c.sourceOf(ctx, topics...)
	if err != nil {
		return err
	}
	cluster.ReadConfigs(ctx, followedKeys)
	cluster.ReadStarts(ctx)
	cluster.ReadEnds(ctx)
	c.view.forgetOld()
	return forEach(topics, func(t *ops.TopicInfo) error {
		seen := c.view.observation(t.TopicID)
		source := cluster.Topics[t.TopicName]
		var err error
		switch {
		case errors.Is(source.Err, errOtherCluster) && !t.Migration.Unsealed():
			// A stop would make finish skip its checks, although the real source may still exist and have records above the seal.
		case sourceChanged(source.Err) && sourceChanged(seen.err): // once could be a broker with old metadata
			err = c.stop(ctx, t, ops.StopSourceChanged, errors.Unwrap(source.Err).Error())
		case source.Config.Values == nil || t.Migration.Reverting:
		case t.Migration.Unsealed():
			err = c.followUnsealed(ctx, t, source)
		default:
			err = c.watchSealed(ctx, t, cluster, &seen)
		}
		if errors.Is(err, errConflict) { // the next round has the new state
			err = nil
		}
		seen.at = time.Now()
		seen.partitions = source.Partitions
		seen.err = cmp.Or(source.Err, err)
		c.view.setObservation(t.TopicID, seen)
		return nil
	})
}

func (c *Controller) stop(ctx context.Context, t *ops.TopicInfo, cause, message string) error {
	c.logger.Error("a copy stops", "topic", t.TopicName, "cause", cause, "reason", message)
	return c.update(ctx, t, ops.UpdateMigrationRequest{Action: ops.MigrationStop, Cause: cause, Message: message})
}

func (c *Controller) followUnsealed(ctx context.Context, t *ops.TopicInfo, source *admin.Topic) error {
	if err := c.followFence(ctx, t, source.Config); err != nil || !t.Migration.FollowsSource() {
		return err
	}
	return c.mirror(ctx, t, source)
}

// followFence deals with a fence that the state does not record, and keeps the original values current while there is none.
// The state was read before the config, so each compare-and-set fails if a switch has fenced the topic in between.
func (c *Controller) followFence(ctx context.Context, t *ops.TopicInfo, config admin.Config) error {
	switch m := &t.Migration; {
	case m.Control.Fenced:
		return nil
	case !config.Fenced() && m.StopCause == ops.StopFence:
		return c.act(ctx, t, ops.MigrationResume)
	case !config.Fenced():
		return c.setControl(ctx, t, func(control *store.MigrationControl) { control.Original = config.OwnOfFence() })
	case c.ownsFence(t):
		c.logger.Warn("the source shows the fence of an aborted switch; lifting it again", "topic", t.TopicName)
		return c.recordFence(ctx, t, config)
	case m.StopCause == "":
		return c.stop(ctx, t, ops.StopFence, c.foreignFenceMessage())
	}
	return nil
}

var errFenceLifted = errors.New("the source is no longer fenced: producers can write there, and their records are not copied")

// watchSealed looks for records above the seal. The log end does not tell, since transaction markers pass the fence.
// A missing fence is only reported: an operator may have lifted it in an emergency.
func (c *Controller) watchSealed(ctx context.Context, t *ops.TopicInfo, cluster *admin.Cluster, seen *observation) error {
	logs, err := c.logsOf(ctx, t)
	if err != nil {
		return err
	}
	source := cluster.Topics[t.TopicName]
	own := logs[t.TopicName]
	checked := map[int]int64{}
	maps.Copy(checked, seen.checked)
	seen.checked = checked
	for i := range source.Partitions {
		var copied ops.LogCopy // a partition that the source got after the switch counts as sealed at 0
		if i < len(own) {
			copied = own[i].Copy
		}
		if seen.stray {
			break
		}
		checked[i], seen.stray, err = findStray(ctx, cluster, source, int32(i), &copied, checked[i])
		if err != nil {
			return fmt.Errorf("cannot read above the seal of partition %d at the source: %w", i, err)
		}
		if seen.stray {
			c.logger.Error("the source has records above the seal", "topic", t.TopicName, "partition", i, "seal", copied.Seal)
		}
	}
	if !source.Config.Fenced() {
		return errFenceLifted
	}
	return nil
}

// findStray continues the search in one partition. What a canceled revert has appended is no stray write, but others may have
// written while it had the fence lifted.
func findStray(
	ctx context.Context, cluster *admin.Cluster, source *admin.Topic, partition int32, copied *ops.LogCopy, checked int64,
) (next int64, stray bool, err error) {
	returned, err := giveback.ReturnedOf(copied)
	p := source.Partitions[partition]
	from := max(returned.End, p.Start, checked)
	if err != nil || returned.Foreign || from >= p.End {
		return from, returned.Foreign, err
	}
	return cluster.FindRecord(ctx, source, partition, from, returned.ProducerID)
}

// checkReach fails while another node or broker does not reach the source. Such a broker keeps its share of the partitions,
// so nobody copies them.
func (c *Controller) checkReach(ctx context.Context, topics []*ops.TopicInfo) error {
	problems, _, err := c.plane.CheckSources(ctx, topics[0].Migration.SourceClusterID)
	if len(problems) > 0 {
		return errors.New(enumerate(problems, "; "))
	}
	return err
}

func (c *Controller) followGroups(ctx context.Context, topics []*ops.TopicInfo) error {
	groups, err := c.copyGroups(ctx, filter(topics, func(t *ops.TopicInfo) bool { return !t.Migration.Reverting }))
	if err != nil {
		return err
	}
	split := splitGroups(c.view.allGroups(), groups)
	c.view.setGroups(groups)
	err = c.followGroupConfigs(ctx, groups)
	if len(split) > 0 {
		return fmt.Errorf("groups that have moved to this cluster have members at the source, whose offsets are no longer copied, and "+
			"their records or connectors may be processed on both sides: %s; stop the members on one side", enumerate(split, ", "))
	}
	return err
}

// splitGroups names those that work on both sides. They must have moved before: members are counted before Moved is read.
func splitGroups(before, now []groupcopy.Group) (names []string) {
	moved := map[string]bool{}
	for _, g := range before {
		moved[g.ID] = g.Moved
	}
	for _, g := range now {
		if g.Moved && moved[g.ID] && g.Members > 0 {
			names = append(names, safetext.Name(g.ID))
		}
	}
	return names
}

func (c *Controller) copyGroups(ctx context.Context, topics []*ops.TopicInfo) ([]groupcopy.Group, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, groupsTimeout)
	defer cancel()
	values := make([]ops.TopicInfo, len(topics))
	for i, t := range topics {
		values[i] = *t
	}
	groups, err := c.groups.Copy(ctx, values)
	if err != nil {
		return nil, fmt.Errorf("cannot copy the offsets of the source's groups: %w", err)
	}
	return groups, nil
}
