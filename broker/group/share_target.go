package group

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/group/internal/assignor"
	"github.com/cpnode/cpnode/broker/group/internal/catalog"
	"github.com/cpnode/cpnode/broker/group/internal/partition"
	"github.com/cpnode/cpnode/broker/internal/split"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// shareJob is the part of a targetJob that is specific to share groups: each partition must have a stored row before being assigned.
type shareJob struct {
	group string
	epoch int64
	// occupied receives 0 once the stored group has a member. Until then an administrator could still delete the partition rows.
	occupied chan int16
}

// newShareJob returns the share-specific part of a target job, or nil unless the group is a share group that has members and is still
// served. The job's channel receives the outcome of storing the oldest member: the job creates partition rows only once the stored group
// has a member.
func (c *consumerGroup) newShareJob() *shareJob {
	if !c.share || c.group.dropped || len(c.members) == 0 {
		return nil
	}
	j := &shareJob{c.group.id, c.group.epoch, make(chan int16, 1)}
	c.sorted()[0].whenStored(func(code int16) { j.occupied <- code })
	return j
}

// createRows creates the missing partition rows for the topics. As in Kafka, a partition that was added to a topic that the group already
// reads starts at offset 0, so that no record is skipped. Any other partition gets its start offset when a broker first claims the
// partition; until then the start offset is -1.
func (j *shareJob) createRows(ctx context.Context, c *Coordinator, topics []catalog.Entry) error {
	// Wait until the stored group has a member. Until then, an administrator could still delete the partition rows.
	if code := await(ctx, j.occupied, func(code int16) int16 { return code }); code != 0 {
		return kerr.ErrorForCode(code)
	}
	rows, err := c.ShareOffsets(ctx, j.group)
	if err != nil {
		return err
	}
	exists := map[ops.LogRef]bool{}
	begun := map[store.TopicID]bool{}
	for _, r := range rows {
		exists[ops.LogRef{TopicID: r.TopicID, Partition: r.Partition}] = true
		begun[r.TopicID] = begun[r.TopicID] || r.StartOffset >= 0
	}
	var missing []ops.AlterSharePartition
	for _, t := range topics {
		start := int64(-1)
		if begun[t.ID] {
			start = 0
		}
		for number := range t.Partitions {
			if !exists[ops.LogRef{TopicID: t.ID, Partition: number}] {
				missing = append(missing, ops.AlterSharePartition{TopicID: t.ID, Partition: number, StartOffset: start})
			}
		}
	}
	codes, err := c.alterShares(ctx, j.group, j.epoch, ops.ShareCreate, missing)
	for _, code := range codes {
		if code != ops.None && code != ops.UnknownTopicOrPartition { // the catalog will learn of a deleted topic
			return fmt.Errorf("create the partitions of a share group: %w", kerr.NotCoordinator)
		}
	}
	return err
}

// alterShares applies an action to partitions of a share group, in batches. The result has one code for each partition, up to the first
// request that fails.
func (c *Coordinator) alterShares(
	ctx context.Context, id string, epoch int64, action string, partitions []ops.AlterSharePartition,
) (codes []ops.Code, err error) {
	_, err = split.Each(partitions, c.limits.Items, func(_ int, batch []ops.AlterSharePartition) error {
		request := &ops.AlterSharePartitionsRequest{GroupID: id, GroupEpoch: epoch, Action: action, Partitions: batch}
		reply, err := c.plane.AlterSharePartitions(ctx, request)
		if err == nil {
			codes = append(codes, reply.Errors...)
		}
		return err
	})
	return codes, err
}

// repeat gives each member with an empty target a partition to share with another member, in a share group with more members than
// partitions. before records a partition that each member had, which the member keeps if the balance allows.
func (j *targetJob) repeat(g *assignor.Group, topics []catalog.Entry, targets []partition.Set) {
	before := map[int]assignor.Place{}
	for i := range j.members {
		had := j.members[i].row.Assigned
		if len(had) == 0 {
			had = j.members[i].target
		}
		if len(had) == 0 {
			continue
		}
		if t, ok := indexOf(topics, had[0].Topic.ID); ok {
			before[i] = assignor.Place{Topic: t, Number: had[0].Number}
		}
	}
	for m, p := range assignor.Repeat(g, before) {
		targets[m] = partition.Set{{Topic: topics[p.Topic].Topic, Number: p.Number}}
	}
}
