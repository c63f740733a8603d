package giveback

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/migration/groupcopy"
	"github.com/cpnode/cpnode/broker/migrate/internal/records"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/ops"
)

// Group is a group with the offsets of one topic that were set here.
type Group struct {
	ID      string
	Share   bool
	Offsets []ops.MigratedOffset // which Run translates
	Kept    []Conflict           // after Run: what it has left alone
}

// Conflict is a partition in which a group has got on at the source, too.
type Conflict struct {
	Partition      int32
	AtSource, Here int64
}

// Conflicts returns the offsets of the source that must stay: somebody else has committed them since they were last copied.
func (g *Group) Conflicts(atSource map[int32]int64) (conflicts []Conflict) {
	for _, o := range g.Offsets {
		there, exists := atSource[o.Partition]
		switch {
		case !exists || there == o.LastCopied || there == o.Offset:
		case o.LastCopied == ops.NotRecorded && there < o.Offset: // all that can be done is not to rewind it
		default:
			conflicts = append(conflicts, Conflict{o.Partition, there, o.Offset})
		}
	}
	return conflicts
}

// offsetsOf returns the offsets of all groups by partition.
func offsetsOf(groups []Group) map[int32][]*int64 {
	byPartition := map[int32][]*int64{}
	for _, g := range groups {
		for i, o := range g.Offsets {
			byPartition[o.Partition] = append(byPartition[o.Partition], &g.Offsets[i].Offset)
		}
	}
	return byPartition
}

// ReturnGroup reads the source's offsets just before it replaces them, since Kafka has no compare-and-set for them.
func (c Config) ReturnGroup(ctx context.Context, t *ops.TopicInfo, g *Group) error {
	reading, cancel := context.WithTimeout(ctx, records.RequestTimeout)
	defer cancel()
	atSource, err := groupcopy.New(c.Plane, c.Source).Offsets(reading, g.ID, g.Share, t.TopicName)
	if err != nil {
		return fmt.Errorf("group %s: cannot read its offsets at the source: %w", safetext.Name(g.ID), err)
	}
	g.Kept = g.Conflicts(atSource)
	kept := map[int32]bool{}
	for _, conflict := range g.Kept {
		kept[conflict.Partition] = true
	}
	offsets := slices.DeleteFunc(slices.Clone(g.Offsets), func(o ops.MigratedOffset) bool { return kept[o.Partition] })
	switch {
	case len(offsets) == 0:
	case g.Share:
		err = c.setStarts(ctx, t, g.ID, offsets)
	default:
		err = c.commit(ctx, t, g.ID, offsets)
	}
	if err != nil {
		return fmt.Errorf("group %s: cannot commit its offsets at the source: %w", safetext.Name(g.ID), err)
	}
	return nil
}

func (c Config) commit(ctx context.Context, t *ops.TopicInfo, group string, offsets []ops.MigratedOffset) error {
	topic := kmsg.OffsetCommitRequestTopic{Topic: t.TopicName, TopicID: t.Migration.SourceTopicID}
	for _, o := range offsets {
		p := kmsg.NewOffsetCommitRequestTopicPartition() // without a leader epoch: this cluster's means nothing there
		p.Partition = o.Partition
		p.Offset = o.Offset
		p.Metadata = &o.Metadata
		topic.Partitions = append(topic.Partitions, p)
	}
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group = group
	request.Topics = []kmsg.OffsetCommitRequestTopic{topic}
	response, err := c.request(ctx, request)
	if err != nil {
		return err
	}
	for _, t := range response.(*kmsg.OffsetCommitResponse).Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}

func (c Config) setStarts(ctx context.Context, t *ops.TopicInfo, group string, offsets []ops.MigratedOffset) error {
	topic := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: t.TopicName}
	for _, o := range offsets {
		topic.Partitions = append(topic.Partitions,
			kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: o.Partition, StartOffset: o.Offset})
	}
	request := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{topic}}
	response, err := c.request(ctx, request)
	if err != nil {
		return err
	}
	altered := response.(*kmsg.AlterShareGroupOffsetsResponse)
	err = kerr.ErrorForCode(altered.ErrorCode)
	for _, t := range altered.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}

// translate replaces offsets of this cluster with the source's, by counting the records between the seal and each of them.
//
// A group never skips a record. It rereads some if another producer has written before its place at the source, or if it lags
// and records that were given back have been removed here since.
func (p *partition) translate(ctx context.Context, offsets []*int64) error {
	slices.SortFunc(offsets, func(a, b *int64) int { return cmp.Compare(*a, *b) })
	cursor := records.NewCursor(p.here, p.Next)
	counted := p.log.Copy.Seal
	translated := p.SourceFirst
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
			counted = *offset
			*offset = translated
		}
		if p.Foreign >= 0 {
			*offset = min(*offset, p.Foreign)
		}
	}
	return nil
}
