package broker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/ops"
)

func (b *Broker) streamsGroupHeartbeat(
	ctx context.Context, c *call, r *kmsg.StreamsGroupHeartbeatRequest,
) *kmsg.StreamsGroupHeartbeatResponse {
	reject := func(code int16, why *string) *kmsg.StreamsGroupHeartbeatResponse {
		response := kmsg.NewPtrStreamsGroupHeartbeatResponse()
		response.ErrorCode = code
		response.ErrorMessage = why
		return response
	}
	if !c.mayGroup(r.Group) {
		return reject(groupDenied, c.denialMessage())
	}
	topics, err := group.StreamsTopics(r)
	switch {
	case err != nil:
		return reject(kerr.StreamsInvalidTopology.Code, message(err.Error()))
	case slices.ContainsFunc(topics, func(name string) bool { return !c.mayTopic(name) }):
		return reject(topicDenied, c.denialMessage())
	}
	if code := b.migrations.AdmitStreamsHeartbeat(ctx, r, topics); code != 0 {
		return reject(code, message("the group cannot move to this cluster from the source of its migration yet; "+
			"the broker's log has the reason"))
	}
	response := b.groups.StreamsHeartbeat(ctx, c.client(), r, func(ctx context.Context, missing []kmsg.TopicInfo) string {
		return b.createStreamsTopics(ctx, c, missing)
	})
	for _, e := range response.PartitionsByUserEndpoint {
		c.reserve(ctx, 1, endpointBytes(&e))
	}
	return response
}

// endpointBytes is about what an endpoint takes in an encoded response. The entry itself is shared with the coordinator.
func endpointBytes(e *kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint) int {
	bytes := len(e.UserEndpoint.Host)
	for _, t := range e.ActivePartitions {
		bytes += len(t.Topic) + 4*len(t.Partitions)
	}
	for _, t := range e.StandbyPartitions {
		bytes += len(t.Topic) + 4*len(t.Partitions)
	}
	return bytes
}

// maxNamedTopics bounds the topics that a status names.
const maxNamedTopics = 10

// createStreamsTopics is a group.TopicCreator. It makes the checks of CreateTopics, and creates the topics that pass them.
func (b *Broker) createStreamsTopics(ctx context.Context, c *call, topics []kmsg.TopicInfo) (problem string) {
	defer b.awaitWrites(ctx, c)
	view := b.viewOf(ctx, c)
	var denied []string
	for _, info := range topics {
		if !c.mayCreateUnreserved(info.Topic) {
			denied = append(denied, info.Topic)
			continue
		}
		topic, v := b.checkCreatedTopic(ctx, c, view, asNewTopic(&info))
		if v.code == 0 {
			v = b.admitMutation(c, int64(topic.NumPartitions))
		}
		if v.code == 0 {
			topic.TopicID = newTopicID()
			v = b.putTopic(ctx, c, topic)
			c.audit(v.code, ops.ResourceTopic, info.Topic,
				"topic %q, %d partitions, config %v", info.Topic, topic.NumPartitions, topic.Config)
		}
		if v.code != 0 && v.code != kerr.TopicAlreadyExists.Code && problem == "" {
			why := cmp.Or(v.message, &kerr.TypedErrorForCode(v.code).Message)
			problem = fmt.Sprintf("%s cannot be created: %.500s.", info.Topic, *why)
		}
	}
	if len(denied) > 0 {
		named := strings.Join(denied[:min(len(denied), maxNamedTopics)], ", ")
		return fmt.Sprintf("%s lacks the permission to create %s.", c.user.Principal(), named)
	}
	return problem
}

// mayCreateUnreserved reports whether the client could create a topic with CreateTopics.
func (c *call) mayCreateUnreserved(topic string) bool {
	return c.mayCreate(topic) && (!c.isReserved(access.Create.Topic(topic)) || c.may(access.Alter.Cluster()))
}

// asNewTopic returns the request for an internal topic. A topology leaves the replication factor to the broker with 0.
func asNewTopic(info *kmsg.TopicInfo) *kmsg.CreateTopicsRequestTopic {
	r := &kmsg.CreateTopicsRequestTopic{
		Topic: info.Topic, NumPartitions: info.NumPartitions, ReplicationFactor: cmp.Or(info.ReplicationFactor, -1),
	}
	for _, config := range info.Configs {
		r.Configs = append(r.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: config.Key, Value: &config.Value})
	}
	return r
}
