package main

import (
	"cmp"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// groups are those of one sequence. The last one is never joined or committed to.
var groups = []string{"g1", "g2", "g3", consumerGroup, "unused"}

func (g *generator) group() string { return g.prefix + pick(g, groups[:3]...) }

func (g *generator) anyGroup() string { return g.prefix + pick(g, groups...) }

// claim is a group with what a client says of its membership, mostly the truth.
func (g *generator) claim() (group, id string, generation int32) {
	group = g.group()
	if g.members[group] == nil {
		g.members[group] = &member{generation: -1}
	}
	m := g.members[group]
	return group, mostly(g, m.id, "stranger"), mostly(g, m.generation, m.generation+1)
}

// instanceIn is the instance id that a client names, mostly that of the group's member.
func (g *generator) instanceIn(group string) *string {
	return mostly(g, g.members[group].instance, nil, new("another"))
}

func (g *generator) findCoordinator() kmsg.Request {
	return &kmsg.FindCoordinatorRequest{CoordinatorKey: g.anyGroup(), CoordinatorKeys: some(g, g.anyGroup)}
}

func (g *generator) joinGroup() kmsg.Request {
	const minutes = 60_000
	group, id, _ := g.claim()
	m, static, restarts := g.members[group], g.IntN(3) == 0, g.IntN(3) == 0
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{g.prefix + mostly(g, "plain", "limited")}}
	if static || m.instance != nil { // Kafka notices another subscription of a static member only at the next rebalance
		subscription.Topics[0] = g.prefix + "plain"
	}
	protocols := []kmsg.JoinGroupRequestProtocol{{Name: mostly(g, "range", "sticky"), Metadata: subscription.AppendTo(nil)}}
	r := &kmsg.JoinGroupRequest{Group: mostly(g, group, ""), MemberID: id, SessionTimeoutMillis: mostly[int32](g, 20*minutes, 1, 99*minutes),
		RebalanceTimeoutMillis: 20 * minutes, ProtocolType: mostly(g, "consumer", ""), Protocols: mostly(g, protocols, nil)}
	const firstStatic = 5
	switch {
	case g.version < firstStatic:
	case m.id == "" && static:
		r.InstanceID = new("instance")
	case m.instance != nil && restarts:
		r.InstanceID, r.MemberID = m.instance, ""
	default:
		r.InstanceID = m.instance
	}
	g.learn = func(response kmsg.Response) {
		switch a := response.(*kmsg.JoinGroupResponse); {
		case a.ErrorCode == 0:
			m.id, m.instance, m.generation = a.MemberID, cmp.Or(m.instance, r.InstanceID), a.Generation
		case a.ErrorCode == kerr.MemberIDRequired.Code:
			m.id = a.MemberID
		case a.ErrorCode == kerr.UnknownMemberID.Code && id == m.id:
			*m = member{generation: -1}
		}
	}
	return r
}

func (g *generator) syncGroup() kmsg.Request {
	group, id, generation := g.claim()
	return &kmsg.SyncGroupRequest{Group: mostly(g, group, ""), MemberID: id, InstanceID: g.instanceIn(group), Generation: generation,
		ProtocolType: new("consumer"), Protocol: mostly(g, new("range"), new("other"), nil),
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: mostly(g, id, "stranger"),
			MemberAssignment: mostly(g, new(kmsg.ConsumerMemberAssignment).AppendTo(nil), []byte{})}}}
}

func (g *generator) heartbeat() kmsg.Request {
	group, id, generation := g.claim()
	return &kmsg.HeartbeatRequest{Group: mostly(g, group, ""), MemberID: id, Generation: generation, InstanceID: g.instanceIn(group)}
}

func (g *generator) leaveGroup() kmsg.Request {
	group, id, _ := g.claim()
	g.learn = func(response kmsg.Response) {
		if !g.factsOf(response).failed() {
			delete(g.members, group)
		}
	}
	return &kmsg.LeaveGroupRequest{Group: mostly(g, group, ""), MemberID: id,
		Members: []kmsg.LeaveGroupRequestMember{{MemberID: mostly(g, id, ""), InstanceID: g.instanceIn(group)}}}
}

