package broker

import (
	"context"
	"crypto/rand"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// createTopics creates topics; the control plane judges names and values.
func (b *Broker) createTopics(ctx context.Context, c *call, r *kmsg.CreateTopicsRequest) *kmsg.CreateTopicsResponse {
	response := kmsg.NewPtrCreateTopicsResponse()
	for i := range r.Topics {
		t := b.createTopic(ctx, c, &r.Topics[i], r.ValidateOnly)
		if !r.ValidateOnly {
			c.audit(t.ErrorCode, "topic %q, %d partitions", t.Topic, max(t.NumPartitions, r.Topics[i].NumPartitions))
		}
		if t.ErrorCode == 0 && !c.allows(access.DescribeConfigs.Topic(t.Topic)) {
			t.ConfigErrorCode, t.Configs, t.NumPartitions, t.ReplicationFactor = topicRefused, nil, -1, -1
		}
		response.Topics = append(response.Topics, t)
	}
	return response
}

func (b *Broker) createTopic(ctx context.Context, c *call, r *kmsg.CreateTopicsRequestTopic, validateOnly bool) kmsg.CreateTopicsResponseTopic {
	t := kmsg.NewCreateTopicsResponseTopic()
	t.Topic = r.Topic
	partitions := r.NumPartitions
	if n := len(r.ReplicaAssignment); n > 0 {
		partitions = int32(n)
	} else if partitions == -1 {
		partitions = b.config.Partitions
	}
	fail := func(code int16, why string) kmsg.CreateTopicsResponseTopic {
		t.ErrorCode, t.ErrorMessage = code, &why
		return t
	}
	switch {
	case !c.mayTopic(r.Topic):
		return fail(topicRefused, *c.lacks())
	case partitions < 1:
		return fail(kerr.InvalidPartitions.Code, "a topic has at least one partition")
	case r.ReplicationFactor == 0 || r.ReplicationFactor < -1:
		return fail(kerr.InvalidReplicationFactor.Code, "must be -1 or more than 0; any number will do, since the object store keeps the records")
	}
	config := map[string]string{}
	for _, c := range r.Configs {
		if c.Value != nil {
			config[c.Name] = *c.Value
		}
	}
	config = ops.CleanTopicConfig(config)
	if wrong := wrongConfig(&ops.TopicInfo{}, config); wrong != "" {
		return fail(kerr.InvalidConfig.Code, wrong)
	}
	known, err := b.topics.Current(ctx, r.Topic, store.TopicID{})
	switch {
	case err != nil:
		return fail(failure(err), err.Error())
	case known != nil:
		return fail(kerr.TopicAlreadyExists.Code, "there is a topic of that name")
	}
	t.NumPartitions, t.ReplicationFactor = partitions, 1
	for _, known := range describedConfig(config, nil) {
		c := kmsg.NewCreateTopicsResponseTopicConfig()
		c.Name, c.Value, c.Source = known.Name, known.Value, int8(known.Source)
		t.Configs = append(t.Configs, c)
	}
	if validateOnly {
		return t
	}
	code, err := b.makeTopic(ctx, r.Topic, partitions, config)
	switch {
	case err != nil:
		return fail(failure(err), err.Error())
	case code == ops.InvalidRequest:
		return fail(kerr.InvalidTopicException.Code, "not a name that Kafka allows, or too many partitions")
	case code != ops.None:
		return fail(errcode.Of(code), string(code))
	}
	if strings.Contains(config["cleanup.policy"], "compact") {
		b.logger.Warn("kafka: topics are not compacted; this one keeps every record", "topic", r.Topic)
	}
	if made, _ := b.topics.Current(ctx, r.Topic, store.TopicID{}); made != nil {
		t.TopicID = made.TopicID
	}
	return t
}

// makeTopic creates a topic under a new id.
func (b *Broker) makeTopic(ctx context.Context, name string, partitions int32, config map[string]string) (ops.Code, error) {
	var id store.TopicID
	_, _ = rand.Read(id[:])                         // it never fails
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80 // a random UUID says so
	var done api.Info
	answer, err := b.plane.CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{
		{TopicID: id, TopicName: name, NumPartitions: partitions, Config: config}}}, api.Observe(&done))
	if err != nil {
		return "", err
	}
	b.topics.Await(ctx, done)
	return answer.Topics[0].Error, nil
}
