package shares

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/shares/verify"
)

// member is one life of a member. It has a session, with a connection of its own, for each partition that it is assigned, and for one
// more, so that members compete for records.
type member struct {
	*round
	id, clientID string
	extra        partition
	assigned     atomic.Pointer[[]partition]
}

// runMembers runs one member after the other. None is in the third zone, so they must leave their own to reach that broker.
func (r *round) runMembers(ctx context.Context, slot int) {
	for ctx.Err() == nil {
		m := &member{round: r, id: rand.Text(), extra: r.partitions[slot%len(r.partitions)]}
		m.clientID = fmt.Sprintf("%s,diskless_az=%s", r.name, kafka.Zones[slot%2])
		m.assigned.Store(new([]partition))
		clients := []func(context.Context){m.heartbeat}
		for _, p := range r.partitions {
			clients = append(clients, func(ctx context.Context) { m.consume(ctx, p) })
		}
		die := together(ctx, clients...)
		_ = sleep.For(ctx, 5*time.Second+mathrand.N(30*time.Second)) // the loop ends with ctx
		die()
	}
}

func (m *member) heartbeat(ctx context.Context) {
	client := m.connect(kgo.ClientID(m.clientID))
	defer client.Close()
	request := kmsg.NewPtrShareGroupHeartbeatRequest()
	request.GroupID, request.MemberID = m.name, m.id
	request.SubscribedTopicNames = []string{m.name + plain, m.name + compacted, m.name + aged}
	for sleep.For(ctx, 300*time.Millisecond) == nil {
		asking, cancel := context.WithTimeout(ctx, requestTimeout)
		response, err := request.RequestWith(asking, client)
		cancel()
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		switch {
		case errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.FencedMemberEpoch):
			request.MemberEpoch = 0
			m.assigned.Store(new([]partition))
		case err == nil:
			request.MemberEpoch = response.MemberEpoch
			m.assign(response.Assignment)
		}
	}
}

func (m *member) assign(assignment *kmsg.ShareGroupHeartbeatResponseAssignment) {
	if assignment == nil {
		return
	}
	var assigned []partition
	for _, p := range m.partitions {
		for _, topic := range assignment.TopicPartitions {
			if topic.TopicID == p.id && slices.Contains(topic.Partitions, p.index) {
				assigned = append(assigned, p)
			}
		}
	}
	m.assigned.Store(&assigned)
}

func (m *member) consume(ctx context.Context, p partition) {
	s := &session{client: m.connect(kgo.ClientID(m.clientID)), group: m.name, member: fmt.Sprint(m.id, slices.Index(m.partitions, p))}
	s.partition = p
	defer s.client.Close()
	for sleep.For(ctx, m.pollEvery) == nil {
		if assigned := *m.assigned.Load(); !slices.Contains(assigned, p) && (p != m.extra || len(assigned) == 0) {
			continue
		}
		began := m.Now()
		locks, err := s.fetch(ctx, mathrand.N(2) == 0)
		if err != nil {
			_ = sleep.For(ctx, fetchWait) // the loop ends with ctx
		} else if len(locks) > 0 {
			m.process(ctx, s, locks, began)
		}
	}
}

// process mostly acknowledges soon. Now and then it renews first, takes longer than the locks last, or forgets them.
func (m *member) process(ctx context.Context, s *session, locks []lock, began int64) {
	d := verify.Delivery{Member: s.member, Partition: s.partition.String(), Begin: began, End: m.Now()}
	expires, work, forgets := began+int64(lockDuration), mathrand.N(50*time.Millisecond), false
	switch mathrand.N(100) {
	case 0:
		work = lockDuration + fetchWait
	case 1:
		forgets = true
	case 2:
		_ = sleep.For(ctx, lockDuration/2) // after an error the next request fails too
		d.HeldUntil = min(m.Now(), expires)
		if s.acknowledge(ctx, locks, all(ackRenew)) == nil && m.Now() < expires {
			expires, work = d.HeldUntil+int64(lockDuration), lockDuration*3/4
		} else {
			expires = d.HeldUntil
		}
	}
	forgets = sleep.For(ctx, work) != nil || forgets
	d.HeldUntil = min(m.Now(), expires)
	kinds := map[int64]int8{}
	var err error
	if !forgets {
		err = s.acknowledge(ctx, locks, func(l lock) int8 {
			kinds[l.offset] = outcomeOf(l.record)
			return kinds[l.offset]
		})
	}
	if now := m.Now(); err == nil && now < expires {
		d.Confirmed = now
	}
	m.note(d, locks, kinds, err)
}

func outcomeOf(record *kgo.Record) int8 {
	switch n := mathrand.N(20); {
	case record == nil:
		return ackGap
	case string(record.Value) == poison || n < 2:
		return ackRelease
	case n == 2:
		return ackReject
	}
	return ackAccept
}

// note adds a delivery like d for each record.
func (m *member) note(like verify.Delivery, locks []lock, kinds map[int64]int8, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.latest[like.Partition] = max(m.latest[like.Partition], like.Begin)
	if err != nil {
		m.counts[refused]++
	}
	for _, l := range locks {
		if l.record == nil {
			continue
		}
		d := like
		d.Offset, d.Value, d.Count, d.HolderEpoch = l.offset, string(l.record.Value), l.count, l.holderEpoch
		d.Finishes = kinds[l.offset] == ackAccept || kinds[l.offset] == ackReject
		if !d.Finishes {
			d.Confirmed = 0
		}
		m.history.Deliveries = append(m.history.Deliveries, d)
		m.counts[delivered]++
		if d.Count > 1 {
			m.counts[redelivered]++
		}
		if d.Confirmed > 0 {
			m.counts[confirmed]++
		}
	}
}
