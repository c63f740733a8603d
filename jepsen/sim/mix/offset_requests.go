package mix

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/test/framework/must"
)

// membership is the identity under which a client commits offsets.
type membership struct {
	group, member string
	instance      *string
	// epoch is the generation of a classic group, or the member epoch.
	epoch int32
}

// nonMember is the identity of a client that commits to a group without members.
func nonMember(group string) membership { return membership{group: group, epoch: -1} }

// offsetCommit is one OffsetCommit or TxnOffsetCommit, which gives several partitions of a topic the same offset.
type offsetCommit struct {
	membership
	topic      *topic
	partitions []int32
	offset     int64
	// isOversized gives the commit more metadata than a coordinator accepts.
	isOversized bool
}

func (c *offsetCommit) metadata() *string {
	const maxMetadataBytes = 4096
	if c.isOversized {
		return new(strings.Repeat("m", maxMetadataBytes+1))
	}
	return new(metadataOf(c.offset))
}

// sendCommit sends a commit once, and returns the first error of its partitions.
func sendCommit(ctx context.Context, to kmsg.Requestor, c offsetCommit) error {
	topic := kmsg.OffsetCommitRequestTopic{Topic: c.topic.Name, TopicID: c.topic.id}
	for _, index := range c.partitions {
		topic.Partitions = append(topic.Partitions,
			kmsg.OffsetCommitRequestTopicPartition{Partition: index, Offset: c.offset, LeaderEpoch: -1, Metadata: c.metadata()})
	}
	request := &kmsg.OffsetCommitRequest{
		Group: c.group, MemberID: c.member, InstanceID: c.instance, Generation: c.epoch, Topics: []kmsg.OffsetCommitRequestTopic{topic},
	}
	return attempt(ctx, func(ctx context.Context) {
		for _, p := range must.Get(request.RequestWith(ctx, to)).Topics[0].Partitions {
			must.Do(kerr.ErrorForCode(p.ErrorCode))
		}
	})
}

// offsetFetch is one OffsetFetch, of whose response one partition matters.
type offsetFetch struct {
	group         string
	log           partition
	requireStable bool
	// asksForAll requests all topics of the group. The response then omits a partition without a committed offset.
	asksForAll bool
}

// fetchOffset returns noOffset for a partition without a committed offset. It fails at any error code.
func (a *actor) fetchOffset(ctx context.Context, from kmsg.Requestor, f offsetFetch) (offset int64) {
	// Versions below 8 have one group in fields of their own.
	request := &kmsg.OffsetFetchRequest{Group: f.group, RequireStable: f.requireStable}
	request.Groups = []kmsg.OffsetFetchRequestGroup{{Group: f.group, MemberEpoch: -1}}
	if !f.asksForAll {
		indexes := []int32{f.log.index}
		request.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: f.log.Name, Partitions: indexes}}
		request.Groups[0].Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: f.log.Name, TopicID: f.log.id, Partitions: indexes}}
	}
	for _, p := range fetchedPartitions(must.Get(request.RequestWith(ctx, from))) {
		if p.Partition != f.log.index {
			continue
		}
		must.Do(kerr.ErrorForCode(p.ErrorCode))
		if p.Offset != noOffset && (p.Metadata == nil || *p.Metadata != metadataOf(p.Offset)) {
			a.observer.Fail("an offset has the metadata of another: group %s at offset %d of %s", f.group, p.Offset, f.log)
		}
		return p.Offset
	}
	return noOffset
}

// fetchedPartitions returns the partitions of a response of any version, for a group that has offsets in one topic.
func fetchedPartitions(response *kmsg.OffsetFetchResponse) (all []kmsg.OffsetFetchResponseGroupTopicPartition) {
	must.Do(kerr.ErrorForCode(response.ErrorCode))
	for _, group := range response.Groups {
		must.Do(kerr.ErrorForCode(group.ErrorCode))
		for _, t := range group.Topics {
			all = append(all, t.Partitions...)
		}
	}
	if len(response.Groups) > 0 {
		return all
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			all = append(all, kmsg.OffsetFetchResponseGroupTopicPartition(p))
		}
	}
	return all
}

// awaitOffset repeats a fetch of stable offsets at the group's coordinator until it succeeds.
func (a *actor) awaitOffset(ctx context.Context, group string, p partition) (offset int64) {
	insist(ctx, "a stable offset of group "+group, func(ctx context.Context) {
		offset = a.fetchOffset(ctx, a.coordinatorOf(ctx, group), offsetFetch{group: group, log: p, requireStable: true})
	})
	return offset
}

// checkHistory compares a fetched offset with the commits before it.
func (a *actor) checkHistory(h *commitHistory, group string, offset int64) {
	if err := h.check(offset); err != nil {
		a.observer.Fail("%v, in group %s", err, group)
	}
}

// route sends the requests of a group to the coordinator that it has found last. It looks again only after an error, as a client does,
// so it also reaches a coordinator that was replaced. It is for one goroutine.
type route struct {
	actor       *actor
	group       string
	coordinator kmsg.Requestor
}

// errNoCoordinator has no Kafka error code, because the request was not sent.
var errNoCoordinator = errors.New("the coordinator is not known")

// Request implements kmsg.Requestor.
func (r *route) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	if r.coordinator == nil && must.Try(func() { r.coordinator = r.actor.coordinatorOf(ctx, r.group) }) != nil {
		return nil, errNoCoordinator
	}
	return r.coordinator.Request(ctx, request)
}

// note takes the outcome of a request.
func (r *route) note(err error) {
	if outcome := outcomeOf(err); outcome == commitFailed || outcome == commitUnanswered {
		r.coordinator = nil
	}
}

// abandonSoon returns a context that ends at about the time when a request is served. franz-go then closes the connection, so the
// client does not learn the outcome.
func (a *actor) abandonSoon(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, a.upTo(oneOf(a.random, 3*time.Millisecond, 10*time.Millisecond)))
}
