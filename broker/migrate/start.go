package migrate

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// selection is the topics of the source that some patterns match.
type selection struct {
	*admin.Cluster
	names    []string                  // sorted
	all      map[string]*admin.Topic   // every topic of the source
	existing map[string]*ops.TopicInfo // the topics of those names in this cluster
	problems []string                  // why they cannot be copied
}

func (c *Controller) selectTopics(ctx context.Context, patterns []string) (*selection, error) {
	if err := c.enabled(); err != nil {
		return nil, err
	}
	all, err := admin.DescribeAll(ctx, c.source)
	if err != nil {
		return nil, err
	}
	if all.ID == c.config.ClusterID() {
		return nil, invalid("migration.source.file: bootstrap.servers leads to this cluster")
	}
	names, err := match(all.Topics, patterns)
	if err != nil {
		return nil, err
	}
	if len(names) > c.limits().Items {
		return nil, invalid("patterns: match %d topics; specify at most %d at a time", len(names), c.limits().Items)
	}
	s := &selection{Cluster: all.Only(names), names: names, all: all.Topics}
	s.existing, err = c.find(ctx, names)
	if err != nil {
		return nil, err
	}
	s.ReadConfigs(ctx, nil)
	s.ReadTimeDefaults(ctx)
	for _, name := range names {
		if err := c.checkCopyable(s, name); err != nil {
			s.problems = append(s.problems, err.Error())
		}
	}
	return s, nil
}

// match requires every pattern to match, since one that does not is probably misspelled.
func match(topics map[string]*admin.Topic, patterns []string) ([]string, error) {
	matched := map[string]bool{}
	for _, pattern := range patterns {
		if t := topics[pattern]; t != nil && !t.Internal {
			matched[pattern] = true
			continue
		}
		found := false
		for name, t := range topics {
			if ok, _ := path.Match(pattern, name); ok && !t.Internal { // a malformed pattern matches nothing
				matched[name] = true
				found = true
			}
		}
		if !found {
			return nil, invalid("%q matches no topic that the source lets these credentials describe; * stands for any characters, and "+
				"Kafka's internal topics never match", pattern)
		}
	}
	return slices.Sorted(maps.Keys(matched)), nil
}

func (c *Controller) checkCopyable(s *selection, name string) error {
	source := s.Topics[name]
	existing := s.existing[name]
	switch {
	case source.Err != nil:
		return source.Err
	case source.ID.IsZero(): // it could not be fetched, or not be told from a later topic of that name
		return fmt.Errorf("topic %s has no id: the source, and its inter.broker.protocol.version, must be Kafka 2.8 or later", name)
	case existing != nil && existing.Migration.Reverting:
		return fmt.Errorf("topic %s is being reverted: wait for the outcome", name)
	case existing != nil && isActive(existing) && checkIdentity(existing, s.Cluster) != nil:
		return fmt.Errorf("topic %s is the copy of another topic of that name: revert it first", name)
	case existing != nil && (isActive(existing) || (isCopy(existing) && source.Config.Fenced())):
		return nil // the command is repeated
	case existing != nil && name == schemasTopic:
		return fmt.Errorf("topic %s already exists in this cluster, and its schemas may have the same ids as others at the source: stop "+
			"the producers that have registered schemas in this cluster, and delete it along with the "+
			"records that they have written", name)
	case existing != nil:
		return fmt.Errorf("topic %s already exists in this cluster: delete it, or exclude it", name)
	case len(source.Partitions) > c.limits().Partitions:
		return fmt.Errorf("topic %s has %d partitions, and the limit is %d", name, len(source.Partitions), c.limits().Partitions)
	case !source.Allows(kmsg.ACLOperationRead):
		return fmt.Errorf("topic %s: copying requires the permission read at the source", name)
	case source.Config.Fenced():
		return fmt.Errorf("topic %s has the fence of an earlier switch: reset max.message.bytes and compression.type at the source", name)
	}
	config := configOfCopy(source.Config, &ops.TopicInfo{}).values()
	if err := cmp.Or(ops.CheckTopicConfig(config), ops.CheckCompactionLags(config)); err != nil {
		return fmt.Errorf("topic %s: %s", name, err.Message)
	}
	return nil
}

