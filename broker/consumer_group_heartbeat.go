package broker

import (
	"context"
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/group"
)

func (b *Broker) consumerGroupHeartbeat(
	ctx context.Context, c *call, r *kmsg.ConsumerGroupHeartbeatRequest,
) *kmsg.ConsumerGroupHeartbeatResponse {
	switch {
	case !c.mayGroup(r.Group):
		return &kmsg.ConsumerGroupHeartbeatResponse{ErrorCode: groupDenied, ErrorMessage: c.denialMessage()}
	case slices.ContainsFunc(r.SubscribedTopicNames, func(name string) bool { return !c.mayTopic(name) }):
		return &kmsg.ConsumerGroupHeartbeatResponse{ErrorCode: topicDenied, ErrorMessage: c.denialMessage()}
	}
	if code := b.migrations.AdmitConsumerHeartbeat(ctx, r); code != 0 {
		return &kmsg.ConsumerGroupHeartbeatResponse{ErrorCode: code}
	}
	var who group.Viewer
	if c.user != nil {
		who = group.Viewer{Kind: c.user.Kind, Name: c.user.Name, Host: c.user.Host.String()}
		// The member's row is stored, and a token may name hundreds of groups. A group that gets its first ACL counts from the
		// next heartbeat on, and only a heartbeat can tell the member of a topic.
		who.Groups = c.guard.EffectiveGroups(c.user)
	}
	return b.groups.ConsumerHeartbeat(ctx, c.client(), who, r)
}

// topicPermissions lets a coordinator match regular expressions between the heartbeats of their members.
type topicPermissions struct{ *access.Guard }

// MayDescribe implements group.Permissions.
func (p topicPermissions) MayDescribe(who group.Viewer) func(topic string) bool {
	host, _ := netip.ParseAddr(who.Host) // a client without an IP address matches the ACLs for all hosts
	id := &access.Identity{Kind: who.Kind, Name: who.Name, Host: host, Groups: who.Groups}
	return func(topic string) bool { return p.Grants(id, access.Describe.Topic(topic)) }
}
