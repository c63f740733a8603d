package broker

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// offsetDelete deletes a group's offsets of some partitions.
func (b *Broker) offsetDelete(ctx context.Context, c *call, r *kmsg.OffsetDeleteRequest) *kmsg.OffsetDeleteResponse {
	response := kmsg.NewPtrOffsetDeleteResponse()
	if !c.mayGroup(r.Group) {
		response.ErrorCode = groupDenied
		return response
	}
	var offsets []group.Offset
	var results []*int16
	response.Topics = make([]kmsg.OffsetDeleteResponseTopic, len(r.Topics))
	for i := range r.Topics {
		asked := &r.Topics[i]
		topic := &response.Topics[i]
		topic.Topic = asked.Topic
		topic.Partitions = make([]kmsg.OffsetDeleteResponseTopicPartition, len(asked.Partitions))
		for j := range asked.Partitions {
			p := &topic.Partitions[j]
			p.Partition = asked.Partitions[j].Partition
			info, code := b.offsetPartition(ctx, c, asked.Topic, store.TopicID{}, p.Partition)
			if code == kerr.CoordinatorLoadInProgress.Code { // clients retry only after an error of the whole request
				return &kmsg.OffsetDeleteResponse{ErrorCode: code}
			}
			p.ErrorCode = code
			if info != nil {
				offsets = append(offsets,
					group.Offset{Topic: asked.Topic, TopicID: info.TopicID, Partition: p.Partition})
				results = append(results, &p.ErrorCode)
			}
		}
	}
	code, each := b.groups.DeleteOffsets(ctx, r.Group, offsets)
	response.ErrorCode = code
	for i, to := range results {
		*to = each[i]
		c.audit(cmp.Or(code, each[i]), ops.ResourceGroup, r.Group,
			"group %q, topic %q, partition %d", r.Group, offsets[i].Topic, offsets[i].Partition)
	}
	if code != 0 {
		response.Topics = nil // a partition without an error would count as deleted
	}
	return response
}
