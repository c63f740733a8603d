package group

import (
	"cmp"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

var topic, missingTopic = store.TopicID{15: 1}, store.TopicID{15: 2}

const (
	session   = 11 * time.Second
	rebalance = 60 * time.Second
)

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }

// cluster is a coordinator of group "g" whose clock the test moves.
type cluster struct {
	*Coordinator
	t     *testing.T
	plane *plane
	clock *clockwork.FakeClock
}

func newCluster(t *testing.T, set ...func(*Config)) *cluster {
	t.Helper()
	h := &cluster{t: t, plane: newPlane(t), clock: clockwork.NewFakeClock()}
	h.Coordinator = h.broker(1, set...)
	return h
}

// broker is a coordinator that has been made that of "g".
func (h *cluster) broker(id int32, set ...func(*Config)) *Coordinator {
	config := DefaultConfig()
	config.Clock, config.InitialRebalanceDelay = h.clock, 0
	for _, s := range set {
		s(&config)
	}
	require.NoError(h.t, config.Validate())
	c := New(h.plane, config)
	c.commitLinger = 0 // time stands still
	c.Serve(id, 7)
	h.t.Cleanup(c.Leave)
	h.plane.claim(id, 7, "g")
	return c
}

// advance moves the clock, and handles the deadlines that are due.
func (h *cluster) advance(d time.Duration) {
	h.clock.Advance(d)
	h.current().expireDue()
}

func (h *cluster) eventually(what string, ok func() bool) {
	h.t.Helper()
	require.Eventually(h.t, ok, time.Minute, 100*time.Microsecond, what)
}

