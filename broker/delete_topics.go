package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// firstDeletionDisabled is the version from which on clients know TOPIC_DELETION_DISABLED.
const firstDeletionDisabled = 3

// deleteTopics deletes topics by name or by id.
func (b *Broker) deleteTopics(ctx context.Context, c *call, r *kmsg.DeleteTopicsRequest) *kmsg.DeleteTopicsResponse {
	for _, name := range r.TopicNames { // up to version 5
		r.Topics = append(r.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	defer b.awaitWrites(ctx, c)
	response := kmsg.NewPtrDeleteTopicsResponse()
	named := func(t *kmsg.DeleteTopicsRequestTopic) topicKey {
		return topicKey{text(t.Topic), t.TopicID}
	}
	twice := repeated(r.Topics, named)
	for _, asked := range distinct(r.Topics, named) {
		t := kmsg.DeleteTopicsResponseTopic{Topic: asked.Topic, TopicID: asked.TopicID, ErrorCode: kerr.InvalidRequest.Code}
		switch {
		case b.config.DisableTopicDeletion:
			t.ErrorMessage = new("delete.topic.enable is false on this broker")
			if r.Version >= firstDeletionDisabled {
				t.ErrorCode = kerr.TopicDeletionDisabled.Code
			}
		case twice[named(&asked)] || (asked.Topic == nil) == store.TopicID(asked.TopicID).IsZero():
			t.ErrorMessage = new("specify each topic once, by name or by ID")
		default:
			t = b.deleteTopic(ctx, c, &asked)
		}
		response.Topics = append(response.Topics, t)
	}
	response.ThrottleMillis = c.throttleMillis
	return response
}

func (b *Broker) deleteTopic(ctx context.Context, c *call, r *kmsg.DeleteTopicsRequestTopic) kmsg.DeleteTopicsResponseTopic {
	t := kmsg.DeleteTopicsResponseTopic{Topic: r.Topic, TopicID: r.TopicID}
	name := text(r.Topic)
	// Whoever may describe a topic learns whether it exists, and its name.
	hidden := func(name string) bool { return !c.mayAll() && !c.may(access.Describe.Topic(name)) }
	if name != "" && hidden(name) {
		t.ErrorCode = topicDenied
		return t
	}
	known, err := b.currentTopic(ctx, c, name, store.TopicID(r.TopicID))
	switch {
	case err != nil:
		t.ErrorCode = planeErrorCode(err)
	case known == nil && r.Topic == nil:
		t.ErrorCode = kerr.UnknownTopicID.Code
	case known == nil:
		t.ErrorCode = kerr.UnknownTopicOrPartition.Code
	case hidden(known.TopicName):
		t.ErrorCode = topicDenied
	case !c.mayTopic(known.TopicName):
		t.Topic = &known.TopicName
		t.ErrorCode = topicDenied
		t.ErrorMessage = c.denialMessage()
	case !known.Migration.AcceptsWrites():
		status := rejectMigrating()
		t.Topic = &known.TopicName
		t.ErrorCode = status.code
		t.ErrorMessage = status.message
	default:
		t.Topic = &known.TopicName
		t.TopicID = known.TopicID
		if status := b.admitMutation(c, known.Partitions); status.code != 0 {
			t.ErrorCode = status.code
			t.ErrorMessage = status.message
			return t
		}
		var done api.Info
		if err := b.trashTopic(ctx, known.TopicID, &done); err != nil {
			t.ErrorCode = planeErrorCode(err)
		}
		c.written = max(c.written, done.Index)
		c.audit(t.ErrorCode, ops.ResourceTopic, known.TopicName, "topic %q, id %s", known.TopicName, known.TopicID)
	}
	return t
}

// trashTopic moves a topic to the trash. done receives the log index.
func (b *Broker) trashTopic(ctx context.Context, id store.TopicID, done *api.Info) error {
	_, err := b.plane.TrashTopics(ctx, &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{id}}, api.Observe(done))
	return err
}
