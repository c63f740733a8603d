package group

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

const chaosPartitions = 8

// chaos is a group whose members and coordinators come and go, over a control plane that fails.
type chaos struct {
	t       *testing.T
	plane   *plane
	brokers [3]*Coordinator
	offsets atomic.Int64 // each commit has a larger one

	mu sync.Mutex
	// owners are who was given a partition in a generation, and by whose assignment.
	owners map[string]string
	acked  [chaosPartitions]int64
}

// No partition has two owners in a generation, no generation is issued twice, and a partition's new owner sees all committed offsets,
// whatever fails. Once the failures stop, the group settles.
func TestChaos(t *testing.T) {
	seed := uint64(time.Now().UnixNano())
	if given := os.Getenv("CHAOS_SEED"); given != "" {
		seed, _ = strconv.ParseUint(given, 10, 64)
	}
	t.Logf("CHAOS_SEED=%d", seed)
	c := &chaos{t: t, plane: newPlane(t), owners: map[string]string{}}
	for i := range c.brokers {
		config := DefaultConfig()
		config.MinSessionTimeout, config.InitialRebalanceDelay = time.Millisecond, time.Duration(i)*time.Millisecond
		c.brokers[i] = New(c.plane, config)
		c.brokers[i].Serve(int32(i), 7)
	}
	c.plane.claim(0, 7, "g")
	ctx, cancel := context.WithCancel(t.Context())
	var running, failing sync.WaitGroup
	calm, stopFailing := context.WithTimeout(ctx, 2*time.Second)
	defer stopFailing()
	failing.Go(func() { c.fail(calm, rand.New(rand.NewPCG(seed, 0))) })
	members := make([]*chaosMember, 6)
	for i := range members {
		members[i] = &chaosMember{chaos: c, name: fmt.Sprint("c", i), random: rand.New(rand.NewPCG(seed, uint64(i+1)))}
		if i < 2 {
			members[i].instance = &members[i].name
		}
		running.Go(func() { members[i].run(ctx, calm) })
	}
	failing.Wait()
	c.plane.fail(nil)
	require.Eventually(t, func() bool {
		generations, owned := map[int32]bool{}, 0
		for _, m := range members {
			generation, partitions := m.has()
			generations[generation] = true
			owned += partitions
		}
		return len(generations) == 1 && owned == chaosPartitions
	}, time.Minute, 10*time.Millisecond, "all are in one generation, and each partition has an owner")
	cancel()
	for _, b := range c.brokers {
		b.Leave()
	}
	running.Wait()
}

// fail has calls of the control plane fail, and coordinators change.
func (c *chaos) fail(ctx context.Context, random *rand.Rand) {
	var mu sync.Mutex
	c.plane.fail(func(any) (error, bool) {
		mu.Lock()
		n, pause := random.IntN(100), time.Duration(random.IntN(1000))*time.Microsecond
		mu.Unlock()
		time.Sleep(pause)
		switch {
		case n < 5:
			return ops.Errorf(ops.NoLeader, "chaos"), false
		case n < 10:
			return ops.Errorf(ops.OutcomeUnknown, "chaos"), n < 7
		}
		return nil, true
	})
	for ctx.Err() == nil {
		mu.Lock()
		from, leaves, pause := random.IntN(len(c.brokers)), random.IntN(2) == 0, time.Duration(random.IntN(300))*time.Millisecond
		mu.Unlock()
		time.Sleep(pause)
		if leaves {
			c.brokers[from].Leave()
			c.brokers[from].Serve(int32(from), 7) // nobody may have noticed
		}
		c.plane.claim(int32(from), 7, "g")
	}
}

// chaosMember is a consumer with a client of its own.
type chaosMember struct {
	*chaos
	name     string
	instance *string
	random   *rand.Rand
	id       string

	seen       sync.Mutex
	generation int32
	partitions []int
}

func (m *chaosMember) has() (generation int32, partitions int) {
	m.seen.Lock()
	defer m.seen.Unlock()
	return m.generation, len(m.partitions)
}

func (m *chaosMember) set(generation int32, partitions []int) {
	m.seen.Lock()
	defer m.seen.Unlock()
	m.generation, m.partitions = generation, partitions
}

func (m *chaosMember) coordinator() *Coordinator {
	m.plane.mu.Lock()
	defer m.plane.mu.Unlock()
	return m.brokers[m.plane.rows["g"].BrokerID]
}

// run joins and reads until ctx ends. Until calm ends, the member restarts at times.
func (m *chaosMember) run(ctx, calm context.Context) {
	for ctx.Err() == nil {
		if m.join(ctx) {
			m.read(ctx)
		}
		m.set(-1, nil)
		if calm.Err() == nil && m.random.IntN(4) == 0 {
			if m.instance == nil && m.random.IntN(2) == 0 {
				r := kmsg.NewPtrLeaveGroupRequest()
				r.Version, r.Group, r.Members = 5, "g", []kmsg.LeaveGroupRequestMember{{MemberID: m.id}}
				m.coordinator().LeaveGroup(ctx, r)
			}
			m.id = ""
		}
		time.Sleep(time.Millisecond)
	}
}

