package migration

import (
	"context"
	"errors"
	"slices"

	"github.com/cpnode/cpnode/broker/internal/migration/groupcopy"
	"github.com/cpnode/cpnode/broker/internal/migration/upstream"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Partitions collects the partitions of copies among those that an OffsetFetch names for one group. The zero value is empty.
type Partitions struct {
	topics []ops.TopicInfo
	logs   []ops.LogRef
}

// Add adds a partition if its topic is a copy. The partitions of a topic must be added one after the other.
func (p *Partitions) Add(topic *ops.TopicInfo, partition int32) {
	if !topic.Migration.HasSource() {
		return
	}
	if len(p.topics) == 0 || p.topics[len(p.topics)-1].TopicID != topic.TopicID {
		p.topics = append(p.topics, *topic)
	}
	p.logs = append(p.logs, ops.LogRef{TopicID: topic.TopicID, Partition: partition})
}

// RefreshOffsets copies a group's offsets of some partitions from the source, since a consumer that assigns its partitions itself
// never joins. Tools, which ask for all topics and name none, get the offsets of a few seconds ago. If the request requires stable
// offsets, it returns the partitions whose offsets the copy has not reached, for which the consumer must wait.
func (s *Service) RefreshOffsets(ctx context.Context, groupID string, p Partitions, stable bool) (unreached []ops.LogRef, _ error) {
	if len(p.logs) == 0 || !s.mayUseSource() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, groupCopyTimeout)
	defer cancel()
	location, err := s.locateGroup(ctx, arrival{group: groupID, commits: p.logs}, nil)
	if err != nil {
		return nil, err
	}
	// A partition that has moved may have gone back to the source, unless members work here or its topic is switched.
	if location.here < len(p.logs) || (location.members == 0 && anyUnsealed(p.topics)) {
		if location, err = s.refreshPartitions(ctx, groupID, p, location); err != nil {
			return nil, err
		}
	}
	if !stable {
		return nil, nil
	}
	return s.unreachedPartitions(ctx, p.topics, location.beyond), nil
}

// refreshPartitions copies the offsets, and returns the group's location afterwards. A failure is an error only if the offsets here
// may be out of date or missing, so that the copy stays readable without its source.
func (s *Service) refreshPartitions(ctx context.Context, groupID string, p Partitions, before groupLocation) (groupLocation, error) {
	switch err := s.groupCopier.Take(ctx, groupcopy.Refresh, groupID, p.topics); {
	case err == nil:
		return s.locateGroup(ctx, arrival{group: groupID, commits: p.logs}, nil)
	case before.atSource > 0 || errors.Is(err, groupcopy.ErrUnstable), before.here == 0 && s.anyNew(p.topics):
		return before, err
	}
	return before, nil
}

// unreachedPartitions returns the partitions whose offsets, which lie beyond the copy, a consumer must wait for. It could read nothing
// there yet, and if a forced switch came first, it would keep its position and skip the new records below it. An offset beyond the
// end of the source is never reached, and is left to the consumer.
func (s *Service) unreachedPartitions(ctx context.Context, copies []ops.TopicInfo, beyond []ops.MigratedOffset) (logs []ops.LogRef) {
	if len(beyond) == 0 {
		return nil
	}
	topics := map[store.TopicID]*ops.TopicInfo{}
	for i := range copies {
		topics[copies[i].TopicID] = &copies[i]
	}
	lookups := s.NewLookups()
	ends := make([]*read.Lookup, len(beyond))
	for i, o := range beyond {
		ends[i] = lookups.Add(topics[o.TopicID], o.Partition, upstream.Latest)
	}
	lookups.Resolve(ctx, readUncommitted)
	for i, end := range ends {
		if end.Code != 0 || end.Offset >= beyond[i].Offset {
			logs = append(logs, end.Log)
		}
	}
	return logs
}

// AwaitedTopics takes the topics of an OffsetFetch that do not exist here, and returns those whose copies the consumer must wait for:
// the ones of which its group has offsets at the source, or all if the source does not respond. A consumer that assigns its partitions
// itself asks only once. If it were told that there are no offsets, it would reset its position as soon as the copy appears. A
// consumer whose topics all exist never depends on the source here.
func (s *Service) AwaitedTopics(ctx context.Context, groupID string, missing []string) (awaited []string) {
	if len(missing) == 0 || s.source == nil || !s.mayUseSource() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, groupCopyTimeout)
	defer cancel()
	logger := s.config.Logger
	atSource, err := s.groupCopier.CommittedTopics(ctx, groupID)
	for _, name := range missing {
		switch _, committed := slices.BinarySearch(atSource, name); {
		case committed:
			logger.Warn("migration: a consumer is waiting for a topic for which it has offsets at the source; run cpnode migrate start",
				"group", groupID, "topic", name)
		case err != nil:
			logger.Warn("migration: a consumer is waiting for a topic that does not exist in this cluster, and its "+
				"offsets at the source cannot be read",
				"group", groupID, "topic", name, "error", err)
		default:
			continue
		}
		awaited = append(awaited, name)
	}
	return awaited
}
