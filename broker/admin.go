package broker

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// describeCluster says which brokers there are.
func (b *Broker) describeCluster(ctx context.Context, c *call, r *kmsg.DescribeClusterRequest) *kmsg.DescribeClusterResponse {
	response := kmsg.NewPtrDescribeClusterResponse()
	if r.IncludeClusterAuthorizedOperations {
		response.ClusterAuthorizedOperations = c.operations(ops.ResourceCluster, ops.ClusterName)
	}
	brokers := b.brokersFor(ctx, c)
	response.ClusterID, response.ControllerID = b.config.ClusterID, controller(brokers)
	for i := range brokers {
		m := kmsg.DescribeClusterResponseBroker{NodeID: brokers[i].ID, Host: brokers[i].Host, Port: brokers[i].Port, Rack: brokers[i].Zone()}
		response.Brokers = append(response.Brokers, m)
	}
	return response
}

// deleteRecords moves log starts forward.
func (b *Broker) deleteRecords(ctx context.Context, c *call, r *kmsg.DeleteRecordsRequest) *kmsg.DeleteRecordsResponse {
	response := kmsg.NewPtrDeleteRecordsResponse()
	for i := range r.Topics {
		topic := kmsg.DeleteRecordsResponseTopic{Topic: r.Topics[i].Topic}
		for _, asked := range r.Topics[i].Partitions {
			p := kmsg.DeleteRecordsResponseTopicPartition{Partition: asked.Partition}
			p.LowWatermark, p.ErrorCode = b.deleteBefore(ctx, c, topic.Topic, asked.Partition, asked.Offset)
			c.audit(p.ErrorCode, "topic %q, partition %d, before offset %d", topic.Topic, asked.Partition, asked.Offset)
			topic.Partitions = append(topic.Partitions, p)
		}
		response.Topics = append(response.Topics, topic)
	}
	return response
}

func (b *Broker) deleteBefore(ctx context.Context, c *call, topic string, partition int32, offset int64) (logStart int64, code int16) {
	info, code := b.partition(ctx, c, topic, store.TopicID{}, partition)
	switch {
	case info == nil:
		return -1, code
	case info.Config["cleanup.policy"] == "compact": // as Kafka: such a topic keeps the last record of each key
		return -1, kerr.PolicyViolation.Code
	}
	answer, err := b.plane.DeleteRecords(ctx, &ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: info.TopicID, Partition: partition, Offset: offset}}})
	if err != nil {
		return -1, failure(err)
	}
	return answer.Responses[0].LogStartOffset, errcode.Of(answer.Responses[0].Error)
}

// createPartitions adds partitions to topics.
func (b *Broker) createPartitions(ctx context.Context, c *call, r *kmsg.CreatePartitionsRequest) *kmsg.CreatePartitionsResponse {
	response := kmsg.NewPtrCreatePartitionsResponse()
	for _, asked := range r.Topics {
		t := kmsg.CreatePartitionsResponseTopic{Topic: asked.Topic}
		if !c.mayTopic(asked.Topic) {
			t.ErrorCode, t.ErrorMessage = topicRefused, c.lacks()
			response.Topics = append(response.Topics, t)
			continue
		}
		info, err := b.topics.Current(ctx, asked.Topic, store.TopicID{})
		switch {
		case err != nil:
			t.ErrorCode = failure(err)
		case info == nil:
			t.ErrorCode = kerr.UnknownTopicOrPartition.Code
		case int64(asked.Count) <= info.Partitions:
			t.ErrorCode, t.ErrorMessage = kerr.InvalidPartitions.Code, new(fmt.Sprintf("the topic has %d partitions already", info.Partitions))
		case !r.ValidateOnly:
			t.ErrorCode, t.ErrorMessage = b.change(ctx, info, asked.Count, nil)
			c.audit(t.ErrorCode, "topic %q, %d partitions", asked.Topic, asked.Count)
		}
		response.Topics = append(response.Topics, t)
	}
	return response
}

// change gives an existing topic more partitions or another config.
func (b *Broker) change(ctx context.Context, info *ops.TopicInfo, partitions int32, config map[string]string) (code int16, why *string) {
	var done api.Info
	answer, err := b.plane.CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{
		{TopicID: info.TopicID, TopicName: info.TopicName, NumPartitions: partitions, Config: config}}}, api.Observe(&done))
	if err != nil {
		return failure(err), new(err.Error())
	}
	b.topics.Await(ctx, done)
	if a := &answer.Topics[0]; a.Error != ops.None {
		return errcode.Of(a.Error), &a.Message
	}
	return 0, nil
}

// offsetForLeaderEpoch says where the records of a leader epoch end: all are of epoch 0, so it
// is the end of the log. A client asks when it wonders whether its position was cut off.
func (b *Broker) offsetForLeaderEpoch(ctx context.Context, c *call, r *kmsg.OffsetForLeaderEpochRequest) *kmsg.OffsetForLeaderEpochResponse {
	response := kmsg.NewPtrOffsetForLeaderEpochResponse()
	for i := range r.Topics {
		topic := kmsg.OffsetForLeaderEpochResponseTopic{Topic: r.Topics[i].Topic}
		for _, asked := range r.Topics[i].Partitions {
			p := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			p.Partition, p.LeaderEpoch, p.EndOffset = asked.Partition, -1, -1
			var info *ops.TopicInfo
			if info, p.ErrorCode = b.partition(ctx, c, topic.Topic, store.TopicID{}, asked.Partition); info != nil && asked.LeaderEpoch == 0 {
				const latest = -1
				if p.EndOffset, _, p.ErrorCode = b.offsetAt(ctx, ops.LogRef{TopicID: info.TopicID, Partition: asked.Partition}, latest); p.ErrorCode == 0 {
					p.LeaderEpoch = 0
				}
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		response.Topics = append(response.Topics, topic)
	}
	return response
}
