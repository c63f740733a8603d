package migration

import (
	"context"

	"github.com/cpnode/cpnode/broker/internal/migration/upstream"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/ops"
)

// readUncommitted is the isolation level with which a log ends at its high watermark.
const readUncommitted = 0

// Lookups collects the offset lookups of one request, and sends each to the cluster that has its result. The end of an unsealed copy
// lags behind the writes that were acknowledged, so that one comes from the source.
type Lookups struct {
	service  *Service
	local    []*read.Lookup
	atSource []upstream.Lookup
}

// NewLookups returns an empty collection, which takes the lookups of any topic.
func (s *Service) NewLookups() Lookups { return Lookups{service: s} }

// Add adds the lookup of a timestamp of ListOffsets. The returned value has its result after Resolve.
func (l *Lookups) Add(topic *ops.TopicInfo, partition int32, timestamp int64) *read.Lookup {
	lookup := &read.Lookup{Log: ops.LogRef{TopicID: topic.TopicID, Partition: partition}, Time: timestamp}
	if upstream.IsAtSource(&topic.Migration, timestamp) && l.service.mayUseSource() {
		lookup.LeaderEpoch = l.service.plane.LeaderEpoch()
		l.atSource = append(l.atSource, upstream.Lookup{Lookup: lookup, Topic: topic.TopicName})
	} else {
		l.local = append(l.local, lookup)
	}
	return lookup
}

// Resolve fills in all results. The source is asked first, because a copy may turn out to be sealed, and then has the result itself.
func (l *Lookups) Resolve(ctx context.Context, isolation int8) {
	sealed := l.service.upstream.Offsets(ctx, l.atSource, isolation)
	l.service.config.Reader.Offsets(ctx, append(l.local, sealed...), isolation)
}

// EpochEnds is read.Reader.EpochEnds for any topic; topics has that of each lookup. The current epoch of an unsealed copy ends where
// the source's log does. A consumer may know that offset already, and would take a lower end for a truncation.
func (s *Service) EpochEnds(ctx context.Context, topics []*ops.TopicInfo, lookups []read.EpochLookup) {
	current := s.plane.LeaderEpoch()
	pending := s.NewLookups()
	sourceEnds := map[ops.LogRef]*read.Lookup{}
	for i, l := range lookups {
		if topics[i].Migration.Unsealed() && l.Asked == current && sourceEnds[l.Log] == nil {
			sourceEnds[l.Log] = pending.Add(topics[i], l.Log.Partition, upstream.Latest)
		}
	}
	s.config.Reader.EpochEnds(ctx, lookups)
	pending.Resolve(ctx, readUncommitted)
	for i := range lookups {
		l := &lookups[i]
		if end := sourceEnds[l.Log]; end != nil && l.Code == 0 && l.Asked == s.plane.LeaderEpoch() {
			l.Code = end.Code
			l.End = max(l.End, end.Offset)
		}
	}
}
