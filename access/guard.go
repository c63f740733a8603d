package access

import (
	"cmp"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// State is what a guard needs of its node.
type State interface {
	AccessVersion() uint64
	ViewNow(fn func(*store.ReadTx) error) error
}

// Config says how to guard a node. The zero value will do.
type Config struct {
	// SuperUsers are principals, User:NAME or Group:NAME, who may do everything.
	SuperUsers []string
	// InitiallyOn enforces access control while the state has no users, as on a node that has not joined its cluster yet.
	InitiallyOn bool
	// Logger takes refusals and changes, at a limited rate; nil drops them.
	Logger *slog.Logger
	// Audit gets every login, denial and change, unless it is nil.
	Audit Auditor
	// Registerer takes the metrics; nil keeps none.
	Registerer prometheus.Registerer
	// OAuth verifies the tokens of an OAuth provider; nil accepts none. The caller runs it.
	OAuth *oauth.Verifier
}

// Guard decides for one node. It may be used from any goroutine.
type Guard struct {
	state      State           // nil with a mirror
	mirror     *Mirror         // nil for the guard of a node
	superUsers []string        // of a node, by name
	oauth      *oauth.Verifier // nil without a provider
	logger     *slog.Logger
	lines      lograte.Lines
	refusals   *prometheus.CounterVec

	initiallyOn bool // as in Config

	audit       Auditor // nil without an audit log
	changeLines lograte.Lines
	topicUses   topicUses

	loading sync.Mutex
	loaded  atomic.Pointer[rules]

	reserved atomic.Pointer[string] // nil before Reserve

	superGroups []string      // of a node, by name
	sharedNames string        // as in oauth.Config
	notices     lograte.Lines // about tokens that are accepted, which a client may present with each request

	sawGroupsClaim atomic.Bool // in a valid token, so its name is spelt correctly

	passwords *passwords
	sessions  sessions
	strangers strangers
	watches   watches
}

// New guards the node with that state.
func New(state State, config Config) *Guard { return newGuard(state, nil, config) }

func newGuard(state State, mirror *Mirror, config Config) *Guard {
	g := &Guard{state: state, mirror: mirror, logger: cmp.Or(config.Logger, slog.New(slog.DiscardHandler)), passwords: newPasswords()}
	g.oauth = config.OAuth
	g.notices.For = time.Hour
	g.sharedNames = oauth.SharedNamesAuto
	if g.oauth != nil {
		g.sharedNames = g.oauth.SharedNames()
	}
	g.audit = config.Audit
	g.initiallyOn = config.InitiallyOn
	g.changeLines = lograte.Lines{Burst: changeLineBurst, For: changeLineInterval}
	for _, principal := range config.SuperUsers {
		if name, ok := strings.CutPrefix(strings.TrimSpace(principal), userPrefix); ok {
			g.superUsers = append(g.superUsers, name)
		}
		if name, ok := strings.CutPrefix(strings.TrimSpace(principal), ops.GroupPrefix); ok {
			g.superGroups = append(g.superGroups, name)
		}
	}
	g.sessions.byHash, g.strangers.seen = map[string]session{}, map[visit]*Stranger{}
	g.loaded.Store(newRules(&Snapshot{Access: store.Access{On: g.initiallyOn}, SuperUsers: g.superUsers, SuperGroups: g.superGroups}))
	g.refusals = newMetrics(config.Registerer, g)
	return g
}

// rules are those of the state as readers see it now.
func (g *Guard) rules() *rules {
	if g.mirror != nil {
		return g.mirror.rules()
	}
	if r := g.loaded.Load(); r.Version == g.state.AccessVersion() {
		return r
	}
	g.loading.Lock()
	defer g.loading.Unlock()
	r := g.loaded.Load()
	if r.Version == g.state.AccessVersion() {
		return r
	}
	current, ok := g.readRules()
	if ok {
		g.loaded.Store(current)
		g.warnOfNames(r, current)
	}
	return current
}

// readRules reads a node's state. If that fails, the node has stopped and says why, and the rules let no user in.
func (g *Guard) readRules() (_ *rules, ok bool) {
	var s *Snapshot
	err := g.state.ViewNow(func(tx *store.ReadTx) (err error) {
		s, err = g.Snapshot(tx)
		return err
	})
	if err != nil {
		s = &Snapshot{Access: store.Access{On: true}, SuperUsers: g.superUsers, ExclusiveNames: true}
	}
	return newRules(s), err == nil
}

// Version changes whenever users or ACLs do, so that a caller can cache what Allows said.
func (g *Guard) Version() uint64 {
	if g.mirror != nil {
		return g.mirror.lease.Load().rules.Version
	}
	return g.state.AccessVersion()
}

// Summary is whether access is on, and how many users and ACLs there are.
func (g *Guard) Summary() (on bool, users, acls int64) {
	r := g.rules()
	return r.On, r.Users, r.ACLs
}

// Check is UNAUTHENTICATED for an identity that holds no longer: its user was deleted, its token ended, or it has
// neither and access is on.
func (g *Guard) Check(id *Identity) error {
	if why := g.lapsed(g.rules(), id); why != "" {
		return g.turnAway(id, why)
	}
	return nil
}

// Allows says whether an identity holds and has a right. It leaves no trace, so it suits lists that are filtered.
func (g *Guard) Allows(id *Identity, right Right) bool {
	r := g.rules()
	return g.lapsed(r, id) == "" && (g.unlimited(r, id) || g.grant(r, id, right))
}

// AllowsSomeTopic is Allows for any topic at all.
func (g *Guard) AllowsSomeTopic(id *Identity, operation Operation) bool {
	r := g.rules()
	return g.lapsed(r, id) == "" && (g.unlimited(r, id) || r.grantSomeTopic(id, operation))
}

// unlimited says whether no ACL counts for an identity that holds.
func (g *Guard) unlimited(r *rules, id *Identity) bool {
	switch id.Kind {
	case Anonymous, Owner, Node:
		return true
	case ByPassword, ByToken:
		return r.users[id.Name].Admin || r.superUsers[id.Name]
	}
	return r.superUsers[id.Name] || r.inSuperGroup(id)
}

// Authorize is Allows for something that a client asked for. A refusal is counted and logged, and is UNAUTHENTICATED
// or UNAUTHORIZED. What an anonymous client is allowed is remembered: see Strangers.
func (g *Guard) Authorize(id *Identity, right Right) error { return g.AuthorizeRequest(id, right, "") }

// AuthorizeRequest is Authorize, with the name of the request for the audit log.
func (g *Guard) AuthorizeRequest(id *Identity, right Right, request string) error {
	if g.Allows(id, right) {
		if id.Kind == Anonymous && id.Host.IsValid() { // else the node that forwarded it knows who it is
			g.strangers.saw(id, right)
		}
		return nil
	}
	if err := g.Check(id); err != nil {
		return err
	}
	if g.Reserves(right) && !g.Allows(id, Alter.Cluster()) {
		right = Alter.Cluster()
	}
	g.refusals.WithLabelValues(cmp.Or(id.Port, PortHTTP), refusedRight).Inc()
	g.recordDenial(id, right, request)
	g.lines.Say(id.Principal()+string(right.Operation)+right.ResourceType, func() {
		g.logger.Warn("authorization failed", "user", id.Principal(), "address", id.address(), "port", id.Port, "right", cut(right.String(), 1024))
	})
	return ops.Errorf(ops.Unauthorized, "%s lacks the permission %s", id.Principal(), right)
}

// cut bounds what a client chose, for the log.
func cut(s string, most int) string {
	if len(s) <= most {
		return s
	}
	return strings.ToValidUTF8(s[:most], "") + "..."
}
