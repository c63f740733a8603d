package group

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// SubscriptionPlane is the part of the control plane that ReadSubscription needs.
type SubscriptionPlane interface {
	DescribeGroups(context.Context, *ops.DescribeGroupsRequest, ...api.Option) (*ops.DescribeGroupsResponse, error)
	ListGroupMembers(context.Context, *ops.ListGroupMembersRequest, ...api.Option) (*ops.ListGroupMembersResponse, error)
}

// Subscription is the set of topics that the stored members of a group subscribe to.
type Subscription struct {
	// GroupEpoch, Generation and Sequence identify the stored state from which the subscription was read.
	GroupEpoch int64
	Generation int32
	Sequence   int64

	topics   map[string]bool
	patterns map[string]*pattern
}

// ReadSubscription reads a group's subscription from the control plane, without the coordinator. The result is nil if the group may read
// any topic, because the group has no members, is rebalancing, or has members that cannot be decoded. The pruner uses the subscription to
// expire a group's old offsets for topics that no member reads.
func ReadSubscription(ctx context.Context, plane SubscriptionPlane, id string) (*Subscription, error) {
	described, err := plane.DescribeGroups(ctx, &ops.DescribeGroupsRequest{GroupIDs: []string{id}})
	if err != nil {
		return nil, err
	}
	d := &described.Groups[0]
	if d.Error != ops.None || d.Members == 0 || d.ProtocolType != consumerProtocol {
		return nil, nil
	}
	s := &Subscription{GroupEpoch: d.GroupEpoch, Generation: d.Generation, Sequence: d.Sequence,
		topics: map[string]bool{}, patterns: map[string]*pattern{}}
	var known bool
	if d.Type == ops.ConsumerGroupType {
		known, err = s.addConsumers(ctx, plane, id)
	} else {
		known = s.addClassic(d.State)
	}
	if !known {
		return nil, err
	}
	return s, nil
}

// addClassic adds the topics that the members in a classic group's stored state subscribe to. The result is false if the topics are
// unknown, because the group is rebalancing, or the members' metadata is missing or cannot be decoded.
func (s *Subscription) addClassic(state []byte) (known bool) {
	g, err := decodeState(state)
	if err != nil || g.Rebalancing || g.Outline {
		return false
	}
	for _, stored := range g.Members {
		var metadata kmsg.ConsumerMemberMetadata
		if m := (member{protocols: stored.Protocols}); metadata.ReadFrom(m.metadata(g.Protocol)) != nil {
			return false
		}
		s.add(metadata.Topics)
	}
	return true
}

// addConsumers adds the subscriptions of all stored members of a consumer group. known is false if a member cannot be read or decoded.
func (s *Subscription) addConsumers(ctx context.Context, plane SubscriptionPlane, id string) (known bool, err error) {
	for request := (&ops.ListGroupMembersRequest{GroupID: id}); ; {
		page, err := plane.ListGroupMembers(ctx, request)
		if err != nil {
			return false, err
		}
		for _, stored := range page.Members {
			request.After = stored.MemberID
			if !s.addConsumer(ctx, stored) {
				return false, ctx.Err()
			}
		}
		if !page.More {
			return true, nil
		}
	}
}

// addConsumer adds the topics and the regular expression of one stored member. The result is false if the row cannot be decoded, or the
// expression cannot be compiled.
func (s *Subscription) addConsumer(ctx context.Context, stored ops.GroupMember) (known bool) {
	row, err := decodeRow(stored.MemberID, stored.State)
	if err == nil && row.Regex != "" && s.patterns[row.Regex] == nil {
		s.patterns[row.Regex], err = compilePattern(ctx, row.Regex)
	}
	s.add(row.Topics)
	return err == nil
}

func (s *Subscription) add(topics []string) {
	for _, topic := range topics {
		s.topics[topic] = true
	}
}

// Has reports whether a member subscribes to the topic, by name or by regular expression. The error is non-nil only if ctx ends.
func (s *Subscription) Has(ctx context.Context, topic string) (bool, error) {
	if s.topics[topic] {
		return true, nil
	}
	return matchesAny(ctx, slices.Collect(maps.Values(s.patterns)), topic)
}
