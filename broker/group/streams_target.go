package group

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/cpnode/cpnode/broker/group/internal/catalog"
	"github.com/cpnode/cpnode/broker/group/internal/task"
	"github.com/cpnode/cpnode/broker/group/internal/topology"
	"github.com/cpnode/cpnode/store"
)

// streamsLayout extends a layout with what the coordinator knows about the topics, and is immutable.
type streamsLayout struct {
	*topology.Layout
	// readers maps the id of each input topic to the pseudo-topic id of the active tasks that read the topic (see package task).
	readers map[store.TopicID]store.TopicID
	// withheld is set if some of the topics are being migrated, and the group may not use them yet.
	withheld bool
}

// streamsJob holds the inputs and results of a targetJob that are specific to streams groups.
type streamsJob struct {
	topology *topology.Topology
	settings streamsSettings
	// delayed makes the job compute only the layout, so that internal topics are created during the initial rebalance delay.
	delayed bool

	found  map[string]catalog.Entry
	layout *streamsLayout
}

// newStreamsJob returns nil unless the group is a streams group.
func (c *consumerGroup) newStreamsJob() *streamsJob {
	s := c.streams
	if s == nil {
		return nil
	}
	return &streamsJob{topology: s.topology, settings: s.settings, delayed: s.delayed}
}

// runStreams computes the layout, and assigns the tasks. If the layout has a problem, no tasks are assigned, so the members revoke all
// their tasks.
func (j *targetJob) runStreams(ctx context.Context, c *Coordinator) error {
	s := j.streams
	if s.topology == nil { // the members have left since the job was scheduled, and the group has changed its type
		return nil
	}
	layout, err := j.resolveLayout(ctx, c.catalog)
	if err != nil {
		return err
	}
	// Topics that are being migrated from another cluster are withheld until the group has moved here.
	j.withheld = !j.mayUseTopics(ctx, c.config.Migrations)
	s.layout = &streamsLayout{Layout: layout, readers: map[store.TopicID]store.TopicID{}, withheld: j.withheld}
	// j.topics becomes a hash of the settings and topics that the target depends on. The hash is never 0, which means "no target yet".
	identity := fmt.Appendln(nil, s.settings.standbyReplicas, s.settings.tags, j.withheld)
	for _, name := range s.topology.Topics {
		e, exists := s.found[name]
		if !exists {
			continue
		}
		identity = fmt.Appendln(identity, e.ID, e.Partitions)
		if i, isRead := s.topology.Reader(name); isRead {
			// readers maps an input topic to the pseudo-topic of the active tasks that read the topic, for checking offset commits.
			s.layout.readers[e.ID] = task.Topic(s.topology.Subtopologies[i].SubtopologyID, task.Active).ID
		}
	}
	j.topics = xxh3.Hash(identity) | 1
	// No tasks are assigned during the initial rebalance delay, or while the last target is still valid.
	if !s.delayed && !j.unchanged() {
		j.assignTasks(c.maxStateBytes() - c.maxProfileBytes())
	}
	return nil
}

// resolveLayout resolves the topology against the catalog, whose watch may lag. If the resulting layout would revoke tasks, or has a status
// that stops the application, resolveLayout confirms the topics with linearizable reads.
func (j *targetJob) resolveLayout(ctx context.Context, topics *catalog.Catalog) (*topology.Layout, error) {
	s := j.streams
	known, err := topics.Named(ctx, s.topology.Topics)
	if err != nil {
		return nil, err
	}
	s.found = map[string]catalog.Entry{}
	for _, e := range known {
		s.found[e.Name] = e
	}
	layout := s.resolve()
	if isHarmless := layout.Problem == nil || layout.Has(topology.MissingInternalTopics); isHarmless && !j.losesTasks(layout) {
		return layout, nil
	}
	for _, name := range s.topology.Topics {
		e, err := topics.Current(ctx, name, store.TopicID{})
		if err != nil {
			return nil, err
		}
		delete(s.found, name)
		if e.Topic != nil {
			s.found[name] = e
		}
	}
	return s.resolve(), nil
}

func (s *streamsJob) resolve() *topology.Layout {
	existing := make(map[string]int32, len(s.found))
	for name, e := range s.found {
		existing[name] = e.Partitions
	}
	return s.topology.Resolve(existing)
}

// losesTasks reports whether the layout would revoke an assigned task, because the layout has a problem or does not contain the task.
func (j *targetJob) losesTasks(layout *topology.Layout) bool {
	for i := range j.members {
		for t, tasks := range j.members[i].row.Assigned.Topics() {
			subtopology, ok := j.streams.topology.Index(t.Name)
			if !ok || layout.Problem != nil || tasks[len(tasks)-1].Number >= layout.Tasks[subtopology] {
				return true
			}
		}
	}
	return false
}

// mayUseTopics reports whether the group may use its topics that are being migrated from another cluster. Migrations is consulted only
// before the group gets its first tasks. A task needs all its topics, so the topics are withheld together.
func (j *targetJob) mayUseTopics(ctx context.Context, migrations Migrations) bool {
	migrating := maps.Clone(j.streams.found)
	maps.DeleteFunc(migrating, func(_ string, e catalog.Entry) bool { return !e.Migrating })
	if migrations == nil || len(migrating) == 0 || len(j.heldTopics()) > 0 {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, migrationsTimeout)
	defer cancel()
	return migrations.MayAssign(ctx, j.group, false, slices.Sorted(maps.Keys(migrating)))
}

// setLayout installs the layout that a job has computed, and invalidates the table of endpoints for interactive queries if partition counts
// have changed.
func (s *streamsGroup) setLayout(layout *streamsLayout) {
	if s.layout == nil || !maps.Equal(s.layout.Partitions, layout.Partitions) {
		// The same tasks may read other partitions now.
		if len(s.endpoints.all) > 0 {
			s.endpoints.epoch++
		}
		s.endpoints = endpointTable{epoch: s.endpoints.epoch}
	}
	isNewProblem := layout.Problem != nil && (s.layout == nil || !s.layout.Has(layout.Problem.StatusCode))
	if isNewProblem {
		s.group.log().Info("kafka: a streams group is not ready", "reason", layout.Problem.StatusDetail)
	}
	s.layout = layout
}