// checkPermission returns one problem for all topics on which the source denies the operation, or none.
func (s *selection) checkPermission(names []string, operation kmsg.ACLOperation, need string) []string {
	denied := filter(names, func(name string) bool { return !s.Topics[name].Allows(operation) })
	if len(denied) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s at the source, on %s", need, enumerate(denied, ", "))}
}

// checkLaterPermissions returns the problems with those that copying does not need.
func (s *selection) checkLaterPermissions() []string {
	return slices.Concat(
		s.checkPermission(s.names, kmsg.ACLOperationWrite, "forwarding and revert require the permission write"),
		s.checkPermission(s.names, kmsg.ACLOperationAlterConfigs, "the switch requires the permission alter_configs"))
}

// Start creates the copies, with their groups' offsets. Brokers begin to copy when they see them.
func (c *Controller) Start(ctx context.Context, r *api.StartMigrationRequest) (*api.StartMigrationResponse, error) {
	c.starting.Lock()
	defer c.starting.Unlock()
	s, err := c.selectTopics(ctx, r.Patterns)
	if err != nil {
		return nil, err
	}
	groups, ofGroups := c.readGroups(ctx, s.names)
	if problems := slices.Concat(s.problems, ofGroups); len(problems) > 0 {
		return nil, invalid("nothing was started: %s", enumerate(problems, "; "))
	}
	omitted, err := c.omittedTopics(ctx, s, groups)
	if err != nil {
		return nil, err
	}
	ofRegistry, err := c.checkRegistryMoves(ctx, s, groups)
	if err != nil {
		return nil, err
	}
	ofValidation, err := c.checkSchemaValidation(ctx, s)
	if err != nil {
		return nil, err
	}
	warnings := slices.Concat(s.checkLaterPermissions(), ofRegistry, ofValidation)
	if len(omitted) > 0 {
		warnings = append(warnings, "these internal topics of Streams or Connect have no copy; start them before their application "+
			"moves, or it loses its state: "+enumerate(omitted, ", "))
	}
	// The configs come before the copies, because members may already be waiting here for the topics.
	ofGroupConfigs, err := c.startGroupConfigs(ctx, s, groups)
	if err != nil {
		return nil, err
	}
	warnings = append(warnings, ofGroupConfigs...)
	if err := c.createCopies(ctx, s); err != nil {
		return nil, err
	}
	if err := c.followAtOnce(ctx, s.names); err != nil {
		return nil, fmt.Errorf("the copies were created, but repeat the command: %w", err)
	}
	c.logger.Info("copying", "topics", enumerate(s.names, ", "), "source", s.ID)
	return &api.StartMigrationResponse{Topics: s.names, Warnings: warnings}, nil
}

// resumableCauses can pass without damage to the copy: a wrong file is corrected, or a sound replica takes over.
var resumableCauses = []string{ops.StopSourceChanged, ops.StopChecksum}

func (c *Controller) createCopies(ctx context.Context, s *selection) error {
	var missing, stopped []*ops.TopicInfo
	for _, name := range s.names {
		switch t := s.existing[name]; {
		case t == nil:
			migration := ops.Migration{SourceClusterID: s.ID, SourceTopicID: s.Topics[name].ID}
			missing = append(missing, &ops.TopicInfo{TopicID: newTopicID(), TopicName: name, Migration: migration})
		case slices.Contains(resumableCauses, t.Migration.StopCause):
			stopped = append(stopped, t)
		}
	}
	err := forEach(missing, func(t *ops.TopicInfo) error { return c.mirror(ctx, t, s.Topics[t.TopicName]) })
	if err != nil {
		return err
	}
	return forEach(stopped, func(t *ops.TopicInfo) error { return c.act(ctx, t, ops.MigrationResume) })
}

func newTopicID() (id store.TopicID) {
	rand.Read(id[:]) // never fails
	return id
}

// followAtOnce lets applications move as soon as start has returned.
func (c *Controller) followAtOnce(ctx context.Context, names []string) error {
	topics, err := c.namedCopies(ctx, names)
	if err != nil {
		return err
	}
	topics = filter(topics, hasSource)
	if err := c.follow(ctx, topics); err != nil {
		return err
	}
	_, err = c.copyGroups(ctx, topics)
	return err
}
