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
	preparing  phase = "PreparingRebalance"  // members join
	completing phase = "CompletingRebalance" // they have joined; the leader shares out
	stable     phase = "Stable"
)

// Client says who sent a request.
type Client struct {
	ID   string // as it calls itself
	Host string
}

// group is one consumer group.
type group struct {
	term      *term
	id        string
	epoch     int64 // of this coordinator in the group: its writes carry it
	loaded    bool
	gone      bool // dropped: nothing changes it any more
	kept      bool // it has a stored state, or offsets
	begun     bool // a client has asked to join it or to commit to it, which creates a group in Kafka
	wanted    bool // a parked request creates it, if it has no row
	parked    []func(*group, int16)
	used      time.Time
	committed time.Time // when somebody who is no member last did

	consumer *consumerGroup // nil while the group is classic
	timing   Timing         // of the consumer type, by its config

	phase      phase
	generation int32
	given      int32 // the last generation that anybody may have been given
	reserved   int32 // up to which the stored state lets this coordinator give them

	protocolType string
	protocol     string
	leader       string
	members      map[string]*member
	static       map[string]string    // the members with an instance id
	pending      map[string]time.Time // ids that were given to those who must join with one, until when
	supported    map[string]int       // members by protocol
	joined       int                  // members whose JoinGroup is parked
	bytes        int                  // of the members with their metadata
	outlineBytes int                  // of the members without it

	initial      bool // the rebalance under way is the first of an empty group
	newcomer     bool // somebody joined since its delay was last extended
	initialUntil time.Time
	joinBy       time.Time // when those who have not joined are dropped; zero: not waited for
	syncBy       time.Time // when those who have not synced are dropped
	assigned     bool      // the leader has shared out
	reserving    bool      // more generations are asked for

	silenceDue    time.Time // when storeSilence is called next; zero: all members were heard
	silenceStored bool      // the stored state has a silent member

	storedLeaderEpoch int32 // of the state that was loaded

	storing storing
	alarm   alarm
}

// member is one consumer of a group.
type member struct {
	id        string
	number    uint64 // rises with each that joins
	instance  *string
	client    Client
	session   time.Duration
	rebalance time.Duration
	protocols []protocol // the one that it likes best first

	assignment  []byte
	epoch       int32     // its generation until the next begins, if the group had the consumer type before; else 0
	deadline    time.Time // of its session
	committed   time.Time // when it last did
	isNew       bool      // it does not know its id before its first JoinGroup is answered
	synced      bool
	outlined    bool                         // it was restored without its metadata, and has not joined since
	silentSince time.Time                    // zero once this coordinator has heard from it
	join        chan *kmsg.JoinGroupResponse // parked
	sync        chan *kmsg.SyncGroupResponse // parked
}

// protocol is an assignment strategy that a member supports, with the member's metadata for it.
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
		alarm:     alarm{index: -1},
		storing:   storing{doubt: -1},
	}
}

// exists is false for a mere name, unless it has offsets that this coordinator has not seen committed.
func (g *group) exists() bool { return g.kept || g.begun || g.phase != empty || g.consumer != nil }

// generationOf is the generation that a member knows.
func (g *group) generationOf(m *member) int32 { return cmp.Or(m.epoch, g.generation) }

// charge counts memory of the group's members.
func (g *group) charge(bytes int) {
	g.bytes += bytes
	g.term.bytes += bytes
}

func (g *group) log() *slog.Logger { return g.term.config.Logger.With("group", g.id) }

// drop forgets the group, and answers all that is parked.
func (g *group) drop(code int16) {
	if !g.gone {
		g.term.bytes -= g.bytes
	}
	g.gone = true
	delete(g.term.groups, g.id)
	delete(g.term.consumers, g)
	g.term.alarms.remove(g)
	for _, do := range g.parked {
		do(nil, code)
	}
	for _, m := range g.members {
		g.answerJoin(m, refusedJoin(m.id, code))
		g.answerSync(m, refusedSync(code))
	}
}

// check says whether a request comes from a member. With an instance id, it must be the member
// that has that id now.
func (g *group) check(id string, instance *string) int16 {
	if instance != nil {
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

// put takes a member in.
func (g *group) put(m *member) {
	g.members[m.id] = m
	if m.instance != nil {
		g.static[*m.instance] = m.id
	}
	g.count(m, 1)
}

// count adds a member to the sums, or takes it away before it changes.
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

// remove takes a member out, and answers what it has parked.
func (g *group) remove(m *member) {
	g.answerJoin(m, refusedJoin("", kerr.UnknownMemberID.Code))
	g.answerSync(m, refusedSync(kerr.UnknownMemberID.Code))
	g.count(m, -1)
	delete(g.members, m.id)
	if m.instance != nil {
		delete(g.static, *m.instance)
	}
	if g.leader == m.id {
		g.leader = ""
	}
}

// size is about how many bytes a member takes in the stored state without its assignment, and in its outline.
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

// sorted are the members, the one that has been there longest first.
func (g *group) sorted() []*member {
	return slices.SortedFunc(maps.Values(g.members), func(a, b *member) int { return cmp.Compare(a.number, b.number) })
}

// supports says whether a member with these protocols can be in the group.
func (g *group) supports(protocolType string, protocols []protocol) bool {
	if g.phase == empty {
		return protocolType != "" && len(protocols) > 0
	}
	return protocolType == g.protocolType &&
		slices.ContainsFunc(protocols, func(p protocol) bool { return g.supported[p.Name] == len(g.members) })
}

// vote chooses among the protocols that all members support. The one that most members prefer
// wins. In a draw, the oldest member decides.
func (g *group) vote() string {
	votes, best := map[string]int{}, ""
	members := g.sorted()
	for _, m := range members {
		votes[m.likes(g)]++
	}
	for _, p := range members[0].protocols {
		if votes[p.Name] > votes[best] {
			best = p.Name
		}
	}
	return best
}

func (m *member) likes(g *group) string {
	for _, p := range m.protocols {
		if g.supported[p.Name] == len(g.members) {
			return p.Name
		}
	}
	return ""
}

func (m *member) metadata(name string) []byte {
	for _, p := range m.protocols {
		if p.Name == name {
			return p.Metadata
		}
	}
	return nil
}

// matches says whether a member that joins again says what it said before.
func (m *member) matches(protocols []protocol) bool {
	return slices.EqualFunc(m.protocols, protocols, func(a, b protocol) bool {
		return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata)
	})
}

func (g *group) rebalanceTimeout() (longest time.Duration) {
	for _, m := range g.members {
		longest = max(longest, m.rebalance)
	}
	return longest
}

// alive gives a member a whole session time-out from now on.
func (g *group) alive(m *member) {
	m.deadline, m.silentSince = g.term.now().Add(m.session), time.Time{}
	g.by(m.deadline)
}
