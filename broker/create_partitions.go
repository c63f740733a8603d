package broker

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// createPartitions adds partitions to topics.
func (b *Broker) createPartitions(ctx context.Context, c *call, r *kmsg.CreatePartitionsRequest) *kmsg.CreatePartitionsResponse {
	defer b.awaitWrites(ctx, c)
	response := kmsg.NewPtrCreatePartitionsResponse()
	name := func(t *kmsg.CreatePartitionsRequestTopic) string { return t.Topic }
	twice := repeated(r.Topics, name)
	for _, asked := range distinct(r.Topics, name) {
		v := errorStatus(kerr.InvalidRequest, "duplicate topic in the request")
		if !twice[asked.Topic] {
			v = b.addPartitions(ctx, c, &asked, r.ValidateOnly)
		}
		response.Topics = append(response.Topics,
			kmsg.CreatePartitionsResponseTopic{Topic: asked.Topic, ErrorCode: v.code, ErrorMessage: v.message})
	}
	response.ThrottleMillis = c.throttleMillis
	return response
}

func (b *Broker) addPartitions(ctx context.Context, c *call, r *kmsg.CreatePartitionsRequestTopic, validateOnly bool) itemStatus {
	if !c.mayTopic(r.Topic) {
		return itemStatus{topicDenied, c.denialMessage()}
	}
	info, v := b.existingTopic(ctx, c, r.Topic)
	switch {
	case info == nil:
		return v
	case !info.Migration.AcceptsWrites():
		return rejectMigrating()
	case info.OffsetsFeed:
		return errorStatus(kerr.InvalidPartitions, "the partition count of this internal topic cannot be "+
			"changed; delete it and create it again")
	case int64(r.Count) <= info.Partitions:
		return errorStatus(kerr.InvalidPartitions, fmt.Sprintf("the topic already has %d partitions", info.Partitions))
	case len(r.Assignment) > 0 && int64(len(r.Assignment)) != int64(r.Count)-info.Partitions,
		slices.ContainsFunc(r.Assignment, func(a kmsg.CreatePartitionsRequestTopicAssignment) bool { return len(a.Replicas) == 0 }):
		return errorStatus(kerr.InvalidReplicaAssignment, "a replica assignment must have a replica for each new partition")
	}
	t := ops.CreateTopic{TopicID: info.TopicID, TopicName: info.TopicName, NumPartitions: r.Count}
	for i := range r.Assignment {
		t.Replicas = append(t.Replicas, store.ReplicaList{Partition: int32(info.Partitions) + int32(i), Brokers: r.Assignment[i].Replicas})
	}
	if v = checkNewReplicas(b.viewOf(ctx, c), info.ReplicationFactor, t.Replicas); v.code != 0 {
		return v
	}
	if v = b.allowPartitions(c, int32(info.Partitions), r.Count); v.code != 0 || validateOnly {
		return v
	}
	if v = b.admitMutation(c, int64(r.Count)-info.Partitions); v.code != 0 {
		return v
	}
	v = b.putTopic(ctx, c, t)
	c.audit(v.code, ops.ResourceTopic, r.Topic, "topic %q, %d partitions", r.Topic, r.Count)
	return v
}
