package group

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// world is one group in a real control plane, with a coordinator whose clock the test moves.
type world struct {
	*node
	*Coordinator
	t      *testing.T
	id     string // of the group, and the prefix of its topics
	clock  *clockwork.FakeClock
	config Config
	topics map[string]store.TopicID
	names  map[store.TopicID]string

	brokers  int
	writes   atomic.Int64
	restores atomic.Int32
	// onWrite stands between the coordinator and put-group.
	onWrite atomic.Pointer[func(r *ops.PutGroupRequest, send func() error) error]
	lagging sync.RWMutex // held while the watch brings nothing
}

func newWorld(t *testing.T, n *node, set ...func(*Config)) *world {
	w := &world{
		node:   &node{t, n.Embedded, n.raft},
		t:      t,
		id:     fmt.Sprintf("w%d.", worlds.Add(1)),
		clock:  clockwork.NewFakeClock(),
		config: DefaultConfig(),
		topics: map[string]store.TopicID{},
		names:  map[store.TopicID]string{},
	}
	w.config.Clock, w.config.InitialRebalanceDelay, w.config.Consumer = w.clock, 0, DefaultConsumerConfig()
	w.config.Share = DefaultShareConfig()
	w.config.Consumer.Default.AssignmentInterval, w.config.Share.Default.AssignmentInterval = 0, 0
	w.config.Streams = DefaultStreamsConfig()
	w.config.Streams.Default.AssignmentInterval = 0
	w.config.Streams.InitialRebalanceDelay = 0
	for _, s := range set {
		s(&w.config)
	}
	w.failOver()
	return w
}

var worlds atomic.Int64

// worldPlane is the control plane as the coordinator sees it.
type worldPlane struct {
	*api.Embedded
	w *world
}

func (p worldPlane) PutGroup(ctx context.Context, r *ops.PutGroupRequest, _ ...api.Option) (answer *ops.PutGroupResponse, err error) {
	p.w.writes.Add(1)
	send := func() (err error) {
		answer, err = p.Embedded.PutGroup(ctx, r)
		return err
	}
	if through := p.w.onWrite.Load(); through != nil {
		err = (*through)(r, send)
	} else {
		err = send()
	}
	return answer, err
}

func (p worldPlane) LeaderEpoch() int32 { return p.w.restores.Load() }

func (w *world) intercept(through func(r *ops.PutGroupRequest, send func() error) error) {
	if through == nil {
		w.onWrite.Store(nil)
	} else {
		w.onWrite.Store(&through)
	}
}

// failOver fences the coordinator, and gives the group to a new coordinator.
func (w *world) failOver() {
	ctx := w.t.Context()
	if w.Coordinator != nil {
		_, err := w.FenceBroker(ctx, &ops.FenceBrokerRequest{BrokerID: w.current().brokerID})
		require.NoError(w.t, err)
		w.Leave()
	}
	var b Successor
	w.Coordinator, b = w.addBroker()
	claim := ops.ClaimGroup{GroupID: w.id, BrokerID: b.BrokerID, BrokerEpoch: b.BrokerEpoch}
	_, err := w.ClaimGroups(ctx, &ops.ClaimGroupsRequest{Groups: []ops.ClaimGroup{claim}})
	require.NoError(w.t, err)
}

// addBroker starts a coordinator without groups.
func (w *world) addBroker() (*Coordinator, Successor) {
	ctx := w.t.Context()
	w.brokers++
	b, err := w.RegisterNodeBroker(ctx,
		&ops.RegisterNodeBrokerRequest{NodeID: fmt.Sprint(w.id, w.brokers), IncarnationID: "1", Endpoints: []string{"127.0.0.1:1"}})
	require.NoError(w.t, err)
	_, err = w.UnfenceBroker(ctx, &ops.UnfenceBrokerRequest{BrokerID: b.BrokerID})
	require.NoError(w.t, err)
	c := New(worldPlane{w.Embedded, w}, w.config)
	c.commitLinger = 0
	c.Serve(b.BrokerID, b.BrokerEpoch)
	w.t.Cleanup(c.Leave)
	watching := c.current().ctx
	go func() {
		for e, err := range w.Watch(watching, 0) {
			w.lagging.RLock()
			if err == nil {
				c.Apply(&e)
			}
			w.lagging.RUnlock()
		}
	}()
	return c, Successor{b.BrokerID, b.BrokerEpoch}
}

