package broker

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (b *Broker) shareGroupHeartbeat(ctx context.Context, c *call, r *kmsg.ShareGroupHeartbeatRequest) *kmsg.ShareGroupHeartbeatResponse {
	switch {
	case !c.mayGroup(r.GroupID):
		return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: groupDenied, ErrorMessage: c.denialMessage()}
	case r.MemberID == "": // Kafka checks this before the topics
		return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: kerr.InvalidRequest.Code, ErrorMessage: message("MemberId must not be empty")}
	case slices.ContainsFunc(r.SubscribedTopicNames, func(name string) bool { return !c.mayTopic(name) }):
		return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: topicDenied, ErrorMessage: c.denialMessage()}
	}
	switch shared, lasting := b.sharedAddress(c.conn.listener); {
	case lasting && r.MemberEpoch >= 0:
		// Clients end with this code and show its message. They replace that of UNSUPPORTED_VERSION by their own.
		return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: kerr.InvalidRequest.Code, ErrorMessage: message(
			"share consumers must reach the broker that holds a partition, but brokers share an address on the listener " +
				c.conn.listener + "; connect to a listener on which each broker advertises its own address")}
	case shared && r.MemberEpoch == 0:
		return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: kerr.CoordinatorLoadInProgress.Code, ErrorMessage: message(
			"brokers share an address on the listener " + c.conn.listener + "; waiting to see whether one has replaced the other")}
	}
	if code := b.migrations.AdmitShareHeartbeat(ctx, r); code != 0 {
		return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: code}
	}
	return b.groups.ShareHeartbeatAs(ctx, c.client(), c.shareUser(), r)
}

// replacedBrokerSessions is for how many session timeouts a crashed broker may stay registered beside the one that has taken
// over its address. It is more than one, because a new Raft leader starts every session anew.
const replacedBrokerSessions = 3

// sharedAddress reports whether two brokers have the same address, and whether that has lasted so long that it is a load
// balancer's. Until then one of them may have crashed, which is no reason to end a consumer.
func (b *Broker) sharedAddress(listener string) (shared, lasting bool) {
	since, shared := b.brokers.SharedAddressSince(listener)
	session := time.Duration(b.plane.Settings().BrokerSessionMs) * time.Millisecond
	return shared, shared && time.Since(since) > replacedBrokerSessions*session
}
