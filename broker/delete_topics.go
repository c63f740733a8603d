package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/store"
)

// deleteTopics deletes topics by name or by id.
func (b *Broker) deleteTopics(ctx context.Context, c *call, r *kmsg.DeleteTopicsRequest) *kmsg.DeleteTopicsResponse {
	for _, name := range r.TopicNames { // up to version 5
		r.Topics = append(r.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	response := kmsg.NewPtrDeleteTopicsResponse()
	for i := range r.Topics {
		response.Topics = append(response.Topics, b.deleteTopic(ctx, c, &r.Topics[i]))
	}
	return response
}

func (b *Broker) deleteTopic(ctx context.Context, c *call, r *kmsg.DeleteTopicsRequestTopic) kmsg.DeleteTopicsResponseTopic {
	t := kmsg.DeleteTopicsResponseTopic{Topic: r.Topic, TopicID: r.TopicID}
	name := text(r.Topic)
	// Whoever may describe a topic learns whether it exists, and its name.
	hidden := func(name string) bool { return !c.mayAll() && !c.may(access.Describe.Topic(name)) }
	if name != "" && hidden(name) {
		t.ErrorCode = topicRefused
		return t
	}
	known, err := b.currentTopic(ctx, c, name, store.TopicID(r.TopicID))
	switch {
	case err != nil:
		t.ErrorCode = failure(err)
	case known == nil && name == "":
		t.ErrorCode = kerr.UnknownTopicID.Code
	case known == nil:
		t.ErrorCode = kerr.UnknownTopicOrPartition.Code
	case hidden(known.TopicName):
		t.ErrorCode = topicRefused
	case !c.mayTopic(known.TopicName):
		t.Topic, t.ErrorCode, t.ErrorMessage = &known.TopicName, topicRefused, c.lacks()
	default:
		t.Topic, t.TopicID = &known.TopicName, known.TopicID
		var done api.Info
		if err := b.discard(ctx, known.TopicID, &done); err != nil {
			t.ErrorCode = failure(err)
		} else {
			b.topics.Await(ctx, done)
		}
		c.audit(t.ErrorCode, "topic %q, id %s", known.TopicName, known.TopicID)
	}
	return t
}