func (m *chaosMember) join(ctx context.Context) bool {
	r := kmsg.NewPtrJoinGroupRequest()
	r.Version, r.Group, r.MemberID, r.InstanceID, r.ProtocolType = 9, "g", m.id, m.instance, "consumer"
	r.SessionTimeoutMillis, r.RebalanceTimeoutMillis = 500, 1000
	r.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte(m.name)}}
	a := m.coordinator().Join(ctx, Client{ID: m.name}, r)
	switch kerr.ErrorForCode(a.ErrorCode) {
	case nil:
		m.id = a.MemberID
	case kerr.MemberIDRequired:
		m.id = a.MemberID
		return false
	case kerr.UnknownMemberID, kerr.FencedInstanceID:
		m.id = ""
		return false
	default:
		return false
	}
	return m.sync(ctx, a)
}

func (m *chaosMember) sync(ctx context.Context, joined *kmsg.JoinGroupResponse) bool {
	r := kmsg.NewPtrSyncGroupRequest()
	r.Version, r.Group, r.MemberID, r.InstanceID, r.Generation = 5, "g", m.id, m.instance, joined.Generation
	if joined.LeaderID == m.id && !joined.SkipAssignment {
		// Whose assignment it is, and of which generation, is written into it.
		for i, to := range joined.Members {
			text := fmt.Sprintf("%d by %s %d:", joined.Generation, m.id, m.random.Int())
			for p := i; p < chaosPartitions; p += len(joined.Members) {
				text += fmt.Sprint(" ", p)
			}
			r.GroupAssignment = append(r.GroupAssignment,
				kmsg.SyncGroupRequestGroupAssignment{MemberID: to.MemberID, MemberAssignment: []byte(text)})
		}
	}
	a := m.coordinator().Sync(ctx, r)
	if a.ErrorCode != 0 {
		return false
	}
	m.given(ctx, joined.Generation, string(a.MemberAssignment))
	return true
}

// given checks an assignment against the other members' assignments, and against the committed offsets.
func (m *chaosMember) given(ctx context.Context, generation int32, text string) {
	by, list, _ := strings.Cut(text, ":")
	var partitions []int
	m.mu.Lock()
	if !strings.HasPrefix(by, fmt.Sprint(generation, " by ")) {
		m.t.Errorf("%s is given %q in generation %d", m.name, text, generation)
	}
	for p := range strings.FieldsSeq(list) {
		key := fmt.Sprint(generation, "/", p)
		if owner, ok := m.owners[key]; ok && owner != m.name {
			m.t.Errorf("%s is given to %s and to %s", key, owner, m.name)
		}
		m.owners[key] = m.name
		n, _ := strconv.Atoi(p)
		partitions = append(partitions, n)
	}
	acked := m.acked
	m.mu.Unlock()
	for _, p := range partitions {
		if stored := max(m.plane.offset("g", int32(p)), 0); stored < acked[p] {
			m.t.Errorf("%s reads partition %d from %d on, %d was committed", m.name, p, stored, acked[p])
		}
	}
	if ctx.Err() == nil {
		m.set(generation, partitions)
	}
}

// read sends heartbeats and commits until the member must join again. The commits are asynchronous.
func (m *chaosMember) read(ctx context.Context) {
	generation, _ := m.has()
	r := kmsg.NewPtrHeartbeatRequest()
	r.Version, r.Group, r.MemberID, r.InstanceID, r.Generation = 4, "g", m.id, m.instance, generation
	var commits sync.WaitGroup
	defer commits.Wait()
	for ctx.Err() == nil {
		for range m.random.IntN(4) {
			m.commit(generation, &commits)
		}
		switch kerr.ErrorForCode(m.coordinator().Heartbeat(ctx, r).ErrorCode) {
		case nil, kerr.NotCoordinator, kerr.CoordinatorNotAvailable:
		case kerr.UnknownMemberID, kerr.FencedInstanceID:
			m.id = ""
			return
		default:
			return
		}
		time.Sleep(time.Duration(m.random.IntN(5)) * time.Millisecond)
		if m.random.IntN(200) == 0 {
			return // it has more to say, or begins anew
		}
	}
}

func (m *chaosMember) commit(generation int32, commits *sync.WaitGroup) {
	if len(m.partitions) == 0 {
		return
	}
	p, offset := m.partitions[m.random.IntN(len(m.partitions))], m.offsets.Add(1)
	c := Commit{
		Group:      "g",
		Member:     m.id,
		Generation: generation,
		Offsets:    []ops.CommittedOffset{{TopicID: topic, Partition: int32(p), Offset: offset}},
	}
	if m.instance != nil {
		c.Instance = *m.instance
	}
	wait := m.coordinator().Commit(c)
	commits.Go(func() {
		code, each := wait()
		if cmp.Or(code, each[0]) != 0 {
			return
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		m.acked[p] = max(m.acked[p], offset)
	})
}
