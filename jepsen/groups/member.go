package groups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/groups/verify"
)

// kind is the protocol of a member, and how it subscribes.
type kind string

const (
	byName       kind = "names"
	byOneName    kind = "name" // only the topic that classic members read
	byExpression kind = "expression"
	static       kind = "static"
	eager        kind = "eager"
	cooperative  kind = "cooperative"
)

func (k kind) classic() bool { return k == eager || k == cooperative }

// order is what a member does instead of its next request.
type order string

const (
	leave   order = "leaves"
	die     order = "deaths"
	stall   order = "stalls"
	restart order = "restarts"
)

// speaker is a member's protocol.
type speaker interface {
	// beat sends the next request, and returns when the one after it is due.
	beat(context.Context) time.Duration
	// leave is for good, or until a successor of a static member comes.
	leave(ctx context.Context, returns bool)
}

// member is what both protocols share. heard and holds need the round's lock.
type member struct {
	*round
	name   string
	kind   kind
	orders chan order
	done   chan struct{}
	client *kgo.Client

	id    string
	epoch int32
	heard int64 // when it sent the last request that told it of nothing to do
	lease int64 // its coordinator cannot remove it before
	holds map[partition]*verify.Holding
	// former are partitions that it had, with the epochs under which it did.
	former []verify.Holding
	of     map[string]partition
}

// join starts a member.
func (r *round) join(ctx context.Context, k kind) *member {
	m := &member{round: r, kind: k, orders: make(chan order, 1), done: make(chan struct{}),
		holds: map[partition]*verify.Holding{}, of: map[string]partition{}}
	r.locked(func() {
		r.started++
		m.name, r.members = fmt.Sprint(k, "-", r.started), append(r.members, m)
	})
	var s speaker = &modern{member: m}
	if k.classic() {
		s = &classic{member: m, rejoin: true}
	}
	r.clients.Go(func() { m.live(ctx, s) })
	return m
}

func (m *member) subscribes(t *topic) bool {
	return t.name == m.round.name+shared || t.name == m.round.name+passing && !m.kind.classic() && m.kind != byOneName
}

func (m *member) live(ctx context.Context, s speaker) {
	defer close(m.done)
	defer m.disconnect()
	defer m.locked(func() { m.members = slices.DeleteFunc(m.members, func(other *member) bool { return other == m }) })
	defer m.hold(nil)
	for wait := time.Duration(0); sleep.For(ctx, wait) == nil; wait = s.beat(ctx) {
		select {
		case o := <-m.orders:
			m.count(string(o), 1)
			if !m.obey(ctx, s, o) {
				return
			}
		default:
		}
		m.commit(ctx)
	}
}

// obey reports whether the member lives on.
func (m *member) obey(ctx context.Context, s speaker, o order) bool {
	switch o {
	case stall:
		m.disconnect()
		sleep.For(ctx, rand.N(2*session))
	case leave, restart:
		m.hold(nil)
		s.leave(ctx, o == restart)
	case die:
	}
	return o == stall || o == restart
}

func (m *member) tell(o order) {
	select {
	case m.orders <- o:
	default: // it has one already
	}
}

func (m *member) disconnect() {
	if m.client != nil {
		m.client.Close()
		m.client = nil
	}
}

// errTimedOut is for a request that may still arrive.
var errTimedOut = errors.New("timed out")

// ask sends one request to the coordinator, once. After an error the coordinator is looked for anew.
func ask[R kmsg.Response](ctx context.Context, m *member, request kmsg.Request, code func(R) int16) (response R, err error) {
	if m.client == nil {
		m.client = m.connect(kgo.RequestRetries(0), kgo.ClientID(m.name))
	}
	patience := session / 2
	if m.kind.classic() {
		patience = 2 * session // others may keep it waiting
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	answer, err := m.client.Request(ctx, request)
	if err == nil {
		response = answer.(R)
		err = kerr.ErrorForCode(code(response))
	} else if ctx.Err() != nil {
		err = errTimedOut
	}
	if refusal, ok := errors.AsType[*kerr.Error](err); err != nil && (!ok || refusal.Retriable) {
		m.disconnect()
	}
	return response, err
}

// renew notes that a request which was sent at some time found the member in good standing.
func (m *member) renew(sent int64) {
	m.locked(func() {
		for _, h := range m.holds {
			if now := m.Now(); now > m.lease { // it could not rely on the time in between
				m.record(*h)
				h.Begin = now
			}
		}
		m.heard, m.lease = sent, sent+int64(session)
	})
}

// hold has the member use these partitions from now on.
func (m *member) hold(partitions []partition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for p, h := range m.holds {
		if !slices.Contains(partitions, p) {
			m.record(*h)
			m.former = append(m.former, *h)
			delete(m.holds, p)
		}
	}
	for _, p := range partitions {
		if !m.subscribes(p.topic) {
			m.history.Seen.Add(verify.NotSubscribed, "%s got %s", m.name, p)
		}
		if m.holds[p] == nil {
			m.holds[p], m.of[p.String()] = &verify.Holding{Member: m.name, Partition: p.String(), Epoch: m.epoch, Begin: m.Now()}, p
			m.counts[grants]++
		}
	}
}

// record needs the lock.
func (m *member) record(h verify.Holding) {
	if h.End = min(m.Now(), m.lease); h.End > h.Begin {
		m.history.Holdings = append(m.history.Holdings, h)
	}
}

func (m *member) held() (partitions []partition) {
	m.locked(func() { partitions = slices.Collect(maps.Keys(m.holds)) })
	return partitions
}

// commit sends one for a partition that the member has, or under an old epoch for one that it had.
func (m *member) commit(ctx context.Context) {
	held := m.held()
	if len(held) == 0 || rand.N(3) > 0 {
		return
	}
	p, epoch := held[0], m.epoch
	if n := len(m.former); n > 0 && !m.kind.classic() && rand.N(2) == 0 {
		h := m.former[n-1-rand.N(min(n, 5))]
		p, epoch = m.of[h.Partition], h.Epoch
	}
	request := &kmsg.OffsetCommitRequest{Group: m.round.name, MemberID: m.id, Generation: epoch, Topics: []kmsg.OffsetCommitRequestTopic{
		{
			Topic: p.topic.name, TopicID: p.topic.id,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: p.number, LeaderEpoch: -1}},
		}}}
	begin := m.Now()
	_, err := ask(ctx, m, request, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	m.locked(func() {
		if err == nil {
			m.counts[taken]++
			m.history.Commits = append(m.history.Commits,
				verify.Commit{Member: m.name, Partition: p.String(), Epoch: epoch, Begin: begin, End: m.Now()})
		} else if errors.Is(err, kerr.StaleMemberEpoch) {
			m.counts[refused]++
		}
	})
}

// dawdle is how long a member takes to give up partitions.
func dawdle() time.Duration { return rand.N(3 * interval) }
