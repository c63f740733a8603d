package broker

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// alterShareGroupOffsets sets the start offsets of a share group that has no members.
func (b *Broker) alterShareGroupOffsets(
	ctx context.Context, c *call, r *kmsg.AlterShareGroupOffsetsRequest,
) *kmsg.AlterShareGroupOffsetsResponse {
	if v := b.admitShareGroup(c, r.GroupID); v.code != 0 {
		return &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: v.code, ErrorMessage: v.message}
	}
	response := &kmsg.AlterShareGroupOffsetsResponse{Topics: make([]kmsg.AlterShareGroupOffsetsResponseTopic, len(r.Topics))}
	var starts []ops.AlterSharePartition
	var names []string
	var results []*int16
	for i, asked := range r.Topics {
		topic := &response.Topics[i]
		topic.Topic = asked.Topic
		topic.Partitions = make([]kmsg.AlterShareGroupOffsetsResponseTopicPartition, len(asked.Partitions))
		for j, to := range asked.Partitions {
			p := &topic.Partitions[j]
			info, code := b.offsetPartition(ctx, c, asked.Topic, store.TopicID{}, to.Partition)
			p.Partition = to.Partition
			p.ErrorCode = code
			switch {
			case code == kerr.CoordinatorLoadInProgress.Code: // clients retry only after an error of the whole request
				return &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: code}
			case info == nil:
			case to.StartOffset < -1:
				p.ErrorCode = kerr.InvalidRequest.Code
				p.ErrorMessage = message("StartOffset must be an offset, or -1 for none")
			default:
				topic.TopicID = info.TopicID
				start := ops.AlterSharePartition{TopicID: info.TopicID, Partition: to.Partition, StartOffset: to.StartOffset}
				starts = append(starts, start)
				names = append(names, asked.Topic)
				results = append(results, &p.ErrorCode)
			}
		}
	}
	code, each := b.groups.ResetShareOffsets(ctx, r.GroupID, starts)
	for i, to := range starts {
		if code == 0 {
			*results[i] = each[i]
		}
		c.audit(cmp.Or(code, *results[i]), ops.ResourceGroup, r.GroupID,
			"group %q, topic %q, partition %d, offset %d", r.GroupID, names[i], to.Partition, to.StartOffset)
	}
	if code != 0 {
		return &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: code, ErrorMessage: shareAdminMessage(r.GroupID, code)}
	}
	return response
}

// shareAdminMessage explains why the offsets of a share group were not changed; nil if clients retry by themselves.
func shareAdminMessage(id string, code int16) *string {
	switch code {
	case kerr.GroupIDNotFound.Code:
		return message("there is no share group " + id)
	case kerr.NonEmptyGroup.Code:
		return message("the share group " + id + " has members; stop them first")
	}
	return nil
}