// topic creates a topic, or adds partitions to it.
func (w *world) topic(name string, partitions int32) {
	if w.topics[name].IsZero() {
		var id store.TopicID
		copy(id[:], fmt.Sprint(w.id, len(w.names)))
		w.topics[name], w.names[id] = id, name
	}
	made, err := w.CreateTopics(w.t.Context(),
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: w.topics[name], TopicName: w.id + name, NumPartitions: partitions}}})
	require.NoError(w.t, err)
	require.Equal(w.t, ops.None, made.Topics[0].Error)
}

func (w *world) trash(name string) {
	_, err := w.TrashTopics(w.t.Context(), &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{w.topics[name]}})
	require.NoError(w.t, err)
}

func (w *world) advance(d time.Duration) {
	w.clock.Advance(d)
	w.current().expireDue()
}

func (w *world) eventually(what string, ok func() bool) {
	w.t.Helper()
	for began := time.Now(); !ok(); time.Sleep(200 * time.Microsecond) {
		require.Less(w.t, time.Since(began), 30*time.Second, what)
	}
}

// idle waits until the group computes and writes nothing.
func (w *world) idle() {
	w.t.Helper()
	w.eventually("the group is idle", func() bool {
		t := w.current()
		t.mu.Lock()
		defer t.mu.Unlock()
		g := t.groups[w.id]
		return g == nil || g.loaded && !g.writes.running && (g.consumer == nil || !g.consumer.targeting.running)
	})
}

func (w *world) describe() kmsg.ConsumerGroupDescribeResponseGroup {
	return w.DescribeConsumers(w.t.Context(), []string{w.id})[0]
}

// stored is the type of the group in the control plane, and how many member rows it has.
func (w *world) stored() (kind string, rows int) {
	d, err := w.DescribeGroups(w.t.Context(), &ops.DescribeGroupsRequest{GroupIDs: []string{w.id}})
	require.NoError(w.t, err)
	members, err := w.ListGroupMembers(w.t.Context(), &ops.ListGroupMembersRequest{GroupID: w.id})
	require.NoError(w.t, err)
	return d.Groups[0].Type, len(members.Members)
}

// participant is a client of either protocol.
type participant interface {
	step() error
	holds() []string // topic/partition, sorted
	isRebalancing() bool
}

// settle steps the members until they hold the given numbers of partitions. No partition may ever have two holders. A cooperative member
// has its final count before its last rejoin, so settle also waits for the rejoin: the next step is then a heartbeat.
func (w *world) settle(want []int, members ...participant) {
	w.t.Helper()
	w.eventually(fmt.Sprint("the members have ", want), func() bool {
		var counts []int
		for _, m := range members {
			if err := m.step(); !kerr.IsRetriable(err) {
				require.NoError(w.t, err)
			}
			requireDisjoint(w.t, members...)
			counts = append(counts, len(m.holds()))
		}
		if slices.ContainsFunc(members, participant.isRebalancing) {
			return false
		}
		d := w.describe()
		return slices.Equal(counts, want) && (d.State == string(stable) || d.ErrorCode == kerr.GroupIDNotFound.Code)
	})
	w.idle()
}

func requireDisjoint(t *testing.T, members ...participant) {
	t.Helper()
	holders := map[string]int{}
	for i, m := range members {
		for _, p := range m.holds() {
			other, twice := holders[p]
			require.False(t, twice, "members %d and %d hold %s", other, i, p)
			holders[p] = i
		}
	}
}

