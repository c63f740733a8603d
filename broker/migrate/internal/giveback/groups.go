package giveback

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/migrate/internal/records"
	"github.com/cpnode/cpnode/internal/safetext"
	"github.com/cpnode/cpnode/ops"
)

// commitsOf returns a request for each group, and the offsets in these requests by partition.
func commitsOf(t *ops.TopicInfo, groups map[string][]ops.GroupOffset) ([]*kmsg.OffsetCommitRequest, map[int32][]*int64) {
	var requests []*kmsg.OffsetCommitRequest
	byPartition := map[int32][]*int64{}
	for group, offsets := range groups {
		partitions := make([]kmsg.OffsetCommitRequestTopicPartition, len(offsets))
		for i, o := range offsets {
			p := &partitions[i]
			p.Default() // without a leader epoch: this cluster's means nothing there
			p.Partition, p.Offset, p.Metadata = o.Partition, o.Offset, &o.Metadata
			byPartition[o.Partition] = append(byPartition[o.Partition], &p.Offset)
		}
		request := kmsg.NewPtrOffsetCommitRequest()
		request.Group = group
		request.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: t.TopicName, TopicID: t.Migration.SourceTopicID, Partitions: partitions}}
		requests = append(requests, request)
	}
	return requests, byPartition
}

func (c Config) commit(ctx context.Context, request *kmsg.OffsetCommitRequest) error {
	response, err := c.request(ctx, request)
	if err == nil {
		for _, t := range response.(*kmsg.OffsetCommitResponse).Topics {
			for _, p := range t.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
	if err != nil {
		return fmt.Errorf("group %s: cannot commit its offsets at the source: %w", safetext.Name(request.Group), err)
	}
	return nil
}

// translate replaces offsets of this cluster with the source's, by counting the records between the seal and each of them.
//
// A group never skips a record. It rereads some if another producer has written before its place at the source, or if it lags
// and records that were given back have been removed here since.
func (p *partition) translate(ctx context.Context, offsets []*int64) error {
	slices.SortFunc(offsets, func(a, b *int64) int { return cmp.Compare(*a, *b) })
	cursor := records.NewCursor(p.here, p.Next)
	counted, translated := p.log.Copy.Seal, p.SourceFirst
	for _, offset := range offsets {
		switch {
		case *offset <= p.log.Copy.Seal:
			*offset = min(*offset, p.SourceFirst)
		case *offset >= p.Next:
			*offset = p.SourceNext
		default:
			err := eachCommitted(ctx, cursor, counted, *offset, func(*records.Record) bool {
				translated++
				return true
			})
			if err != nil {
				return err
			}
			counted, *offset = *offset, translated
		}
		if p.Foreign >= 0 {
			*offset = min(*offset, p.Foreign)
		}
	}
	return nil
}
