package main

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Groups of the consumer protocol. Both brokers compute a target some time after a change, so the epoch and the partitions
// in one answer may differ. Each request is therefore followed by heartbeats until the group is stable, and that is compared.

// consumerGroup is one that only such members join, one at a time.
const consumerGroup = "modern"

// consumer is that member.
type consumer struct {
	id       string
	instance *string
	epoch    int32
	has      []kmsg.ConsumerGroupHeartbeatRequestTopic
}

func (g *generator) consumerGroupHeartbeat() kmsg.Request {
	m := &g.consumer
	r := &kmsg.ConsumerGroupHeartbeatRequest{Group: g.prefix + consumerGroup, MemberID: m.id, InstanceID: m.instance, MemberEpoch: m.epoch, RebalanceTimeoutMillis: -1}
	names, expression, assignor := pick(g, nil, nil, some(g, g.dataTopic)), pick(g, nil, nil, nil, new(g.prefix+"(plain|lim)"), new("")), pick(g, nil, nil, new("range"), new("uniform"))
	id, instance, leaves := fmt.Sprint("m", g.IntN(1000)), pick(g, nil, new("instance")), g.IntN(8) == 0
	r.SubscribedTopicNames, r.SubscribedTopicRegex, r.ServerAssignor = names, expression, assignor
	timeout := pick[int32](g, 60_000, math.MaxInt32)
	r.RebalanceTimeoutMillis, r.Topics = mostly(g, -1, timeout), pick(g, nil, m.has)
	switch {
	case m.epoch == 0:
		r.MemberID, r.InstanceID, r.RebalanceTimeoutMillis, r.Topics = id, instance, timeout, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		r.SubscribedTopicNames = append(names, g.prefix+"appended")
	case leaves:
		r.MemberEpoch = -1
	}
	if spoil := pick(g, badHeartbeats...); g.IntN(3) == 0 {
		spoil(r, g)
	}
	g.learn = func(response kmsg.Response) {
		if a := response.(*kmsg.ConsumerGroupHeartbeatResponse); a.ErrorCode == 0 {
			m.id, m.instance = r.MemberID, r.InstanceID
			m.take(a)
			*a = kmsg.ConsumerGroupHeartbeatResponse{} // see above
		}
	}
	return r
}

type heartbeat = kmsg.ConsumerGroupHeartbeatRequest

// badHeartbeats spoil a request so that it is refused, whether it joins or not.
var badHeartbeats = []func(*heartbeat, *generator){
	func(r *heartbeat, _ *generator) { r.Group = "" },
	func(r *heartbeat, _ *generator) { r.MemberID, r.MemberEpoch = "", 1 },
	func(r *heartbeat, _ *generator) { r.InstanceID = new("") },
	func(r *heartbeat, _ *generator) { r.RackID = new("") },
	func(r *heartbeat, _ *generator) { r.MemberEpoch = -3 },
	func(r *heartbeat, _ *generator) { r.MemberEpoch, r.InstanceID = -2, nil },
	func(r *heartbeat, _ *generator) { r.MemberEpoch, r.RebalanceTimeoutMillis = 0, -1 },
	func(r *heartbeat, g *generator) {
		r.MemberEpoch, r.Topics = 0, []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: g.id(g.dataTopic()), Partitions: g.partitions()}}
	},
	func(r *heartbeat, _ *generator) {
		r.MemberEpoch, r.SubscribedTopicNames, r.SubscribedTopicRegex = 0, nil, nil
	},
	func(r *heartbeat, _ *generator) { r.ServerAssignor = new("sticky") },
	func(r *heartbeat, _ *generator) { r.MemberID, r.MemberEpoch = "stranger", 1 },
	func(r *heartbeat, _ *generator) { r.MemberID, r.MemberEpoch = "stranger", -1 },
	func(r *heartbeat, _ *generator) { r.MemberEpoch += 1000 },
	func(r *heartbeat, g *generator) { r.Group, r.MemberEpoch = g.prefix+"unused", 1 },
	func(r *heartbeat, g *generator) {
		if r.SubscribedTopicRegex = new("("); r.MemberEpoch < 0 || g.version == 0 {
			r.RackID = new("") // Kafka would not look at the expression
		}
	},
	func(r *heartbeat, g *generator) {
		if g.consumer.instance != nil { // a second one of its instance id
			r.MemberID, r.MemberEpoch, r.RebalanceTimeoutMillis = "twin", 0, 60_000
			r.Topics, r.SubscribedTopicNames = []kmsg.ConsumerGroupHeartbeatRequestTopic{}, []string{}
		}
	},
}

func (m *consumer) take(a *kmsg.ConsumerGroupHeartbeatResponse) {
	if m.epoch = a.MemberEpoch; m.epoch < 0 {
		*m = consumer{}
	} else if a.Assignment != nil {
		m.has = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for _, t := range a.Assignment.Topics {
			m.has = append(m.has, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
		}
	}
}

// settleConsumer sends heartbeats until the member has its target, and Kafka has resolved its expression.
func (s *side) settleConsumer() (err error) {
	m, group := &s.consumer, s.prefix+consumerGroup
	for stable := 0; m.epoch > 0 && stable < 20 && err == nil; {
		var beat *kmsg.ConsumerGroupHeartbeatResponse
		if beat, err = until[*kmsg.ConsumerGroupHeartbeatResponse](s, &heartbeat{Version: 1, Group: group, MemberID: m.id, InstanceID: m.instance, MemberEpoch: m.epoch,
			RebalanceTimeoutMillis: -1, Topics: m.has}, nil); err != nil {
			return err
		}
		m.take(beat)
		_, err = until(s, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{group}}, func(d *kmsg.ConsumerGroupDescribeResponse) bool {
			if stable++; d.Groups[0].State != "Stable" || beat.Assignment != nil {
				stable = 0
			}
			return d.Groups[0].ErrorCode != kerr.CoordinatorLoadInProgress.Code
		})
	}
	return err
}

func (g *generator) consumerGroupDescribe() kmsg.Request {
	return &kmsg.ConsumerGroupDescribeRequest{IncludeAuthorizedOperations: pick(g, true, false),
		Groups: some(g, func() string { return mostly(g, g.prefix+consumerGroup, g.anyGroup(), g.anyGroup(), "") })}
}

// commitAsConsumer makes an OffsetCommit that of the member.
func (g *generator) commitAsConsumer(r *kmsg.OffsetCommitRequest) {
	r.Group, r.MemberID, r.Generation = g.prefix+consumerGroup, mostly(g, g.consumer.id, "stranger"), mostly(g, g.consumer.epoch, g.consumer.epoch+1)
}

// groupSetting is a key of a group's config with a value, which may be out of bounds.
func (g *generator) groupSetting() (name string, value *string) {
	name = mostly(g, pick(g, "consumer.session.timeout.ms", "consumer.heartbeat.interval.ms"), "no.such.key")
	return name, new(pick(g, "50000", "60000", "6000", "15000", "1", "soon"))
}
