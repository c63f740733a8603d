package mix

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/groups"
)

// exchange is the time between sending a request and receiving its response.
type exchange struct{ sent, received time.Time }

// grant is the exchange in which a member got a partition.
type grant struct {
	exchange
	member string
}

// ownership checks that no coordinator confirms a member's partition after another member has been given that partition. It is safe for
// concurrent use.
type ownership struct {
	mu     sync.Mutex
	grants map[int32][]grant // by partition
}

func (o *ownership) give(partition int32, g grant) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.grants == nil {
		o.grants = map[int32][]grant{}
	}
	o.grants[partition] = append(o.grants[partition], g)
}

// confirm takes a heartbeat after which a member still holds a partition. It compares only exchanges that do not overlap, because a
// response may be delayed for any time.
func (o *ownership) confirm(partition int32, held grant, heartbeat exchange) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, other := range o.grants[partition] {
		isBetween := other.sent.After(held.received) && other.received.Before(heartbeat.sent)
		if isBetween && other.member != held.member {
			return fmt.Errorf("%s still has partition %d, which %s got %s earlier",
				held.member, partition, other.member, heartbeat.sent.Sub(other.received))
		}
	}
	return nil
}

// checkedMember is a rawMember that reports its partitions to the ownership of its group.
type checkedMember struct {
	*rawMember
	ownership *ownership
	held      map[int32]grant
}

// step sends one request, and reports whether the member has partitions afterwards.
func (m *checkedMember) step(ctx context.Context) bool {
	sent := time.Now()
	err := m.request(ctx)
	now := exchange{sent, time.Now()}
	if isRemoval(err) {
		m.reset()
	}
	held := map[int32]grant{}
	for _, partition := range m.owned {
		g, isKept := m.held[partition]
		switch {
		case !isKept:
			g = grant{now, m.member}
			m.ownership.give(partition, g)
		case err == nil:
			if err := m.ownership.confirm(partition, g, now); err != nil {
				m.route.actor.observer.Fail("a partition has two owners in the %s group %s: %v", m.protocol, m.group, err)
			}
		}
		held[partition] = g
	}
	// An eager rebalance ends all ownership, even if the member gets the same partitions again.
	if m.protocol == classicProtocol && !m.isSynced {
		clear(held)
		m.owned = nil
	}
	m.held = held
	return len(held) > 0
}

// contestPartitions runs a group with a steady member, which stays at its coordinator until that returns an error. Whenever another broker
// becomes the coordinator, a second member joins there. The group is otherwise idle, because a former coordinator would notice at its first
// write that it has lost the group.
func (a *actor) contestPartitions(ctx context.Context) {
	group := a.name + a.suffix
	t := a.createTopic(ctx, Topic{Name: group, Partitions: 2, Format: PlainJSON})
	p := oneOf(a.random, classicProtocol, consumerProtocol, streamsProtocol)
	owners := new(ownership)
	contested, end := context.WithCancel(ctx)
	var steady sync.WaitGroup
	defer steady.Wait()
	defer end()
	a.fork(a.name).run(&steady, func(s *actor, _ context.Context) {
		m := &checkedMember{rawMember: s.newRawMember(group, p, t, nil), ownership: owners}
		for sleep.For(contested, groups.Timing.HeartbeatInterval) == nil {
			m.step(contested)
		}
	})
	for previous := int32(-1); a.goesOn(100 * time.Millisecond); {
		coordinator, ok := a.findCoordinatorOnce(ctx, group)
		if !ok {
			continue
		}
		if previous >= 0 && coordinator != previous {
			a.challenge(ctx, &checkedMember{rawMember: a.newRawMember(group, p, t, nil), ownership: owners})
		}
		previous = coordinator
	}
}

func (a *actor) findCoordinatorOnce(ctx context.Context, group string) (brokerID int32, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	found, ok := a.admin.FindGroupCoordinators(ctx, group)[group]
	return found.NodeID, ok && found.Err == nil
}

// challenge keeps a new member in its group until it has held a partition for some heartbeats. It outwaits a steady member
// that stays at the former coordinator, and then gives up.
func (a *actor) challenge(ctx context.Context, m *checkedMember) {
	const heartbeats = 3
	m.isPreferred = true
	defer m.leave(ctx, false)
	deadline := time.Now().Add(3 * groups.Timing.SessionTimeout)
	for owning := 0; owning < heartbeats && time.Now().Before(deadline) && sleep.For(ctx, groups.Timing.HeartbeatInterval) == nil; {
		if m.step(ctx) {
			owning++
			a.observer.Reach(contestedPartition)
		}
	}
}