// look reads the group under its lock.
func look[R any](h *cluster, read func(g *group) R) R {
	t := h.current()
	if t == nil {
		return read(newGroup(nil, "g"))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	g := t.groups["g"]
	if g == nil {
		g = newGroup(t, "g")
	}
	return read(g)
}

func (h *cluster) phase() phase { return look(h, func(g *group) phase { return g.phase }) }

// waitJoined waits until n members have a JoinGroup parked.
func (h *cluster) waitJoined(n int) {
	h.t.Helper()
	h.eventually("members have joined", func() bool { return look(h, func(g *group) int { return g.joined }) == n })
}

// consumer is a member as its client sees it.
type consumer struct {
	h          *cluster
	version    int16
	id         string
	instance   *string
	protocols  []string
	metadata   string
	generation int32
	leads      bool
	members    []kmsg.JoinGroupResponseMember
	assignment string
	session    time.Duration // 0 is the default of the tests
}

func (h *cluster) consumer() *consumer {
	return &consumer{h: h, version: 9, protocols: []string{"range"}, metadata: "t"}
}

func (h *cluster) static(instance string) *consumer {
	c := h.consumer()
	c.instance = &instance
	return c
}

func (c *consumer) joinRequest() *kmsg.JoinGroupRequest {
	r := kmsg.NewPtrJoinGroupRequest()
	r.Version, r.Group, r.MemberID, r.InstanceID, r.ProtocolType = c.version, "g", c.id, c.instance, "consumer"
	r.SessionTimeoutMillis, r.RebalanceTimeoutMillis = int32(cmp.Or(c.session, session).Milliseconds()), int32(rebalance.Milliseconds())
	for _, name := range c.protocols {
		r.Protocols = append(r.Protocols, kmsg.JoinGroupRequestProtocol{Name: name, Metadata: []byte(c.metadata)})
	}
	return r
}

// join sends a JoinGroup, and a second if an id is required. The channel receives the response.
func (c *consumer) join() <-chan *kmsg.JoinGroupResponse {
	answered := make(chan *kmsg.JoinGroupResponse, 1)
	r := c.joinRequest()
	go func() {
		a := c.h.Join(c.h.t.Context(), Client{"client", "/127.0.0.1"}, r)
		if a.ErrorCode == kerr.MemberIDRequired.Code {
			r.MemberID = a.MemberID
			a = c.h.Join(c.h.t.Context(), Client{"client", "/127.0.0.1"}, r)
		}
		answered <- a
	}()
	return answered
}

// joined processes a JoinGroup response, which must have a new generation.
func (c *consumer) joined(answer <-chan *kmsg.JoinGroupResponse) {
	c.h.t.Helper()
	a := receive(c.h.t, answer)
	require.Zero(c.h.t, a.ErrorCode, "%v", kerr.ErrorForCode(a.ErrorCode))
	c.id, c.generation, c.leads, c.members = a.MemberID, a.Generation, a.LeaderID == a.MemberID, a.Members
}

func receive[R any](t *testing.T, from <-chan R) R {
	t.Helper()
	select {
	case r := <-from:
		return r
	case <-time.After(time.Minute):
		t.Fatal("nothing came")
		panic("unreachable")
	}
}

func (c *consumer) syncRequest() *kmsg.SyncGroupRequest {
	r := kmsg.NewPtrSyncGroupRequest()
	r.Version, r.Group, r.MemberID, r.InstanceID, r.Generation = 5, "g", c.id, c.instance, c.generation
	r.ProtocolType, r.Protocol = new("consumer"), nil
	if c.leads {
		for _, m := range c.members {
			r.GroupAssignment = append(r.GroupAssignment,
				kmsg.SyncGroupRequestGroupAssignment{MemberID: m.MemberID, MemberAssignment: []byte("for " + m.MemberID)})
		}
	}
	return r
}

func (c *consumer) sync() <-chan *kmsg.SyncGroupResponse {
	answered, r := make(chan *kmsg.SyncGroupResponse, 1), c.syncRequest()
	go func() { answered <- c.h.Sync(c.h.t.Context(), r) }()
	return answered
}

func (c *consumer) synced(answer <-chan *kmsg.SyncGroupResponse) {
	c.h.t.Helper()
	a := receive(c.h.t, answer)
	require.Zero(c.h.t, a.ErrorCode, "%v", kerr.ErrorForCode(a.ErrorCode))
	c.assignment = string(a.MemberAssignment)
}

// beat sends a heartbeat, and returns the response's error.
func (c *consumer) beat() error {
	r := kmsg.NewPtrHeartbeatRequest()
	r.Version, r.Group, r.MemberID, r.InstanceID, r.Generation = 4, "g", c.id, c.instance, c.generation
	return kerr.ErrorForCode(c.h.Heartbeat(c.h.t.Context(), r).ErrorCode)
}

func (c *consumer) leave() error {
	r := kmsg.NewPtrLeaveGroupRequest()
	r.Version, r.Group = 5, "g"
	r.Members = []kmsg.LeaveGroupRequestMember{{MemberID: c.id, InstanceID: c.instance}}
	a := c.h.LeaveGroup(c.h.t.Context(), r)
	require.Zero(c.h.t, a.ErrorCode)
	return kerr.ErrorForCode(a.Members[0].ErrorCode)
}

// commit sends a commit of partition 0.
func (c *consumer) commit(offset int64) (wait func() error) {
	r := Commit{
		Group:      "g",
		Member:     c.id,
		Generation: c.generation,
		Offsets:    []ops.CommittedOffset{{TopicID: topic, Offset: offset, LeaderEpoch: -1}},
	}
	if c.instance != nil {
		r.Instance = *c.instance
	}
	settled := c.h.Commit(r)
	return func() error {
		code, each := settled()
		return kerr.ErrorForCode(cmp.Or(code, each[0]))
	}
}

// gather has consumers join, all that the group has, and share out.
func (h *cluster) gather(consumers ...*consumer) {
	h.t.Helper()
	joins := make([]<-chan *kmsg.JoinGroupResponse, len(consumers))
	for i, c := range consumers {
		joins[i] = c.join()
		if i < len(consumers)-1 {
			h.waitJoined(i + 1)
		}
	}
	syncs := make([]<-chan *kmsg.SyncGroupResponse, len(consumers))
	for i, c := range consumers {
		c.joined(joins[i])
		syncs[i] = c.sync()
	}
	for i, c := range consumers {
		c.synced(syncs[i])
		require.Equal(h.t, "for "+c.id, c.assignment)
	}
	require.Equal(h.t, stable, h.phase())
}

// gatherMore has consumers join one after the other, each once the group is stable with the earlier consumers.
func (h *cluster) gatherMore(consumers ...*consumer) {
	h.t.Helper()
	for n := range consumers {
		h.gather(append([]*consumer{consumers[n]}, consumers[:n]...)...)
	}
}

// next has another broker coordinate the group from now on.
func (h *cluster) next() *cluster {
	h.t.Helper()
	n := *h
	n.Coordinator = h.broker(h.current().brokerID + 1)
	return &n
}

// as is a consumer that has found this coordinator.
func (h *cluster) as(c *consumer) *consumer {
	moved := *c
	moved.h = h
	return &moved
}

// passTime moves the clock until something has happened.
func (h *cluster) passTime(ok func() bool) {
	h.t.Helper()
	h.eventually("time helps", func() bool {
		h.advance(100 * time.Millisecond)
		return ok()
	})
}

// groups is how many groups the coordinator has in memory.
func (h *cluster) groups() int {
	t := h.current()
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.groups)
}
