package group

import (
	"bytes"
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// phase is what Kafka calls the state of a group.
type phase string

const (
	empty      phase = "Empty"
	preparing  phase = "PreparingRebalance"  // members are joining
	completing phase = "CompletingRebalance" // members have joined, and the leader computes the assignment
	stable     phase = "Stable"
)

// Client identifies the sender of a request.
type Client struct {
	ID   string // the client.id
	Host string
}

// group is a group of any type. The fields from phase onward are mostly for classic groups.
type group struct {
	term            *term
	id              string
	epoch           int64 // this coordinator's epoch for the group, which fences the writes
	loaded          bool
	dropped         bool // the group is no longer served, and must not change
	persisted       bool // the group has a stored state, or committed offsets
	created         bool // a client has tried to join or commit, which creates a group in Kafka
	createIfMissing bool // a parked request creates the group if there is no row
	// parked holds the requests that wait for the group to be loaded.
	parked []func(*group, int16)
	// used is the time of the last request, from which idleTimeout counts.
	used      time.Time
	committed time.Time // time of the last commit by a non-member

	consumer *consumerGroup // nil while the group is classic
	config   map[string]string
	timing   Timing // derived from config; unused by classic groups

	phase      phase
	generation int32
	lastIssued int32 // the highest generation that may have been sent to any member
	reserved   int32 // the highest generation that the stored state lets this coordinator issue

	protocolType string
	protocol     string
	leader       string
	members      map[string]*member
	static       map[string]string    // member id by instance id
	pending      map[string]time.Time // expiry of each id that was issued with MEMBER_ID_REQUIRED
	supported    map[string]int       // the number of members that support each protocol
	joined       int                  // the number of members whose JoinGroup is parked
	bytes        int                  // the size of the members, including their metadata
	outlineBytes int                  // the size of the members without their metadata

	initial      bool // the rebalance in progress is the first of an empty group
	newcomer     bool // a member joined since the initial delay was last extended
	initialUntil time.Time
	joinDeadline time.Time // when members that have not joined are removed; zero outside the join phase
	syncDeadline time.Time // when members that have not synced are removed
	assigned     bool      // the leader has sent the assignment
	reserving    bool      // a write that reserves more generations is in flight

	silenceDue    time.Time // when storeSilence runs next; zero if every member has sent a heartbeat
	silenceStored bool      // the stored state has a silent member

	storedLeaderEpoch int32 // the cluster's leader epoch in the loaded state; see restore.go

	writes writeState
	timer  groupTimer
}

// member is a member of a classic group.
type member struct {
	id        string
	number    uint64 // in order of joining
	instance  *string
	client    Client
	session   time.Duration
	rebalance time.Duration
	protocols []protocol // in order of preference

	assignment []byte
	// epoch is the member epoch from before the group became classic again, or 0. The epoch serves as the member's generation until the
	// next generation begins.
	epoch       int32
	deadline    time.Time // when the session expires
	committed   time.Time // time of the member's last commit
	isNew       bool      // the member has not yet received a JoinGroup response with its id
	synced      bool
	outlined    bool                         // the member was loaded without its metadata, and has not rejoined since
	unheard     bool                         // the member was loaded, and this coordinator has had no request yet
	silentSince time.Time                    // when the silence of an unheard member began; see silence.go
	join        chan *kmsg.JoinGroupResponse // receives the response to a parked JoinGroup; nil if there is none
	sync        chan *kmsg.SyncGroupResponse // receives the response to a parked SyncGroup; nil if there is none
}

// protocol is an assignment strategy that a member supports, with the member's metadata for the strategy.
type protocol struct {
	Name     string
	Metadata []byte
}

func newGroup(t *term, id string) *group {
	return &group{
		term:      t,
		id:        id,
		phase:     empty,
		members:   map[string]*member{},
		static:    map[string]string{},
		pending:   map[string]time.Time{},
		supported: map[string]int{},
		timer:     groupTimer{index: -1},
		writes:    writeState{uncertainGeneration: -1},
	}
}

// exists reports whether the group certainly exists in Kafka's sense: the group has been stored, joined or committed to. Any request puts a
// group into memory, so the result is false for a group that requests have only mentioned. Such a group may still have offsets that were
// committed before this coordinator loaded the group.
func (g *group) exists() bool {
	return g.persisted || g.created || g.phase != empty || g.consumer != nil
}

// configure applies a group config, which may be nil.
func (g *group) configure(config map[string]string) {
	g.timing = g.term.config.Consumer.timing(config)
	g.config = config
	if g.isShare() {
		g.timing = g.term.config.Share.limits(config).Timing
	}
	if g.isStreams() {
		g.consumer.streams.configure(config)
	}
}

// generationOf returns the generation that a member must send in its requests. Just after a consumer group has become a classic group, a
// member still sends its last member epoch (m.epoch) instead of the group's generation.
func (g *group) generationOf(m *member) int32 { return cmp.Or(m.epoch, g.generation) }

// charge adds bytes, which may be negative, to the memory usage of the group and of its term.
func (g *group) charge(bytes int) {
	g.bytes += bytes
	g.term.bytes += bytes
}

func (g *group) log() *slog.Logger { return g.term.config.Logger.With("group", g.id) }

// drop removes the group from memory, and fails all parked requests with code.
func (g *group) drop(code int16) {
	if !g.dropped {
		g.term.bytes -= g.bytes
	}
	g.dropped = true
	delete(g.term.groups, g.id)
	delete(g.term.consumers, g)
	g.term.timers.remove(g)
	for _, do := range g.parked {
		do(nil, code)
	}
	for _, m := range g.members {
		g.respondToJoin(m, joinError(m.id, code))
		g.respondToSync(m, syncError(code))
	}
}

// check returns 0 if a request comes from a member, and otherwise the error code. If the request has an instance id, the member must be the
// current holder of the instance id.
func (g *group) check(id string, instance *string) int16 {
	if instance != nil {
		// A holder from before a restore may be outdated, and so does not fence the sender; see restore.go.
		if known, ok := g.static[*instance]; ok && known != id && !g.predatesRestore(g.members[known]) {
			return kerr.FencedInstanceID.Code
		} else if !ok || known != id {
			return kerr.UnknownMemberID.Code
		}
	}
	if g.members[id] == nil {
		return kerr.UnknownMemberID.Code
	}
	return 0
}

// put adds a member.
func (g *group) put(m *member) {
	g.members[m.id] = m
	if m.instance != nil {
		g.static[*m.instance] = m.id
	}
	g.count(m, 1)
}

// count adds a member to the group's totals (by = 1), or subtracts the member before a change (by = -1). The totals are the memory usage,
// the size of the outline, and the number of members that support each protocol.
func (g *group) count(m *member, by int) {
	size, outline := m.size()
	g.charge(by * size)
	g.outlineBytes += by * outline
	for _, p := range m.protocols {
		if g.supported[p.Name] += by; g.supported[p.Name] == 0 {
			delete(g.supported, p.Name)
		}
	}
}

// remove removes a member, and fails its parked requests.
func (g *group) remove(m *member) {
	g.respondToJoin(m, joinError("", kerr.UnknownMemberID.Code))
	g.respondToSync(m, syncError(kerr.UnknownMemberID.Code))
	g.count(m, -1)
	delete(g.members, m.id)
	if m.instance != nil {
		delete(g.static, *m.instance)
	}
	if g.leader == m.id {
		g.leader = ""
	}
}

// size estimates a member's bytes in the full stored state, excluding the assignment, and in an outline (see storedGroup.outline).
func (m *member) size() (whole, outline int) {
	outline = 48 + len(m.id) + len(m.client.ID) + len(m.client.Host)
	if m.instance != nil {
		outline += len(*m.instance)
	}
	for _, p := range m.protocols {
		outline += 8 + len(p.Name)
		whole += len(p.Metadata)
	}
	return whole + outline, outline
}

// sorted returns the members, oldest first.
func (g *group) sorted() []*member {
	return slices.SortedFunc(maps.Values(g.members), func(a, b *member) int { return cmp.Compare(a.number, b.number) })
}

// supports reports whether a member with these protocols is compatible with the group's current members.
func (g *group) supports(protocolType string, protocols []protocol) bool {
	if g.phase == empty {
		return protocolType != "" && len(protocols) > 0
	}
	return protocolType == g.protocolType &&
		slices.ContainsFunc(protocols, func(p protocol) bool { return g.supported[p.Name] == len(g.members) })
}

// selectProtocol returns the protocol that most members prefer, among the protocols that all members support. The oldest member's order of
// preference breaks ties.
func (g *group) selectProtocol() string {
	votes := map[string]int{}
	best := ""
	members := g.sorted()
	for _, m := range members {
		votes[m.preferredProtocol(g)]++
	}
	for _, p := range members[0].protocols {
		if votes[p.Name] > votes[best] {
			best = p.Name
		}
	}
	return best
}

// preferredProtocol returns the member's first protocol that all members support.
func (m *member) preferredProtocol(g *group) string {
	for _, p := range m.protocols {
		if g.supported[p.Name] == len(g.members) {
			return p.Name
		}
	}
	return ""
}

// metadata returns the member's metadata for the named protocol, or nil if the member does not support the protocol.
func (m *member) metadata(name string) []byte {
	for _, p := range m.protocols {
		if p.Name == name {
			return p.Metadata
		}
	}
	return nil
}

// matches reports whether a rejoining member has the same protocols and metadata as before.
func (m *member) matches(protocols []protocol) bool {
	return slices.EqualFunc(m.protocols, protocols, func(a, b protocol) bool {
		return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata)
	})
}

func (g *group) rebalanceTimeout() (longest time.Duration) {
	for _, m := range g.members {
		longest = max(longest, m.rebalance)
		if m.unheard {
			longest = max(longest, m.silentSince.Add(g.term.unheardTimeout(0)).Sub(g.term.now()))
		}
	}
	return longest
}

// renewSession restarts a member's session timeout.
func (g *group) renewSession(m *member) {
	m.deadline = g.term.now().Add(m.session)
	m.unheard = false
	g.scheduleCheck(m.deadline)
}
