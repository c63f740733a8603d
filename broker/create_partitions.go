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
