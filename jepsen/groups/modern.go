package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/jepsen/groups/verify"
)

// modern is a member of the consumer protocol. As Java's, it sends null for what has not changed, and all fields after an error.
type modern struct {
	*member
	lives     int
	assigned  []partition // as last told
	releaseAt time.Time   // zero unless it holds more than that
	full      bool        // the next request has all fields
	changed   bool        // it has partitions to acknowledge
	doubt     bool        // a request that timed out may still arrive, and cost it its epoch
}

func (m *modern) beat(ctx context.Context) time.Duration {
	if !m.releaseAt.IsZero() && time.Now().After(m.releaseAt) {
		m.hold(m.assigned)
		m.releaseAt, m.changed = time.Time{}, true
	}
	asked, sent := m.epoch, m.Now()
	response, err := m.send(ctx, m.request())
	m.doubt = m.doubt || errors.Is(err, errTimedOut)
	if err == nil && rand.N(20) == 0 {
		m.count(lost, 1)
		err = errors.New("lost")
	}
	switch m.full = err != nil; {
	case errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.FencedMemberEpoch):
		m.note(verify.Answer{
			Asked: asked, Epoch: asked, Forgotten: !m.doubt && (m.Now() < m.lease || errors.Is(err, kerr.FencedMemberEpoch)),
		})
		m.count(removals, 1)
		m.reset()
	case err == nil:
		m.note(verify.Answer{Asked: asked, Epoch: response.MemberEpoch})
		m.take(response, sent)
		return time.Duration(response.HeartbeatIntervalMillis) * time.Millisecond
	}
	return interval / 3
}

func (m *modern) send(ctx context.Context, r *kmsg.ConsumerGroupHeartbeatRequest) (*kmsg.ConsumerGroupHeartbeatResponse, error) {
	return ask(ctx, m.member, r, func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode })
}

func (m *modern) note(a verify.Answer) {
	a.Member, a.At = m.name, m.Now()
	m.locked(func() { m.history.Answers = append(m.history.Answers, a) })
}

func (m *modern) reset() {
	m.hold(nil)
	m.epoch, m.assigned, m.releaseAt, m.lease, m.doubt = 0, nil, time.Time{}, 0, false
}

func (m *modern) bare(epoch int32) *kmsg.ConsumerGroupHeartbeatRequest {
	m.id = cmp.Or(m.id, fmt.Sprint(m.name, "-", m.lives))
	r := &kmsg.ConsumerGroupHeartbeatRequest{Group: m.round.name, MemberID: m.id, MemberEpoch: epoch, RebalanceTimeoutMillis: -1}
	if m.kind == static {
		r.InstanceID = &m.name
	}
	return r
}

func (m *modern) request() *kmsg.ConsumerGroupHeartbeatRequest {
	r, full := m.bare(m.epoch), m.full || m.epoch == 0
	if full || m.changed {
		r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for _, p := range m.held() {
			r.Topics = append(r.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: p.topic.id, Partitions: []int32{p.number}})
		}
	}
	if !full {
		return r
	}
	switch r.RebalanceTimeoutMillis = int32(session.Milliseconds()); m.kind {
	case byExpression:
		r.SubscribedTopicRegex = new(m.round.name + "-[ab]")
	case byOneName:
		r.SubscribedTopicNames = []string{m.round.name + shared}
	default:
		r.SubscribedTopicNames = []string{m.round.name + shared, m.round.name + passing}
	}
	return r
}

// take uses new partitions at once, and those that it must give up for a little longer.
func (m *modern) take(response *kmsg.ConsumerGroupHeartbeatResponse, sent int64) {
	m.epoch, m.changed = response.MemberEpoch, response.Assignment != nil
	if m.changed {
		m.assigned = nil
		for _, given := range response.Assignment.Topics {
			_, t := m.find(func(t *topic) bool { return t.id == given.TopicID })
			for _, number := range given.Partitions {
				m.assigned = append(m.assigned, partition{t, number})
			}
		}
	}
	held := m.held()
	if !slices.ContainsFunc(held, func(p partition) bool { return !slices.Contains(m.assigned, p) }) {
		m.renew(sent) // else its rebalance timeout is running
		m.releaseAt = time.Time{}
	} else if m.releaseAt.IsZero() {
		m.releaseAt = time.Now().Add(dawdle())
	}
	m.hold(append(held, m.assigned...))
}

func (m *modern) leave(ctx context.Context, returns bool) {
	epoch := int32(-1)
	if returns && m.kind == static {
		epoch = -2
	}
	_, _ = m.send(ctx, m.bare(epoch)) // or else its session ends
	m.reset()
	m.id, m.former = "", nil
	m.lives++
}
