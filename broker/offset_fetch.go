package broker

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/clientconn"
	"github.com/cpnode/cpnode/broker/internal/migration"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// offsetFetch returns the committed offsets of groups. Only their coordinator serves it, with a linearizable read.
func (b *Broker) offsetFetch(ctx context.Context, c *call, r *kmsg.OffsetFetchRequest) *kmsg.OffsetFetchResponse {
	// Kafka handles a connection's requests one by one. Java relies on that: committed() after commitAsync() may take the response to
	// an OffsetFetch that was sent right behind the commit.
	if await := c.conn.awaitLastCommit.Swap(nil); await != nil {
		(*await)()
	}
	response := kmsg.NewPtrOffsetFetchResponse()
	if r.Version >= fetchesManyGroups {
		response.Groups = b.fetchOffsets(ctx, c,
			distinct(r.Groups, func(g *kmsg.OffsetFetchRequestGroup) string { return g.Group }), r.RequireStable)
		return response
	}
	one := kmsg.NewOffsetFetchRequestGroup()
	one.Group = r.Group
	if r.Topics != nil {
		one.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
	}
	for _, t := range r.Topics {
		one.Topics = append(one.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	result := b.fetchOffsets(ctx, c, []kmsg.OffsetFetchRequestGroup{one}, r.RequireStable)[0]
	response.ErrorCode = result.ErrorCode
	if r.Version < 2 && result.ErrorCode != 0 { // it has no code for the whole
		for i := range one.Topics {
			result.Topics = append(result.Topics, withoutOffsets(&one.Topics[i], result.ErrorCode))
		}
	}
	for _, t := range result.Topics {
		topic := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseTopicPartition(p))
		}
		response.Topics = append(response.Topics, topic)
	}
	return response
}

// groupOffsets is one group of an OffsetFetch.
type groupOffsets struct {
	request  *kmsg.OffsetFetchRequestGroup
	response *kmsg.OffsetFetchResponseGroup
	// named has the partitions that the request names and that exist, with their places in the response.
	named map[ops.LogRef]*kmsg.OffsetFetchResponseGroupTopicPartition
	// committed is what the control plane has of those, or of all where the request names no topics.
	committed []ops.GroupOffset
	// pending has the partitions with offsets in open transactions or beyond a copy, if the request requires stable offsets.
	pending []ops.LogRef
	// missing has the names of the topics that do not exist, and withheld those that have offsets all the same.
	missing, withheld []string
	// names has the name of each topic of the response, if the request names topics.
	names []string
	// migrating has the named partitions whose topics are being migrated.
	migrating migration.Partitions
	failed    error
}

func (b *Broker) fetchOffsets(
	ctx context.Context, c *call, groups []kmsg.OffsetFetchRequestGroup, stable bool,
) []kmsg.OffsetFetchResponseGroup {
	responses := make([]kmsg.OffsetFetchResponseGroup, len(groups))
	var allowed []*groupOffsets
	var requests []*kmsg.OffsetFetchRequestGroup
	for i := range groups {
		responses[i].Group = groups[i].Group
		if !c.mayGroup(groups[i].Group) {
			responses[i].ErrorCode = groupDenied
			continue
		}
		allowed = append(allowed, &groupOffsets{request: &groups[i], response: &responses[i]})
		requests = append(requests, &groups[i])
	}
	for i, code := range b.groups.CheckFetches(ctx, requests) {
		if code == kerr.CoordinatorNotAvailable.Code { // librdkafka would never ask again, and read nothing
			code = kerr.CoordinatorLoadInProgress.Code
		}
		allowed[i].response.ErrorCode = code
	}
	ours := slices.DeleteFunc(allowed, func(g *groupOffsets) bool { return g.response.ErrorCode != 0 })
	for _, g := range ours {
		if g.failed = b.resolveOffsets(ctx, c, g); g.failed == nil {
			g.pending, g.failed = b.migrations.RefreshOffsets(ctx, g.request.Group, g.migrating, stable)
		}
	}
	b.readOffsets(ctx, c, ours, stable)
	for _, g := range ours {
		if g.failed == nil {
			g.failed = b.fillOffsets(ctx, c, g)
			g.hidePending()
			b.hideWithheld(g, c.GetVersion())
			g.withholdTopics(b.migrations.AwaitedTopics(ctx, g.request.Group, g.missing), c.GetVersion())
		}
		if g.failed != nil { // without an offset a consumer would reset its position, so it must retry
			b.logger.Warn("kafka: cannot fetch the offsets of a consumer group", "group", g.request.Group, "error", g.failed)
			g.response.ErrorCode = kerr.CoordinatorLoadInProgress.Code
			g.response.Topics = nil
		}
		g.putRejectedLast()
	}
	return responses
}

