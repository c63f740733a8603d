package broker

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func init() {
	serve(2, 10, needs{group: access.Read, topic: access.Read}, (*Broker).offsetCommit)
	answered(1, 10, needs{group: access.Describe, topic: access.Describe}, (*Broker).offsetFetch)
	answered(0, 0, needs{group: access.Delete, topic: access.Read}, (*Broker).offsetDelete)
}

// offsetCommit keeps how far a group has read. It takes its place among the group's commits at
// once, whatever the client sends next.
func (b *Broker) offsetCommit(ctx context.Context, c *call, r *kmsg.OffsetCommitRequest) func() kmsg.Response {
	response := kmsg.NewPtrOffsetCommitResponse()
	commit := group.Commit{Group: r.Group, Member: r.MemberID, Instance: text(r.InstanceID), Generation: r.Generation}
	allowed := c.mayGroup(r.Group)
	var answers []*int16 // of the offsets in commit
	response.Topics = make([]kmsg.OffsetCommitResponseTopic, len(r.Topics))
	for i := range r.Topics {
		asked, topic := &r.Topics[i], &response.Topics[i]
		topic.Topic, topic.TopicID = asked.Topic, asked.TopicID
		topic.Partitions = make([]kmsg.OffsetCommitResponseTopicPartition, len(asked.Partitions))
		for j := range asked.Partitions {
			from, p := &asked.Partitions[j], &topic.Partitions[j]
			p.Partition = from.Partition
			if !allowed {
				p.ErrorCode = groupRefused
				continue
			}
			info, code := b.partition(ctx, c, asked.Topic, store.TopicID(asked.TopicID), from.Partition)
			offset := ops.CommittedOffset{Partition: from.Partition, Offset: from.Offset, LeaderEpoch: from.LeaderEpoch, Metadata: text(from.Metadata)}
			switch {
			case info == nil:
				p.ErrorCode = code
			case len(offset.Metadata) > maxOffsetMetadata:
				p.ErrorCode = kerr.OffsetMetadataTooLarge.Code
			default:
				offset.TopicID = info.TopicID
				commit.Offsets, answers = append(commit.Offsets, offset), append(answers, &p.ErrorCode)
			}
		}
	}
	if len(commit.Offsets) == 0 {
		return now(response)
	}
	wait := b.groups.Commit(commit)
	return func() kmsg.Response {
		code, each := wait()
		for i, to := range answers {
			if *to = code; code == 0 {
				*to = each[i]
			}
			if r.Version >= namesTopicsByID && *to == kerr.UnknownTopicOrPartition.Code {
				*to = kerr.UnknownTopicID.Code
			}
		}
		return response
	}
}

// namesTopicsByID is the version of OffsetCommit from which on it does.
const namesTopicsByID = 10

// maxOffsetMetadata is what consumers may keep with an offset, as for Kafka.
const maxOffsetMetadata = 4096

// offsetFetch says how far groups have read. Only their coordinator answers, from what the
// whole cluster agrees on.
func (b *Broker) offsetFetch(ctx context.Context, c *call, r *kmsg.OffsetFetchRequest) *kmsg.OffsetFetchResponse {
	response := kmsg.NewPtrOffsetFetchResponse()
	if r.Version < 8 { // one group
		one := kmsg.NewOffsetFetchRequestGroup()
		one.Group = r.Group
		if r.Topics != nil {
			one.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
		}
		for _, t := range r.Topics {
			one.Topics = append(one.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
		}
		answer := b.fetchOffsets(ctx, c, &one)
		response.ErrorCode = answer.ErrorCode
		if r.Version < 2 && answer.ErrorCode != 0 { // it has no code for the whole
			for i := range one.Topics {
				answer.Topics = append(answer.Topics, withoutOffsets(&one.Topics[i], answer.ErrorCode))
			}
		}
		for _, t := range answer.Topics {
			topic := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseTopicPartition(p))
			}
			response.Topics = append(response.Topics, topic)
		}
		return response
	}
	for i := range r.Groups {
		response.Groups = append(response.Groups, b.fetchOffsets(ctx, c, &r.Groups[i]))
	}
	return response
}

