package broker

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"uuid"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// maxCreatedPartitions bounds the partitions that one request creates, in all its topics.
const maxCreatedPartitions = 100_000

// createTopics creates topics. validate_only makes the same checks.
func (b *Broker) createTopics(ctx context.Context, c *call, r *kmsg.CreateTopicsRequest) *kmsg.CreateTopicsResponse {
	defer b.awaitWrites(ctx, c)
	response := kmsg.NewPtrCreateTopicsResponse()
	name := func(t *kmsg.CreateTopicsRequestTopic) string { return t.Topic }
	twice := repeated(r.Topics, name)
	view := b.viewOf(ctx, c)
	for _, asked := range distinct(r.Topics, name) {
		topic := ops.CreateTopic{}
		v := errorStatus(kerr.InvalidRequest, "duplicate topic in the request")
		if !twice[asked.Topic] {
			topic, v = b.checkNewTopic(ctx, c, view, &asked)
		}
		if v.code == 0 && !r.ValidateOnly {
			v = b.admitMutation(c, int64(topic.NumPartitions))
		}
		if v.code == 0 && !r.ValidateOnly {
			topic.TopicID = newTopicID()
			v = b.putTopic(ctx, c, topic)
		}
		if !r.ValidateOnly {
			var config map[string]string // a rejected one may hold anything, such as a client's password
			if v.code == 0 {
				config = topic.Config
			}
			c.audit(v.code, ops.ResourceTopic, asked.Topic,
				"topic %q, %d partitions, config %v", asked.Topic, max(topic.NumPartitions, asked.NumPartitions), config)
		}
		t := kmsg.NewCreateTopicsResponseTopic()
		t.Topic = asked.Topic
		t.ErrorCode = v.code
		t.ErrorMessage = v.message
		if v.code == 0 {
			replicas := int16(view.ReplicationFactor(topic.ReplicationFactor))
			b.describeCreated(ctx, c, &t, &topic, replicas, r.Version >= firstCreatedConfigs && len(response.Topics) < maxDescribed)
		}
		response.Topics = append(response.Topics, t)
	}
	response.ThrottleMillis = c.throttleMillis
	return response
}

func (b *Broker) checkNewTopic(
	ctx context.Context, c *call, view *cluster.View, r *kmsg.CreateTopicsRequestTopic,
) (t ops.CreateTopic, v itemStatus) {
	if !c.mayTopic(r.Topic) {
		return t, itemStatus{topicDenied, c.denialMessage()}
	}
	return b.checkCreatedTopic(ctx, c, view, r)
}

// checkCreatedTopic checks a topic that the client has the permission to create.
func (b *Broker) checkCreatedTopic(
	ctx context.Context, c *call, view *cluster.View, r *kmsg.CreateTopicsRequestTopic,
) (t ops.CreateTopic, v itemStatus) {
	if err := ops.CheckTopicName(r.Topic); err != nil {
		return t, errorStatus(kerr.InvalidTopicException, err.Message)
	}
	switch known, err := b.currentTopic(ctx, c, r.Topic, store.TopicID{}); {
	case err != nil:
		return t, planeErrorStatus(err)
	case known != nil:
		return t, errorStatus(kerr.TopicAlreadyExists, "the topic already exists")
	}
	t.TopicName = r.Topic
	t.Config = map[string]string{}
	for _, config := range r.Configs {
		if config.Value == nil {
			return t, errorStatus(kerr.InvalidConfig, config.Name+": the value is null")
		}
		t.Config[config.Name] = *config.Value
	}
	if t.Config, v = checkInternalTopic(r.Topic, ops.CleanTopicConfig(t.Config)); v.code != 0 {
		return t, v
	}
	withDefaults := &ops.CreateTopic{Config: b.configOfNew(&t).Config}
	v = cmp.Or(b.checkConfig(t.Config), b.checkLags(&ops.TopicInfo{}, withDefaults), b.checkTable(c, r.Topic, nil, t.Config))
	if v.code != 0 {
		return t, v
	}
	if t.NumPartitions, v = b.askedPartitions(r); v.code != 0 {
		return t, v
	}
	t.ReplicationFactor = askedReplicas(r)
	t.Replicas = askedLists(view, r)
	if v = checkNewReplicas(view, t.ReplicationFactor, t.Replicas); v.code != 0 {
		return t, v
	}
	return t, b.allowPartitions(c, 0, t.NumPartitions)
}

// askedLists returns the replica lists of a new topic. It returns none if they name no broker of this cluster: scripts that were
// written for another cluster have always created their topics here.
func askedLists(view *cluster.View, r *kmsg.CreateTopicsRequestTopic) (lists []store.ReplicaList) {
	namesOurs := false
	for _, p := range r.ReplicaAssignment {
		lists = append(lists, store.ReplicaList{Partition: p.Partition, Brokers: p.Replicas})
		namesOurs = namesOurs || slices.ContainsFunc(p.Replicas, view.Knows)
	}
	if !namesOurs {
		return nil
	}
	return sortedByPartition(lists)
}

