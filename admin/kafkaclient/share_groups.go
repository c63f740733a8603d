package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/internal/base/safetext"
)

// ShareType is the Type of a share group. Its offsets are start offsets, and its lag counts the records that are not finished.
const ShareType = "share"

func (c *Client) describeShareGroups(ctx context.Context, ids []string) (groups []*Group, err error) {
	described, err := c.admin.DescribeShareGroups(ctx, ids...)
	for id, d := range described {
		if errors.Is(d.Err, kerr.GroupIDNotFound) {
			continue
		}
		if d.Err != nil {
			return nil, fmt.Errorf("group %s: %w", safetext.Name(id), d.Err)
		}
		g := &Group{ID: id, Type: ShareType, State: d.GroupState, ProtocolType: ShareType,
			Assignor: d.Assignor, Coordinator: d.Coordinator.NodeID, Members: []Member{}, operations: d.AuthorizedOperations}
		for _, m := range d.Members {
			g.Members = append(g.Members, member(m.MemberID, nil, m.ClientID, m.ClientHost, m.Assignment))
		}
		groups = append(groups, g)
	}
	return groups, err
}

// addShareOffsets is addOffsets for share groups. It also sets the lag of their partitions.
func (c *Client) addShareOffsets(ctx context.Context, groups []*Group) error {
	if len(groups) == 0 {
		return nil
	}
	described, err := c.admin.DescribeShareGroupOffsets(ctx, idsOf(groups)...)
	if err != nil {
		return err
	}
	for _, g := range groups {
		if err := described[g.ID].Err; err != nil {
			return fmt.Errorf("group %s: %w", safetext.Name(g.ID), err)
		}
		rows, starts := described[g.ID].Offsets, kadm.OffsetResponses{}
		for topic, partitions := range rows {
			for number, row := range partitions {
				starts.Add(kadm.OffsetResponse{Topic: topic, Partition: number, At: row.StartOffset})
			}
		}
		g.setPartitions(starts)
		for i := range g.Partitions {
			p := &g.Partitions[i]
			p.LagRecords = rows[p.Topic][p.Partition].Lag
		}
	}
	return nil
}

// resetShareGroup is ApplyReset for a share group.
func (c *Client) resetShareGroup(ctx context.Context, plan *Reset, offsets kadm.Offsets) error {
	err := c.retry(ctx, []string{plan.Group}, func() error {
		answers, err := c.admin.AlterShareGroupOffsets(ctx, plan.Group, offsets)
		return cmp.Or(err, answers.Error())
	})
	if errors.Is(err, kerr.NonEmptyGroup) {
		return errActive(plan.Group)
	}
	plan.Applied = err == nil
	return denied(err, "read", strings.Join(slices.Sorted(maps.Keys(offsets)), ", "), plan.Group)
}

// HasUnstartedShares reports whether a share group has no start offset in a partition with records.
func (g *Group) HasUnstartedShares() bool {
	return g.Type == ShareType && slices.ContainsFunc(g.Partitions, GroupPartition.isUnstarted)
}

func (p GroupPartition) isUnstarted() bool { return p.Offset == Unknown && p.EndOffset > 0 }

// SetUnstartedShareLag takes the lag of a share group's partitions without a start offset from lagRecords. That lag depends on
// share.auto.offset.reset, and the Kafka protocol does not report it.
func (g *Group) SetUnstartedShareLag(lagRecords func(topic string, partition int32) int64) {
	for i := range g.Partitions {
		if p := &g.Partitions[i]; g.Type == ShareType && p.isUnstarted() {
			lag := max(p.LagRecords, lagRecords(p.Topic, p.Partition)) // a node of release 0.8.0 reports 0
			g.LagRecords += lag - p.LagRecords
			p.LagRecords = lag
		}
	}
}