// modern is a member of the consumer protocol as its client sees it.
type modern struct {
	w       *world
	join    kmsg.ConsumerGroupHeartbeatRequest
	viewer  Viewer
	epoch   int32
	has     map[[16]byte][]int32
	answer  *consumerResponse
	unheard bool // the next answer is lost
}

func (w *world) modern(id string, topics ...string) *modern {
	m := &modern{w: w, join: kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: w.id, MemberID: id, RebalanceTimeoutMillis: 20_000}}
	return m.subscribe(topics...)
}

func (m *modern) subscribe(topics ...string) *modern {
	m.join.SubscribedTopicNames = []string{}
	for _, name := range topics {
		m.join.SubscribedTopicNames = append(m.join.SubscribedTopicNames, m.w.id+name)
	}
	return m
}

func (m *modern) static(instance string) *modern {
	m.join.InstanceID = &instance
	return m
}

// full is a request with all fields.
func (m *modern) full() *kmsg.ConsumerGroupHeartbeatRequest {
	r := m.join
	r.MemberEpoch, r.Topics = m.epoch, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for id, partitions := range m.has {
		r.Topics = append(r.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: id, Partitions: partitions})
	}
	return &r
}

// bare is a request whose fields are null.
func (m *modern) bare(epoch int32) *kmsg.ConsumerGroupHeartbeatRequest {
	return &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: m.w.id, MemberID: m.join.MemberID, InstanceID: m.join.InstanceID, MemberEpoch: epoch, RebalanceTimeoutMillis: -1,
	}
}

func (m *modern) send(r *kmsg.ConsumerGroupHeartbeatRequest) error {
	m.answer = m.w.ConsumerHeartbeat(m.w.t.Context(), Client{"client", "/127.0.0.1"}, m.viewer, r)
	if m.answer.ErrorCode != 0 || m.unheard {
		m.unheard = false
		return kerr.ErrorForCode(m.answer.ErrorCode)
	}
	if m.epoch = m.answer.MemberEpoch; m.answer.Assignment != nil || m.epoch < 0 {
		m.has = map[[16]byte][]int32{}
	}
	for i := 0; m.answer.Assignment != nil && i < len(m.answer.Assignment.Topics); i++ {
		t := m.answer.Assignment.Topics[i]
		m.has[t.TopicID] = t.Partitions
	}
	return nil
}

func (m *modern) step() error { return m.send(m.full()) }

func (*modern) isRebalancing() bool { return false }

func (m *modern) holds() (all []string) {
	for id, partitions := range m.has {
		for _, p := range partitions {
			all = append(all, fmt.Sprint(m.w.names[id], "/", p))
		}
	}
	slices.Sort(all)
	return all
}

func (w *world) commit(member string, epoch int32, topic string, partition int32) error {
	code, _ := w.Commit(Commit{
		Group:      w.id,
		Member:     member,
		Generation: epoch,
		Offsets:    []ops.CommittedOffset{{TopicID: w.topics[topic], Partition: partition, LeaderEpoch: -1}},
	})()
	return kerr.ErrorForCode(code)
}

// legacy is a member of the classic protocol. As the leader, the member assigns the unowned partitions of topic "t".
type legacy struct {
	w           *world
	cooperative bool
	instance    *string
	userData    []byte
	partitions  int32

	id         string
	generation int32
	has        []int32
	joins      int
	joining    chan *kmsg.JoinGroupResponse
	syncing    chan *kmsg.SyncGroupResponse
	rejoin     bool
}

func (w *world) legacy(cooperative bool, partitions int32) *legacy {
	return &legacy{w: w, cooperative: cooperative, partitions: partitions, rejoin: true}
}

func (m *legacy) holds() (all []string) {
	for _, p := range m.has {
		all = append(all, fmt.Sprint("t/", p))
	}
	return all
}

func (m *legacy) isRebalancing() bool { return m.rejoin || m.joining != nil || m.syncing != nil }