func (g *generator) offsetCommit() kmsg.Request {
	group, id, generation := g.claim()
	tooLarge := new(strings.Repeat("m", 4097))
	if generation < 0 { // Kafka lists a group that a rejected commit has created only after its next write
		tooLarge = nil
	}
	r := &kmsg.OffsetCommitRequest{Group: group, MemberID: id, InstanceID: g.instanceIn(group), Generation: generation,
		RetentionTimeMillis: -1,
		Topics: distinct(g, g.dataTopic, func(topic string) kmsg.OffsetCommitRequestTopic {
			return kmsg.OffsetCommitRequestTopic{Topic: topic, TopicID: g.id(topic), Partitions: distinct(g, g.partition, func(p int32) kmsg.OffsetCommitRequestTopicPartition {
				return kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: mostly(g, g.Int64N(100), -1, -2), LeaderEpoch: pick[int32](g, -1, 0, 4),
					Metadata: mostly(g, new("note"), nil, new("\xff\xfe"), tooLarge)}
			})}
		})}
	if g.IntN(4) == 0 {
		g.commitAsConsumer(r)
	}
	return r
}

func (g *generator) offsetFetch() kmsg.Request {
	r := &kmsg.OffsetFetchRequest{RequireStable: pick(g, true, false), Groups: distinct(g, g.anyGroup, func(group string) kmsg.OffsetFetchRequestGroup {
		asked := kmsg.OffsetFetchRequestGroup{Group: group, MemberEpoch: -1}
		if g.IntN(2) == 0 { // Kafka fails on an epoch without a member id
			m := g.consumer
			asked.MemberID, asked.MemberEpoch = pick(g, &m.id, &m.id, new(""), new("stranger")), pick(g, m.epoch, m.epoch, -1, 0, m.epoch+1)
			if *asked.MemberID == "" && asked.MemberEpoch < 0 { // only cpnode takes an empty id for none
				asked.MemberID = nil
			}
		}
		if g.IntN(3) > 0 || g.version < 2 {
			asked.Topics = distinct(g, g.dataTopic, func(topic string) kmsg.OffsetFetchRequestGroupTopic {
				return kmsg.OffsetFetchRequestGroupTopic{Topic: topic, TopicID: g.id(topic), Partitions: g.partitions()}
			})
		}
		return asked
	})}
	r.Group = r.Groups[0].Group
	for _, t := range r.Groups[0].Topics {
		r.Topics = append(r.Topics, kmsg.OffsetFetchRequestTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	return r
}

func (g *generator) offsetDelete() kmsg.Request {
	return &kmsg.OffsetDeleteRequest{Group: mostly(g, g.anyGroup(), ""), Topics: distinct(g, g.dataTopic, func(topic string) kmsg.OffsetDeleteRequestTopic {
		return kmsg.OffsetDeleteRequestTopic{Topic: topic, Partitions: distinct(g, g.partition, func(p int32) kmsg.OffsetDeleteRequestTopicPartition {
			return kmsg.OffsetDeleteRequestTopicPartition{Partition: p}
		})}
	})}
}

// describeGroups compares the assignments of stable groups. Kafka forgets them when a rebalance starts over.
func (g *generator) describeGroups() kmsg.Request {
	g.learn = func(response kmsg.Response) {
		for _, group := range response.(*kmsg.DescribeGroupsResponse).Groups {
			for i := 0; i < len(group.Members) && group.State != "Stable"; i++ {
				group.Members[i].MemberAssignment = nil
			}
		}
	}
	return &kmsg.DescribeGroupsRequest{Groups: some(g, g.anyGroup), IncludeAuthorizedOperations: pick(g, true, false)}
}

func (g *generator) listGroups() kmsg.Request {
	return &kmsg.ListGroupsRequest{StatesFilter: pick(g, nil, []string{"Empty"}, []string{"stable", "nonsense"}),
		TypesFilter: pick(g, nil, []string{"Classic"}, []string{"consumer"})}
}

func (g *generator) deleteGroups() kmsg.Request {
	return &kmsg.DeleteGroupsRequest{Groups: some(g, g.anyGroup)}
}
