package share

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// noLeader is the hint in every response. Clients follow one only to a higher leader epoch, and a new holder has none.
const noLeader = -1

// holderEpochTag is a tagged field of a partition with records. Clients ignore it; it tells a checker who gave out a lock.
const holderEpochTag = 10_000

// chooseReported keeps the partitions that the response names: as in Kafka, the new ones, and those with records, an error, or
// the end of one.
func (f *fetch) chooseReported() {
	f.sources = slices.DeleteFunc(f.sources, func(s *source) bool {
		known := s.reported == 0
		s.reported = s.code
		return known && s.code == 0 && s.records == 0 && f.acks.byLog[s.log] == nil
	})
}

// encode writes a ShareFetch response. kmsg would copy the records twice.
func (f *fetch) encode(ctx context.Context) *read.Response {
	for _, a := range f.acks.all {
		if f.problem.code == 0 && f.byLog[a.log] == nil {
			f.sources = append(f.sources, &source{entry: &entry{log: a.log}})
		}
	}
	response := f.connection.holder.reader.NewResponse(f.request.Version, f.countBytes(ctx))
	topics := byTopic(f.sources, func(s *source) ops.LogRef { return s.log })
	buf := kbin.AppendInt32(make([]byte, 0, 128), 0) // throttle time
	buf = kbin.AppendInt32(appendError(buf, f.problem), f.lockMillis)
	buf = kbin.AppendCompactArrayLen(buf, len(topics))
	for _, sources := range topics {
		buf = kbin.AppendCompactArrayLen(append(buf, sources[0].log.TopicID[:]...), len(sources))
		for _, s := range sources {
			buf = f.appendPartition(response, buf, s)
		}
		buf = append(buf, noTags)
	}
	buf = kbin.AppendCompactArrayLen(buf, 0) // endpoints of leaders
	response.Append(append(buf, noTags))
	return response
}

const noTags = 0

func (f *fetch) countBytes(ctx context.Context) (bytes int64) {
	var count func(*ops.TopicInfo, int)
	for _, s := range f.sources {
		if s.bytes == 0 {
			continue
		}
		if count == nil {
			count = f.client.Counter(ctx)
		}
		count(s.topic, s.bytes)
		bytes += int64(s.bytes)
	}
	return bytes
}

// appendPartition moves buf to the response before the records, and returns what follows them.
func (f *fetch) appendPartition(response *read.Response, buf []byte, s *source) []byte {
	var acknowledged requestError
	if a := f.acks.byLog[s.log]; a != nil {
		acknowledged = a.requestError
	}
	buf = kbin.AppendInt32(buf, s.log.Partition)
	buf = appendError(appendError(buf, requestError{code: s.code}), acknowledged)
	buf = append(kbin.AppendInt32(kbin.AppendInt32(buf, noLeader), noLeader), noTags)
	response.Append(kbin.AppendCompactArrayLen(buf, s.bytes))
	for _, batch := range s.batches {
		response.Append(batch)
	}
	buf = kbin.AppendCompactArrayLen(buf[:0], len(s.ranges))
	for _, r := range s.ranges {
		buf = kbin.AppendInt64(kbin.AppendInt64(buf, r.FirstOffset), r.LastOffset)
		buf = append(kbin.AppendInt16(buf, r.DeliveryCount), noTags)
	}
	if s.records == 0 {
		return append(buf, noTags)
	}
	const tags, tagBytes = 1, 8
	buf = kbin.AppendUvarint(append(buf, tags), holderEpochTag)
	return kbin.AppendInt64(append(buf, tagBytes), s.holderEpoch)
}

func appendError(buf []byte, e requestError) []byte {
	return kbin.AppendCompactNullableString(kbin.AppendInt16(buf, e.code), e.message)
}

// byTopic keeps the order of each topic's partitions, and of the topics' first ones.
func byTopic[P any](partitions []P, logOf func(P) ops.LogRef) (topics [][]P) {
	places := map[store.TopicID]int{}
	for _, p := range partitions {
		id := logOf(p).TopicID
		at, ok := places[id]
		if !ok {
			at = len(topics)
			topics = append(topics, nil)
			places[id] = at
		}
		topics[at] = append(topics[at], p)
	}
	return topics
}