// step never waits for other members.
func (m *legacy) step() error {
	select {
	case a := <-m.joining:
		m.joining = nil
		return m.joined(a)
	case a := <-m.syncing:
		m.syncing = nil
		return m.synced(a)
	default:
	}
	switch {
	case m.joining != nil || m.syncing != nil:
	case m.rejoin:
		m.join()
	default:
		return m.refused(m.w.Heartbeat(m.w.t.Context(),
			&kmsg.HeartbeatRequest{Group: m.w.id, MemberID: m.id, InstanceID: m.instance, Generation: m.generation}).ErrorCode)
	}
	return nil
}

func (m *legacy) refused(code int16) error {
	if code == kerr.RebalanceInProgress.Code || code == kerr.MemberIDRequired.Code {
		m.rejoin = true
		return nil
	}
	return kerr.ErrorForCode(code)
}

func (m *legacy) join() {
	m.joins++
	if !m.cooperative {
		m.has = nil
	}
	says := kmsg.ConsumerMemberMetadata{
		Version:         3,
		Topics:          []string{m.w.id + "t"},
		OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: m.w.id + "t", Partitions: m.has}},
	}
	r := &kmsg.JoinGroupRequest{
		Version:                9,
		Group:                  m.w.id,
		MemberID:               m.id,
		InstanceID:             m.instance,
		ProtocolType:           consumerProtocol,
		SessionTimeoutMillis:   45_000,
		RebalanceTimeoutMillis: 20_000,
		Protocols:              []kmsg.JoinGroupRequestProtocol{{Name: "sticky", Metadata: says.AppendTo(nil)}},
	}
	answer, c := make(chan *kmsg.JoinGroupResponse, 1), m.w.Coordinator
	m.joining = answer
	go func() { answer <- c.Join(m.w.t.Context(), Client{"legacy", "/127.0.0.1"}, r) }()
}

func (m *legacy) joined(a *kmsg.JoinGroupResponse) error {
	if a.ErrorCode == 0 || a.ErrorCode == kerr.MemberIDRequired.Code {
		m.id = a.MemberID
	}
	if a.ErrorCode != 0 {
		return m.refused(a.ErrorCode)
	}
	m.generation = a.Generation
	r := &kmsg.SyncGroupRequest{
		Group: m.w.id, MemberID: m.id, InstanceID: m.instance, Generation: m.generation, GroupAssignment: m.deal(a.Members),
	}
	answer, c := make(chan *kmsg.SyncGroupResponse, 1), m.w.Coordinator
	m.syncing = answer
	go func() { answer <- c.Sync(m.w.t.Context(), r) }()
	return nil
}

func (m *legacy) deal(members []kmsg.JoinGroupResponseMember) (all []kmsg.SyncGroupRequestGroupAssignment) {
	owners, shares := map[int32]string{}, map[string][]int32{}
	for _, each := range members {
		var says kmsg.ConsumerMemberMetadata
		require.NoError(m.w.t, says.ReadFrom(each.ProtocolMetadata))
		for _, p := range says.OwnedPartitions[0].Partitions {
			owners[p] = each.MemberID
		}
	}
	for p := int32(0); p < m.partitions && len(members) > 0; p++ {
		if to := members[int(p)%len(members)].MemberID; owners[p] == "" || owners[p] == to {
			shares[to] = append(shares[to], p)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(shares)) {
		given := kmsg.ConsumerMemberAssignment{
			Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: m.w.id + "t", Partitions: shares[id]}}, UserData: m.userData,
		}
		all = append(all, kmsg.SyncGroupRequestGroupAssignment{MemberID: id, MemberAssignment: given.AppendTo(nil)})
	}
	return all
}

func (m *legacy) synced(a *kmsg.SyncGroupResponse) error {
	if a.ErrorCode != 0 {
		return m.refused(a.ErrorCode)
	}
	var given kmsg.ConsumerMemberAssignment
	var now []int32
	if given.ReadFrom(a.MemberAssignment) == nil && len(given.Topics) > 0 {
		now = given.Topics[0].Partitions
	}
	m.rejoin = slices.ContainsFunc(m.has, func(p int32) bool { return !slices.Contains(now, p) })
	m.has = now
	return nil
}