// askedReplicas is 0 for the default.
func askedReplicas(r *kmsg.CreateTopicsRequestTopic) int16 {
	if len(r.ReplicaAssignment) > 0 {
		return int16(min(len(r.ReplicaAssignment[0].Replicas), math.MaxInt16))
	}
	return max(r.ReplicationFactor, 0)
}

// askedPartitions is how many partitions a new topic is to have. It checks only the form of their replicas.
func (b *Broker) askedPartitions(r *kmsg.CreateTopicsRequestTopic) (int32, itemStatus) {
	switch {
	case len(r.ReplicaAssignment) > 0 && (r.NumPartitions != -1 || r.ReplicationFactor != -1):
		return 0, errorStatus(kerr.InvalidRequest, "with a replica assignment, the partitions and the replication factor must be -1")
	case len(r.ReplicaAssignment) > 0:
		return int32(len(r.ReplicaAssignment)), checkAssignment(r.ReplicaAssignment)
	case r.ReplicationFactor == 0 || r.ReplicationFactor < -1:
		return 0, errorStatus(kerr.InvalidReplicationFactor, "must be -1 or greater than 0; any such value is accepted, since the "+
			"object store provides durability")
	case r.NumPartitions == -1:
		return b.defaultPartitions(r.Topic), itemStatus{}
	case r.NumPartitions < 1:
		return 0, errorStatus(kerr.InvalidPartitions, "the number of partitions must be at least 1")
	}
	return r.NumPartitions, itemStatus{}
}

func checkAssignment(partitions []kmsg.CreateTopicsRequestTopicReplicaAssignment) itemStatus {
	seen := make([]bool, len(partitions))
	for _, p := range partitions {
		if p.Partition < 0 || int(p.Partition) >= len(seen) || seen[p.Partition] || len(p.Replicas) == 0 {
			return errorStatus(kerr.InvalidReplicaAssignment,
				"the partitions must be numbered from 0 without gaps, and each have a replica")
		}
		seen[p.Partition] = true
	}
	return itemStatus{}
}

// allowPartitions lets a topic grow from one number of partitions to another, and counts that against the request.
func (b *Broker) allowPartitions(c *call, from, to int32) itemStatus {
	if most := b.planeLimits().Partitions; int(to) > most {
		return errorStatus(kerr.InvalidPartitions, fmt.Sprintf("a topic can have at most %d partitions (topic.max.partitions)", most))
	}
	if c.created+to-from > maxCreatedPartitions {
		return errorStatus(kerr.PolicyViolation,
			fmt.Sprintf("one request can create at most %d partitions; send the rest in another request", maxCreatedPartitions))
	}
	c.created += to - from
	return itemStatus{}
}

// From version firstCreatedConfigs on, a response has the configs of its first maxDescribed topics. Those of a topic are
// a hundred times as large as its request.
const firstCreatedConfigs, maxDescribed = 5, 10_000

func (b *Broker) describeCreated(
	ctx context.Context, c *call, t *kmsg.CreateTopicsResponseTopic, topic *ops.CreateTopic, replicas int16, configs bool,
) {
	t.TopicID = topic.TopicID
	if !c.allows(access.DescribeConfigs.Topic(t.Topic)) {
		t.ConfigErrorCode = topicDenied
		return
	}
	t.NumPartitions = topic.NumPartitions
	t.ReplicationFactor = max(replicas, 1)
	if !configs {
		t.ConfigErrorCode = kerr.PolicyViolation.Code
		return
	}
	c.reserve(ctx, len(topicKeys)/2, 0) // these entries are small
	for _, e := range b.config.topicEntries(b.configOfNew(topic)) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsResponseTopicConfig{Name: e.Name, Value: e.Value, Source: int8(e.Source)})
	}
}

// configOfNew is the config that the control plane gives a topic which is created with its own.
func (b *Broker) configOfNew(topic *ops.CreateTopic) *ops.TopicInfo {
	own := topic.Config
	if topic.TopicName == topicname.Offsets {
		return &ops.TopicInfo{Config: own}
	}
	defaults := topicconfig.ApplicableDefaults(own, b.topicDefaults())
	info := &ops.TopicInfo{Config: ops.WithDefaults(own, defaults)}
	if inherited := ops.InheritedKeys(own, defaults); len(inherited) > 0 {
		info.Defaults = defaults
		info.Inherited = inherited
	}
	return info
}

func newTopicID() store.TopicID { return store.TopicID(uuid.NewV4()) }

// putTopic creates a topic, or gives one more partitions or another config. The handler ends with awaitWrites.
func (b *Broker) putTopic(ctx context.Context, c *call, t ops.CreateTopic) itemStatus {
	var done api.Info
	result, err := b.plane.CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{t}}, api.Observe(&done))
	if err != nil {
		return planeErrorStatus(err)
	}
	c.written = max(c.written, done.Index)
	if a := &result.Topics[0]; a.Error != ops.None {
		return itemStatus{errcode.Of(a.Error), &a.Message}
	}
	return itemStatus{}
}

// awaitWrites returns when this broker's topics show what the request has changed.
func (b *Broker) awaitWrites(ctx context.Context, c *call) {
	b.topics.Await(ctx, api.Info{Index: c.written})
}
