package broker

import (
	"context"
	"errors"
	"slices"

	"github.com/cpnode/cpnode/broker/internal/groupcopy"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/broker/internal/upstream"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// refreshOffsets copies a group's offsets of the topics that an OffsetFetch names, since a consumer that uses assign
// never joins. Tools, which ask for all topics, get the offsets of a few seconds ago.
func (b *Broker) refreshOffsets(ctx context.Context, g *groupOffsets, stable bool) error {
	if len(g.copied) == 0 || !b.usesSource() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, groupCopyTimeout)
	defer cancel()
	if b.featureLevel() < ops.GroupPartitionsLevel {
		return b.refreshGroup(ctx, g)
	}
	asked := arrival{group: g.request.Group, commits: g.copied}
	place, err := b.locateGroup(ctx, asked, nil)
	if err != nil {
		return err
	}
	// A partition that has moved may have gone back, unless members work here or its topic is switched.
	if place.here < len(g.copied) || (place.members == 0 && anyUnsealed(g.copies)) {
		if place, err = b.refreshPartitions(ctx, g, place); err != nil {
			return err
		}
	}
	if stable {
		g.pending = append(g.pending, b.unreached(ctx, g, place.beyond)...)
	}
	return nil
}

// awaitCopies has a consumer that uses assign wait for the topics that have no copy yet, if its group has offsets of them at the
// source, or if the source does not respond. Such a consumer asks only once: told that there are no offsets, it would reset its
// position as soon as the copy appears. A consumer whose topics all exist never depends on the source here.
func (b *Broker) awaitCopies(ctx context.Context, g *groupOffsets, version int16) {
	if len(g.missing) == 0 || b.source == nil || !b.movesGroups() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, groupCopyTimeout)
	defer cancel()
	atSource, err := b.groupCopier.CommittedTopics(ctx, g.request.Group)
	missing := slices.Sorted(slices.Values(g.missing))
	for i, name := range g.names {
		_, isMissing := slices.BinarySearch(missing, name)
		_, committed := slices.BinarySearch(atSource, name)
		switch {
		case !isMissing:
			continue
		case committed:
			b.logger.Warn("migration: a consumer waits for a topic of which it has offsets at the source; run cpnode migrate start",
				"group", g.request.Group, "topic", name)
		case err != nil:
			b.logger.Warn("migration: a consumer waits for a topic that does not exist here, and its offsets at the source cannot be read",
				"group", g.request.Group, "topic", name, "error", err)
		default:
			continue
		}
		withholdOffsets(&g.response.Topics[i], version)
	}
}

func (b *Broker) refreshPartitions(ctx context.Context, g *groupOffsets, before groupPlace) (groupPlace, error) {
	switch err := b.groupCopier.Take(ctx, groupcopy.Refresh, g.request.Group, g.copies); {
	case err == nil:
		return b.locateGroup(ctx, arrival{group: g.request.Group, commits: g.copied}, nil)
	case before.atSource > 0 || errors.Is(err, groupcopy.ErrUnstable), before.here == 0 && b.anyNew(g.copies):
		return before, err
	}
	return before, nil // the copy stays readable without its source
}

// unreached returns the partitions whose offsets a consumer must wait for. It could read nothing there yet, and if a forced
// switch came first, it would keep its position and skip the new records below it. An offset beyond the end of the source
// is never reached, and is left to the consumer.
func (b *Broker) unreached(ctx context.Context, g *groupOffsets, beyond []ops.MigratedOffset) (logs []ops.LogRef) {
	if len(beyond) == 0 {
		return nil
	}
	topics := map[store.TopicID]*ops.TopicInfo{}
	for i := range g.copies {
		topics[g.copies[i].TopicID] = &g.copies[i]
	}
	lookups := offsetLookups{broker: b}
	ends := make([]*read.Lookup, len(beyond))
	for i, o := range beyond {
		ends[i] = lookups.add(topics[o.TopicID], o.Partition, upstream.Latest)
	}
	lookups.resolve(ctx, 0)
	for i, end := range ends {
		if end.Code != 0 || end.Offset >= beyond[i].Offset {
			logs = append(logs, end.Log)
		}
	}
	return logs
}

// refreshGroup is refreshOffsets below feature level 9.
func (b *Broker) refreshGroup(ctx context.Context, g *groupOffsets) error {
	some := g.copied[:min(len(g.copied), b.planeLimits().Items)]
	request := &ops.GetOffsetsRequest{Groups: []ops.GroupPartitions{{GroupID: g.request.Group, Partitions: some}}, Locate: true}
	found, err := b.plane.GetOffsets(ctx, request)
	if err != nil {
		return err
	}
	location := found.Groups[0].Location
	if location == ops.LocationHere && len(found.Groups[0].Offsets) == len(g.copied) {
		return nil
	}
	err = b.groupCopier.Take(ctx, groupcopy.Refresh, g.request.Group, g.copies)
	if location == ops.LocationSource || errors.Is(err, groupcopy.ErrUnstable) {
		return err
	}
	return nil // the copy stays readable without its source
}

func (g *groupOffsets) noteCopy(topic *ops.TopicInfo, log ops.LogRef) {
	if !topic.Migration.HasSource() {
		return
	}
	if len(g.copies) == 0 || g.copies[len(g.copies)-1].TopicID != topic.TopicID {
		g.copies = append(g.copies, *topic)
	}
	g.copied = append(g.copied, log)
}