// putRejectedLast gives the topics Kafka's order, in which those with an unknown id or without permission follow the others.
func (g *groupOffsets) putRejectedLast() {
	rank := func(t kmsg.OffsetFetchResponseGroupTopic) int {
		if len(t.Partitions) > 0 && (t.Partitions[0].ErrorCode == topicDenied || t.Partitions[0].ErrorCode == kerr.UnknownTopicID.Code) {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(g.response.Topics, func(x, y kmsg.OffsetFetchResponseGroupTopic) int { return rank(x) - rank(y) })
}

// resolveOffsets fills the response for the partitions that a group names as if none were committed, and fills g.named.
func (b *Broker) resolveOffsets(ctx context.Context, c *call, g *groupOffsets) error {
	g.named = map[ops.LogRef]*kmsg.OffsetFetchResponseGroupTopicPartition{}
	for i := range g.request.Topics {
		asked := &g.request.Topics[i]
		last := int32(0)
		for _, p := range asked.Partitions {
			last = max(last, p)
		}
		info, err := b.topic(ctx, c, asked.Topic, store.TopicID(asked.TopicID), last)
		g.names = append(g.names, asked.Topic)
		switch {
		case errors.Is(err, kerr.TopicAuthorizationFailed):
			g.response.Topics = append(g.response.Topics, withoutOffsets(asked, topicDenied))
		case err != nil:
			return err
		case info == nil && c.GetVersion() >= namesTopicsByID:
			g.response.Topics = append(g.response.Topics, withoutOffsets(asked, kerr.UnknownTopicID.Code))
		case info == nil: // by name, a topic that is not there has no offsets
			g.response.Topics = append(g.response.Topics, withoutOffsets(asked, 0))
			if ops.CheckTopicName(asked.Topic) == nil {
				g.missing = append(g.missing, asked.Topic)
			}
		default:
			g.names[i] = info.TopicName
			g.name(asked, info)
		}
	}
	return nil
}

func (g *groupOffsets) name(asked *kmsg.OffsetFetchRequestGroupTopic, info *ops.TopicInfo) {
	partitions := make([]kmsg.OffsetFetchResponseGroupTopicPartition, 0, len(asked.Partitions))
	for _, p := range asked.Partitions {
		log := ops.LogRef{TopicID: info.TopicID, Partition: p}
		if g.named[log] != nil {
			continue
		}
		partitions = append(partitions, fetchedOffset(p, nil))
		if p >= 0 && int64(p) < info.Partitions {
			g.named[log] = &partitions[len(partitions)-1]
			g.migrating.Add(info, p)
		}
	}
	g.response.Topics = append(g.response.Topics,
		kmsg.OffsetFetchResponseGroupTopic{Topic: asked.Topic, TopicID: asked.TopicID, Partitions: partitions})
}

// readOffsets reads the offsets of many groups in few calls.
func (b *Broker) readOffsets(ctx context.Context, c *call, groups []*groupOffsets, stable bool) {
	limits := b.planeLimits()
	var batch partitionBatch[ops.GroupPartitions, groupOffsets]
	var wide []*groupOffsets // their offsets exceed one response of the control plane
	name := func(g *groupOffsets, logs []ops.LogRef) {
		for some := range slices.Chunk(logs, min(limits.Items, limits.AnswerRows)) {
			batch.add(ops.GroupPartitions{GroupID: g.request.Group, Partitions: some}, g)
		}
	}
	read := func(asked []ops.GroupPartitions, of []*groupOffsets) error {
		got, err := b.plane.GetOffsets(ctx, &ops.GetOffsetsRequest{Groups: asked, Pending: stable, Trashed: true})
		if len(asked) == 1 && of[0].request.Topics == nil && asked[0].Partitions == nil && ops.HasCode(err, ops.RequestTooLarge) {
			wide = append(wide, of[0])
			return nil
		}
		for i := 0; err == nil && i < len(got.Groups); i++ {
			c.reserve(ctx, len(got.Groups[i].Pending), offsetsBytes(got.Groups[i].Offsets))
			of[i].committed = append(of[i].committed, got.Groups[i].Offsets...)
			of[i].pending = append(of[i].pending, got.Groups[i].Pending...)
			of[i].withheld = append(of[i].withheld, got.Groups[i].Withheld...)
		}
		return err
	}
	fail := func(g *groupOffsets, err error) { g.failed = err }
	for _, g := range groups {
		if g.request.Topics == nil {
			batch.add(ops.GroupPartitions{GroupID: g.request.Group}, g)
		} else if g.failed == nil {
			name(g, slices.SortedFunc(maps.Keys(g.named), ops.LogRef.Compare))
		}
		if g.failed == nil {
			for some := range slices.Chunk(g.missing, limits.Items) {
				batch.add(ops.GroupPartitions{GroupID: g.request.Group, TopicNames: some}, g)
			}
		}
	}
	batch.run(limits.Items, read, fail)
	for _, g := range wide {
		var topics []*ops.TopicInfo
		topics, g.failed = b.listTopics(ctx, c)
		batch = partitionBatch[ops.GroupPartitions, groupOffsets]{}
		name(g, c.logsOf(ctx, topics))
		batch.run(1, read, fail)
	}
}

// offsetsBytes is the memory of offsets that were read, and are to be sent.
func offsetsBytes(offsets []ops.GroupOffset) (bytes int) {
	for i := range offsets {
		bytes += clientconn.ElementBytes + 2*len(offsets[i].Metadata)
	}
	return bytes
}

// fillOffsets puts what a group has committed into its response. The partitions of a topic are adjacent.
func (b *Broker) fillOffsets(ctx context.Context, c *call, g *groupOffsets) error {
	for i := range g.committed {
		o := &g.committed[i]
		if g.request.Topics != nil {
			*g.named[ops.LogRef{TopicID: o.TopicID, Partition: o.Partition}] = fetchedOffset(o.Partition, o)
			continue
		}
		topics := &g.response.Topics
		if len(*topics) == 0 || (*topics)[len(*topics)-1].TopicID != o.TopicID {
			info, err := c.lookup.Find(ctx, b.topics, "", o.TopicID, 0)
			if err != nil {
				return err
			}
			if info == nil || !c.seesTopic(info.TopicName) { // nil: it was just deleted
				continue
			}
			*topics = append(*topics, kmsg.OffsetFetchResponseGroupTopic{Topic: info.TopicName, TopicID: o.TopicID})
		}
		last := &(*topics)[len(*topics)-1]
		last.Partitions = append(last.Partitions, fetchedOffset(o.Partition, o))
	}
	return nil
}

// hidePending replaces the offsets that an open transaction may yet change by UNSTABLE_OFFSET_COMMIT.
func (g *groupOffsets) hidePending() {
	if len(g.pending) == 0 {
		return
	}
	if g.request.Topics == nil {
		for _, t := range g.response.Topics {
			for i, p := range t.Partitions {
				g.named[ops.LogRef{TopicID: t.TopicID, Partition: p.Partition}] = &t.Partitions[i]
			}
		}
	}
	for _, log := range g.pending {
		if p := g.named[log]; p != nil {
			*p = fetchedOffset(log.Partition, nil)
			p.ErrorCode = kerr.UnstableOffsetCommit.Code
		}
	}
}

// knowsUnstableOffsets is the version of OffsetFetch from which on clients retry after UNSTABLE_OFFSET_COMMIT.
const knowsUnstableOffsets = 7

// hideWithheld has a consumer wait for a topic in the trash. Without an offset it would reset its position, and skip
// records after an undelete. With the offset it would skip those of a new topic of that name.
func (b *Broker) hideWithheld(g *groupOffsets, version int16) {
	slices.Sort(g.withheld)
	for i, name := range g.names {
		if _, withheld := slices.BinarySearch(g.withheld, name); !withheld {
			continue
		}
		b.logger.Warn("kafka: a consumer is waiting for its offsets for a topic in the trash; undelete the topic, "+
			"recreate it, or delete it permanently",
			"group", g.request.Group, "topic", name)
		withholdOffsets(&g.response.Topics[i], version)
	}
}

// withholdTopics withholds the offsets of the named topics. It sorts names.
func (g *groupOffsets) withholdTopics(names []string, version int16) {
	slices.Sort(names)
	for i, name := range g.names {
		if _, found := slices.BinarySearch(names, name); found {
			withholdOffsets(&g.response.Topics[i], version)
		}
	}
}

// withholdOffsets gives each partition an error after which a consumer asks again.
func withholdOffsets(topic *kmsg.OffsetFetchResponseGroupTopic, version int16) {
	code := kerr.UnstableOffsetCommit.Code
	if version < knowsUnstableOffsets {
		code = kerr.UnknownTopicOrPartition.Code
	}
	for i := range topic.Partitions {
		p := &topic.Partitions[i]
		*p = fetchedOffset(p.Partition, nil)
		p.ErrorCode = code
	}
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

// fetchedOffset returns the result for one partition. o is nil if the group has not committed it.
func fetchedOffset(partition int32, o *ops.GroupOffset) kmsg.OffsetFetchResponseGroupTopicPartition {
	p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
	p.Partition = partition
	p.Offset = -1
	p.LeaderEpoch = -1
	p.Metadata = new("")
	if o != nil {
		p.Offset = o.Offset
		p.LeaderEpoch = o.LeaderEpoch
		p.Metadata = &o.Metadata
	}
	return p
}