func (b *Broker) fetchOffsets(ctx context.Context, c *call, r *kmsg.OffsetFetchRequestGroup) kmsg.OffsetFetchResponseGroup {
	answer := kmsg.OffsetFetchResponseGroup{Group: r.Group}
	if !c.mayGroup(r.Group) {
		answer.ErrorCode = groupRefused
		return answer
	}
	if answer.ErrorCode = b.groups.Coordinates(ctx, r.Group); answer.ErrorCode != 0 {
		return answer
	}
	topics, denied := make([]*ops.TopicInfo, len(r.Topics)), make([]bool, len(r.Topics))
	asked := ops.GroupPartitions{GroupID: r.Group}
	for i := range r.Topics {
		t, err := b.topic(ctx, c, r.Topics[i].Topic, store.TopicID(r.Topics[i].TopicID), 0)
		denied[i] = errors.Is(err, kerr.TopicAuthorizationFailed)
		if err != nil && !denied[i] { // without an offset a consumer would begin anew
			return b.offsetsLater(answer, err)
		}
		topics[i] = t
		for _, p := range r.Topics[i].Partitions {
			if t != nil && p >= 0 && int64(p) < t.Partitions {
				asked.Partitions = append(asked.Partitions, ops.LogRef{TopicID: t.TopicID, Partition: p})
			}
		}
	}
	committed := map[ops.LogRef]*ops.GroupOffset{}
	if r.Topics == nil || len(asked.Partitions) > 0 {
		got, err := b.plane.GetOffsets(ctx, &ops.GetOffsetsRequest{Groups: []ops.GroupPartitions{asked}})
		if err != nil {
			return b.offsetsLater(answer, err)
		}
		for i := range got.Groups[0].Offsets {
			o := &got.Groups[0].Offsets[i]
			committed[ops.LogRef{TopicID: o.TopicID, Partition: o.Partition}] = o
		}
	}
	if r.Topics == nil {
		return b.allOffsets(ctx, c, answer, committed)
	}
	for i := range r.Topics {
		if denied[i] {
			answer.Topics = append(answer.Topics, withoutOffsets(&r.Topics[i], topicRefused))
			continue
		}
		topic := kmsg.OffsetFetchResponseGroupTopic{Topic: r.Topics[i].Topic, TopicID: r.Topics[i].TopicID}
		for _, p := range r.Topics[i].Partitions {
			var o *ops.GroupOffset
			if topics[i] != nil {
				o = committed[ops.LogRef{TopicID: topics[i].TopicID, Partition: p}]
			}
			partition := fetchedOffset(p, o)
			if topics[i] == nil && topic.Topic == "" { // by name, a topic that is not there has no offsets
				partition.ErrorCode = kerr.UnknownTopicID.Code
			}
			topic.Partitions = append(topic.Partitions, partition)
		}
		answer.Topics = append(answer.Topics, topic)
	}
	return answer
}

// withoutOffsets is a topic with an error for each partition that was asked for.
func withoutOffsets(r *kmsg.OffsetFetchRequestGroupTopic, code int16) kmsg.OffsetFetchResponseGroupTopic {
	topic := kmsg.OffsetFetchResponseGroupTopic{Topic: r.Topic, TopicID: r.TopicID}
	for _, partition := range r.Partitions {
		p := fetchedOffset(partition, nil)
		p.ErrorCode = code
		topic.Partitions = append(topic.Partitions, p)
	}
	return topic
}

// offsetsLater has the client ask again.
func (b *Broker) offsetsLater(answer kmsg.OffsetFetchResponseGroup, why error) kmsg.OffsetFetchResponseGroup {
	b.logger.Warn("kafka: the offsets of a group cannot be read for now", "group", answer.Group, "error", why)
	answer.ErrorCode = kerr.CoordinatorLoadInProgress.Code
	return answer
}

// allOffsets adds every partition that a group has committed, by topic.
func (b *Broker) allOffsets(ctx context.Context, c *call, answer kmsg.OffsetFetchResponseGroup, committed map[ops.LogRef]*ops.GroupOffset) kmsg.OffsetFetchResponseGroup {
	topics, at := []kmsg.OffsetFetchResponseGroupTopic{}, map[store.TopicID]int{}
	for log, o := range committed {
		i, ok := at[log.TopicID]
		if !ok {
			info, err := b.topics.Find(ctx, "", log.TopicID, log.Partition)
			if err != nil {
				return b.offsetsLater(answer, err)
			}
			if info == nil || !c.seesTopic(info.TopicName) { // nil: it was just deleted
				continue
			}
			i = len(topics)
			at[log.TopicID] = i
			topics = append(topics, kmsg.OffsetFetchResponseGroupTopic{Topic: info.TopicName, TopicID: log.TopicID})
		}
		topics[i].Partitions = append(topics[i].Partitions, fetchedOffset(log.Partition, o))
	}
	answer.Topics = topics
	return answer
}

// fetchedOffset is an answer for one partition; nil: the group has not committed it.
func fetchedOffset(partition int32, o *ops.GroupOffset) kmsg.OffsetFetchResponseGroupTopicPartition {
	p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
	p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = partition, -1, -1, new("")
	if o != nil {
		p.Offset, p.LeaderEpoch, p.Metadata = o.Offset, o.LeaderEpoch, &o.Metadata
	}
	return p
}

// offsetDelete forgets how far a group has read some partitions.
func (b *Broker) offsetDelete(ctx context.Context, c *call, r *kmsg.OffsetDeleteRequest) *kmsg.OffsetDeleteResponse {
	response := kmsg.NewPtrOffsetDeleteResponse()
	if !c.mayGroup(r.Group) {
		response.ErrorCode = groupRefused
		return response
	}
	var offsets []group.Offset
	var answers []*int16
	response.Topics = make([]kmsg.OffsetDeleteResponseTopic, len(r.Topics))
	for i := range r.Topics {
		asked, topic := &r.Topics[i], &response.Topics[i]
		topic.Topic = asked.Topic
		topic.Partitions = make([]kmsg.OffsetDeleteResponseTopicPartition, len(asked.Partitions))
		for j := range asked.Partitions {
			p := &topic.Partitions[j]
			p.Partition = asked.Partitions[j].Partition
			info, code := b.partition(ctx, c, asked.Topic, store.TopicID{}, p.Partition)
			if p.ErrorCode = code; info != nil {
				offsets = append(offsets, group.Offset{Topic: asked.Topic, LogRef: ops.LogRef{TopicID: info.TopicID, Partition: p.Partition}})
				answers = append(answers, &p.ErrorCode)
			}
		}
	}
	code, each := b.groups.DeleteOffsets(ctx, r.Group, offsets)
	response.ErrorCode = code
	for i, to := range answers {
		*to = each[i]
		c.audit(cmp.Or(code, each[i]), "group %q, topic %q, partition %d", r.Group, offsets[i].Topic, offsets[i].Partition)
	}
	return response
}
