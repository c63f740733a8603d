package groups

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// classic is a member of the classic protocol, which reads the shared topic.
type classic struct {
	*member
	rejoin bool
	seen   int32 // partitions of the topic when it last joined
}

func (m *classic) beat(ctx context.Context) time.Duration {
	now, _ := m.find(func(t *topic) bool { return t.name == m.round.name+shared })
	var err error
	sent := m.Now()
	if m.rejoin || now.partitions != m.seen {
		m.rejoin, m.seen = true, now.partitions
		err = m.rebalance(ctx)
	} else if _, err = ask(ctx, m.member, &kmsg.HeartbeatRequest{Group: m.round.name, MemberID: m.id, Generation: m.epoch},
		func(r *kmsg.HeartbeatResponse) int16 { return r.ErrorCode }); err == nil {
		m.renew(sent)
		return interval
	}
	switch {
	case errors.Is(err, kerr.RebalanceInProgress):
		m.rejoin = true
		return dawdle()
	case errors.Is(err, kerr.UnknownMemberID):
		m.count(removals, 1)
		m.id = ""
		fallthrough
	case errors.Is(err, kerr.IllegalGeneration):
		m.hold(nil)
		m.rejoin = true
	}
	return interval / 3
}

func (m *classic) rebalance(ctx context.Context) error {
	if m.kind == eager {
		m.hold(nil)
	}
	t, held := m.topic(shared), m.held()
	says := kmsg.ConsumerMemberMetadata{Version: 3, Topics: []string{t.name}, Generation: m.epoch,
		OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: t.name}}}
	for _, p := range held {
		says.OwnedPartitions[0].Partitions = append(says.OwnedPartitions[0].Partitions, p.number)
	}
	timeout := int32(session.Milliseconds())
	joined, err := ask(ctx, m.member, &kmsg.JoinGroupRequest{Group: m.round.name, MemberID: m.id,
		ProtocolType: "consumer", SessionTimeoutMillis: timeout, RebalanceTimeoutMillis: timeout,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "dealt", Metadata: says.AppendTo(nil)}}}, func(r *kmsg.JoinGroupResponse) int16 {
		return r.ErrorCode
	})
	if err == nil || errors.Is(err, kerr.MemberIDRequired) {
		m.id = joined.MemberID
	}
	if err != nil {
		return err
	}
	m.epoch = joined.Generation
	return m.sync(ctx, t, deal(t.name, m.seen, joined.Members))
}

// sync takes its assignment. It gives up what that lacks, and then joins again.
func (m *classic) sync(ctx context.Context, t *topic, dealt []kmsg.SyncGroupRequestGroupAssignment) error {
	sent := m.Now()
	synced, err := ask(ctx, m.member, &kmsg.SyncGroupRequest{Group: m.round.name, MemberID: m.id,
		Generation: m.epoch, ProtocolType: new("consumer"), Protocol: new("dealt"),
		GroupAssignment: dealt}, func(r *kmsg.SyncGroupResponse) int16 { return r.ErrorCode })
	if err != nil {
		return err
	}
	var given kmsg.ConsumerMemberAssignment
	var assigned []partition
	if given.ReadFrom(synced.MemberAssignment) == nil && len(given.Topics) > 0 {
		for _, number := range given.Topics[0].Partitions {
			assigned = append(assigned, partition{t, number})
		}
	}
	held := m.held()
	if m.rejoin = slices.ContainsFunc(held, func(p partition) bool { return !slices.Contains(assigned, p) }); m.rejoin {
		m.hold(append(held, assigned...))
		sleep.For(ctx, dawdle())
	} else {
		m.renew(sent)
	}
	m.hold(assigned)
	return nil
}

// deal is a leader's assignment. A partition that should move gets no owner until it is given up.
func deal(topic string, partitions int32, members []kmsg.JoinGroupResponseMember) (all []kmsg.SyncGroupRequestGroupAssignment) {
	owners := map[int32]string{}
	for _, each := range members {
		var says kmsg.ConsumerMemberMetadata
		if says.ReadFrom(each.ProtocolMetadata) == nil {
			for _, number := range says.OwnedPartitions[0].Partitions {
				owners[number] = each.MemberID
			}
		}
	}
	for i, each := range members {
		share := kmsg.ConsumerMemberAssignmentTopic{Topic: topic}
		for number := int32(i); number < partitions; number += int32(len(members)) {
			if owner := owners[number]; owner == "" || owner == each.MemberID {
				share.Partitions = append(share.Partitions, number)
			}
		}
		given := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{share}}
		all = append(all, kmsg.SyncGroupRequestGroupAssignment{MemberID: each.MemberID, MemberAssignment: given.AppendTo(nil)})
	}
	return all
}

func (m *classic) leave(ctx context.Context, _ bool) {
	// If the request fails, the session times out instead.
	_, _ = ask(ctx, m.member, &kmsg.LeaveGroupRequest{Group: m.round.name, Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id}}},
		func(r *kmsg.LeaveGroupResponse) int16 { return r.ErrorCode })
	m.id, m.rejoin = "", true
}
