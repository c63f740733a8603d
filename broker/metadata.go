package broker

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// metadata says which brokers there are, and which topics.
func (b *Broker) metadata(ctx context.Context, c *call, r *kmsg.MetadataRequest) *kmsg.MetadataResponse {
	response := kmsg.NewPtrMetadataResponse()
	brokers := b.brokersFor(ctx, c)
	response.ClusterID, response.ControllerID = &b.config.ClusterID, controller(brokers)
	for i := range brokers {
		m := kmsg.MetadataResponseBroker{NodeID: brokers[i].ID, Host: brokers[i].Host, Port: brokers[i].Port, Rack: brokers[i].Zone()}
		response.Brokers = append(response.Brokers, m)
	}
	leaders := cluster.LeadersFor(brokers, c.clientID)
	if r.Topics == nil || r.Version == 0 && len(r.Topics) == 0 {
		for _, info := range b.seenTopics(ctx, c) {
			c.reserve(ctx, int(info.Partitions), 0)
			response.Topics = append(response.Topics, topicMetadata(leaders, &info))
		}
	}
	r.Topics = distinct(r.Topics, topicNamed)
	// Clients before version 4 cannot say that they only look, and make no topics by that.
	for i := range r.Topics {
		response.Topics = append(response.Topics, b.describeTopic(ctx, c, &r.Topics[i], r.AllowAutoTopicCreation, leaders))
	}
	c.addOperations(r, response)
	return response
}

// topicNamed is what identifies a topic in a request: its name or else its id.
func topicNamed(t *kmsg.MetadataRequestTopic) (key struct {
	name string
	id   store.TopicID
}) {
	if key.name = text(t.Topic); key.name == "" {
		key.id = t.TopicID
	}
	return key
}

// addOperations says what the client may do, if it asks.
func (c *call) addOperations(r *kmsg.MetadataRequest, response *kmsg.MetadataResponse) {
	if r.IncludeClusterAuthorizedOperations {
		response.AuthorizedOperations = c.operations(ops.ResourceCluster, ops.ClusterName)
	}
	for i := range response.Topics {
		if t := &response.Topics[i]; r.IncludeTopicAuthorizedOperations && t.Topic != nil && t.ErrorCode != topicRefused {
			t.AuthorizedOperations = c.operations(ops.ResourceTopic, *t.Topic)
		}
	}
}

// controller is who administration is sent to: any broker carries it out.
func controller(brokers []cluster.Broker) int32 {
	if len(brokers) == 0 {
		return -1
	}
	return brokers[0].ID
}

func (b *Broker) describeTopic(ctx context.Context, c *call, r *kmsg.MetadataRequestTopic, create bool, l cluster.Leaders) kmsg.MetadataResponseTopic {
	name := text(r.Topic)
	t, err := b.topic(ctx, c, name, store.TopicID(r.TopicID), 0)
	if t == nil && err == nil && name != "" && create && b.config.AutoCreateTopics {
		if !c.mayCreate(name) {
			return missing(r, topicRefused)
		}
		var code ops.Code
		if code, err = b.makeTopic(ctx, name, b.config.Partitions, nil); err == nil && (code == ops.None || code == ops.TopicAlreadyExists) {
			c.audit(errcode.Of(code), "create topic %q", name)
			t, err = b.topics.Find(ctx, name, store.TopicID{}, 0)
		} else if err == nil {
			return missing(r, kerr.InvalidTopicException.Code)
		}
	}
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return missing(r, topicRefused)
	case err != nil:
		return missing(r, kerr.LeaderNotAvailable.Code) // which clients ask again for
	case t == nil && name == "":
		return missing(r, kerr.UnknownTopicID.Code)
	case t == nil:
		return missing(r, kerr.UnknownTopicOrPartition.Code)
	}
	c.reserve(ctx, int(t.Partitions), 0)
	return topicMetadata(l, t)
}

func missing(r *kmsg.MetadataRequestTopic, code int16) kmsg.MetadataResponseTopic {
	t := kmsg.NewMetadataResponseTopic()
	t.ErrorCode, t.Topic, t.TopicID = code, r.Topic, r.TopicID
	return t
}

// topicMetadata is a topic with its partitions. Of each one, clients see the broker that leads it.
func topicMetadata(l cluster.Leaders, info *ops.TopicInfo) kmsg.MetadataResponseTopic {
	t := kmsg.NewMetadataResponseTopic()
	t.Topic, t.TopicID = new(info.TopicName), info.TopicID
	t.Partitions = make([]kmsg.MetadataResponseTopicPartition, info.Partitions)
	for i := range t.Partitions {
		p := kmsg.NewMetadataResponseTopicPartition()
		p.Partition, p.Leader, p.LeaderEpoch = int32(i), l.Of(info.TopicID, int32(i)), 0
		if p.Leader < 0 {
			p.ErrorCode = kerr.LeaderNotAvailable.Code
		} else {
			p.Replicas = []int32{p.Leader}
			p.ISR = p.Replicas
		}
		t.Partitions[i] = p
	}
	return t
}
