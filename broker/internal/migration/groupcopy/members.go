package groupcopy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// countMembers sets Members, and adds the topics that they subscribe to.
func (r *reader) countMembers(ctx context.Context, groups []Group) error {
	shares, others := byType(groups)
	return cmp.Or(r.countConsumers(ctx, others), r.countShareMembers(ctx, shares))
}

// countConsumers counts the members of groups that are not share groups. It asks with the request of each group protocol, because
// each request shows the groups of the other protocols as empty.
func (r *reader) countConsumers(ctx context.Context, groups map[string]*Group) error {
	if len(groups) == 0 {
		return nil
	}
	count := memberCount{groups: groups}
	request := &kmsg.DescribeGroupsRequest{Groups: slices.Collect(maps.Keys(count.groups))}
	err := eachResponse(ctx, r, request, func(coordinator int32, response *kmsg.DescribeGroupsResponse) error {
		var empty []string
		for _, g := range response.Groups {
			count.add(g.Group, g.ErrorCode, len(g.Members))
			if len(g.Members) == 0 {
				empty = append(empty, g.Group)
			} else if asked := groups[g.Group]; asked != nil {
				asked.Protocol = g.ProtocolType
				for _, m := range g.Members {
					asked.addTopics(Subscription(g.ProtocolType, m.ProtocolMetadata)...)
				}
			}
		}
		if len(empty) == 0 {
			return nil
		}
		return count.ofNewerProtocols(ctx, r.client.Broker(int(coordinator)), empty)
	})
	return cmp.Or(err, count.err)
}

// Subscription returns the topics in the metadata of a classic group's member; none unless it is a consumer's.
func Subscription(protocol string, metadata []byte) []string {
	var consumer kmsg.ConsumerMemberMetadata
	if protocol != ConsumerProtocol || consumer.ReadFrom(metadata) != nil {
		return nil
	}
	return consumer.Topics
}

// Assignment returns the topics in the assignment of a classic group's member; none unless it reads as a consumer's.
func Assignment(encoded []byte) (topics []string) {
	var consumer kmsg.ConsumerMemberAssignment
	if consumer.ReadFrom(encoded) != nil {
		return nil
	}
	for _, t := range consumer.Topics {
		topics = append(topics, t.Topic)
	}
	return topics
}

// memberCount adds the members in several responses to their groups.
type memberCount struct {
	groups map[string]*Group
	err    error // the first of a group
}

func (c *memberCount) add(id string, code int16, members int) {
	if g := c.groups[id]; g != nil {
		if code == kerr.TopicAuthorizationFailed.Code { // a member is assigned a topic that is hidden from this user
			code = 0
			members = 1
		}
		g.Members += members
		c.err = cmp.Or(c.err, g.check(code))
	}
}

// addSubscription includes the assignment, which shows what a regular expression matches.
func (c *memberCount) addSubscription(id string, m *kmsg.ConsumerGroupDescribeResponseGroupMember) {
	if g := c.groups[id]; g != nil {
		g.addTopics(m.SubscribedTopics...)
		for _, t := range m.TargetAssignment.TopicPartitions {
			g.addTopics(t.Topic)
		}
	}
}

// versionsOf returns the requests that a broker serves.
func versionsOf(ctx context.Context, broker kmsg.Requestor) (*kversion.Versions, error) {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName = "cpnode"
	request.ClientSoftwareVersion = "1"
	listed, err := request.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(listed.ErrorCode); err != nil { // it lists no requests then, and the groups would seem empty
		return nil, fmt.Errorf("ApiVersions: %w", err)
	}
	return kversion.FromApiVersionsResponse(listed), nil
}

// ofNewerProtocols counts the members of consumer groups (KIP-848) and streams groups (KIP-1071).
func (c *memberCount) ofNewerProtocols(ctx context.Context, coordinator kmsg.Requestor, ids []string) error {
	versions, err := versionsOf(ctx, coordinator)
	if err != nil {
		return err
	}
	if versions.HasKey(kmsg.ConsumerGroupDescribe.Int16()) {
		response, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: ids}).RequestWith(ctx, coordinator)
		if err != nil {
			return err
		}
		for _, g := range response.Groups {
			c.add(g.Group, g.ErrorCode, len(g.Members))
			for i := range g.Members {
				c.addSubscription(g.Group, &g.Members[i])
			}
		}
	}
	if versions.HasKey(kmsg.StreamsGroupDescribe.Int16()) {
		response, err := (&kmsg.StreamsGroupDescribeRequest{Groups: ids}).RequestWith(ctx, coordinator)
		if err != nil {
			return err
		}
		for _, g := range response.Groups {
			c.add(g.Group, g.ErrorCode, len(g.Members))
		}
	}
	return nil
}
