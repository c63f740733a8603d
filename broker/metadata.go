package broker

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// metadata says which brokers there are, and which topics.
func (b *Broker) metadata(ctx context.Context, c *call, r *kmsg.MetadataRequest) *kmsg.MetadataResponse {
	response := kmsg.NewPtrMetadataResponse()
	b.awaitCrashes(ctx, c)
	view := b.viewOf(ctx, c)
	brokers := view.Listed
	response.ClusterID = &b.config.ClusterID
	response.ControllerID = controller(brokers)
	if len(brokers) == 0 { // librdkafka would forget all addresses, and not come back after a restart of the whole cluster
		brokers = cluster.NewView(b.brokers.Own(), c.conn.listener, c.clientID, c.conn.zone).Listed
	}
	for i := range brokers {
		response.Brokers = append(response.Brokers, brokerMetadata(&brokers[i]))
	}
	var topics []*ops.TopicInfo // those of the response; nil for an error
	if r.Topics == nil || (r.Version == 0 && len(r.Topics) == 0) {
		for info := range b.visibleTopics(ctx, c, "") {
			c.reserve(ctx, int(info.Partitions), 0)
			response.Topics = append(response.Topics, topicMetadata(view, b.leaderEpoch(), info))
			topics = append(topics, info)
		}
	}
	r.Topics = distinct(r.Topics, topicNamed)
	create := b.config.AutoCreateTopics && (r.AllowAutoTopicCreation || r.Version < 4) // before version 4 a client cannot say no
	for i := range r.Topics {
		info, code := b.namedTopic(ctx, c, &r.Topics[i], create)
		topics = append(topics, info)
		if info == nil {
			response.Topics = append(response.Topics, topicWithError(&r.Topics[i], code))
			continue
		}
		c.reserve(ctx, int(info.Partitions), 0)
		response.Topics = append(response.Topics, topicMetadata(view, b.leaderEpoch(), info))
	}
	b.nameHolders(ctx, c, view, response.Topics)
	c.addOperations(r, response)
	b.adaptMetadata(c, view, topics, response)
	if len(r.Topics) > 0 && !c.conn.local { // a request for all topics does not say that the client needs their leaders
		b.listenerUse.RecordReferrals(c.conn.listener, response)
	}
	return response
}

func brokerMetadata(b *cluster.Broker) kmsg.MetadataResponseBroker {
	return kmsg.MetadataResponseBroker{NodeID: b.ID, Host: b.Host, Port: b.Port, Rack: b.Zone()}
}

// topicNamed is the name or else the id.
func topicNamed(t *kmsg.MetadataRequestTopic) topicKey {
	if name := text(t.Topic); name != "" {
		return topicKey{name: name}
	}
	return topicKey{id: t.TopicID}
}

// addOperations says what the client may do, if it asks.
func (c *call) addOperations(r *kmsg.MetadataRequest, response *kmsg.MetadataResponse) {
	if r.IncludeClusterAuthorizedOperations {
		response.AuthorizedOperations = c.authorizedOperations(ops.ResourceCluster, ops.ClusterName)
	}
	for i := range response.Topics {
		if t := &response.Topics[i]; r.IncludeTopicAuthorizedOperations && t.Topic != nil && t.ErrorCode != topicDenied {
			t.AuthorizedOperations = c.authorizedOperations(ops.ResourceTopic, *t.Topic)
		}
	}
}

// controller returns the broker to which clients send admin requests. Any broker can serve them.
func controller(brokers []cluster.Broker) int32 {
	if len(brokers) == 0 {
		return -1
	}
	return brokers[0].ID
}

// namedTopic returns a topic that the request names, or else an error code.
func (b *Broker) namedTopic(ctx context.Context, c *call, r *kmsg.MetadataRequestTopic, create bool) (*ops.TopicInfo, int16) {
	name := text(r.Topic)
	create = create && !c.isReserved(access.Create.Topic(name)) // it would get the default retention
	create = create && mayAutoCreate(name)
	t, err := b.topic(ctx, c, name, store.TopicID(r.TopicID), 0)
	if t == nil && err == nil && r.Topic != nil && store.TopicID(r.TopicID).IsZero() {
		switch {
		case create && !c.mayCreate(name):
			return nil, topicDenied
		case ops.CheckTopicName(name) != nil:
			return nil, kerr.InvalidTopicException.Code
		case create:
			t, err = b.autoCreate(ctx, c, name)
		}
	}
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return nil, topicDenied
	case err != nil:
		return nil, kerr.LeaderNotAvailable.Code // retriable
	case t == nil && name == "":
		return nil, kerr.UnknownTopicID.Code
	case t == nil:
		return nil, kerr.UnknownTopicOrPartition.Code
	}
	return t, 0
}

// autoCreate creates a topic that a client asks for. After an error the client asks again.
func (b *Broker) autoCreate(ctx context.Context, c *call, name string) (*ops.TopicInfo, error) {
	partitions := b.defaultPartitions(name)
	v := b.allowPartitions(c, 0, partitions)
	if v.code == 0 && b.admitMutation(c, int64(partitions)).code != 0 {
		return nil, kerr.ThrottlingQuotaExceeded
	}
	if v.code == 0 {
		v = b.putTopic(ctx, c, ops.CreateTopic{TopicID: newTopicID(), TopicName: name, NumPartitions: partitions})
		c.audit(v.code, ops.ResourceTopic, name, "create topic %q", name)
	}
	if v.code != 0 && v.code != kerr.TopicAlreadyExists.Code {
		b.logger.Warn("kafka: automatic topic creation failed", "topic", name, "reason", text(v.message))
		return nil, kerr.ErrorForCode(v.code)
	}
	b.awaitWrites(ctx, c)
	return b.topics.Find(ctx, name, store.TopicID{}, 0)
}

// topicWithError returns the response for a topic that cannot be described.
func topicWithError(r *kmsg.MetadataRequestTopic, code int16) kmsg.MetadataResponseTopic {
	t := kmsg.NewMetadataResponseTopic()
	t.ErrorCode = code
	t.Topic = r.Topic
	t.TopicID = r.TopicID
	return t
}

// topicMetadata is a topic with its partitions. Every broker serves every partition, so all replicas are in sync.
func topicMetadata(view *cluster.View, leaderEpoch int32, info *ops.TopicInfo) kmsg.MetadataResponseTopic {
	t := kmsg.NewMetadataResponseTopic()
	t.Topic = new(info.TopicName)
	t.TopicID = info.TopicID
	// As in Kafka, the name decides: clients leave a copy of these topics out of lists and expressions.
	t.IsInternal = info.TopicName == topicname.Offsets || info.TopicName == "__transaction_state"
	t.Partitions = make([]kmsg.MetadataResponseTopicPartition, info.Partitions)
	for i := range t.Partitions {
		p := kmsg.NewMetadataResponseTopicPartition()
		p.Partition = int32(i)
		p.LeaderEpoch = leaderEpoch
		if leader := view.Leader(info, p.Partition); leader == nil {
			p.Leader = -1
			p.ErrorCode = kerr.LeaderNotAvailable.Code
		} else {
			p.Replicas = view.Replicas(info, p.Partition, leader)
			p.Leader = leader.ID
			p.ISR = p.Replicas
		}
		t.Partitions[i] = p
	}
	return t
}
