package access

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// AuditKind says what an [AuditEvent] is about.
type AuditKind string

// The kinds of events.
const (
	AuditLogin  AuditKind = "login"  // a client has authenticated, or has failed to
	AuditDenial AuditKind = "denial" // a client lacks a permission
	AuditChange AuditKind = "change" // a client has asked for a change that it is allowed to make
	AuditRead   AuditKind = "read"   // the records of a topic, a table, or a backup
	AuditWrite  AuditKind = "write"  // the records of a topic
	AuditRelay  AuditKind = "relay"  // a broker without disks has asked a node for a change, as a rule for one of its clients

	AuditDropped AuditKind = "dropped" // further events are left out, because they are beyond a limit
)

// AuditOK is the outcome of what has succeeded.
const AuditOK = "OK"

// AuditEvent is one entry of the audit log. It holds no secret, but clients have chosen much of its text.
type AuditEvent struct {
	Kind AuditKind
	// User is the principal. After a failed login it is only what the client has claimed, and may be empty or User:(unknown).
	User string
	// Address is the client's IP address, or "local".
	Address string
	// Port is PortKafka or PortHTTP. It is empty for what the process does by itself.
	Port string
	// Method is how the client has tried to log in. Only logins have it.
	Method string
	// Action is the name of the request, or the operation that was denied.
	Action string
	// Resource names what was denied, or what a routine action is about.
	Resource string
	// Details are the parameters of the request. For a denial they are its name, if that is known.
	Details string
	// Outcome is AuditOK, or says what went wrong. It begins with AuditOK if a part of the request has succeeded.
	Outcome string
	// Routine marks what applications do all day. Such events may be counted together if only their Details differ.
	Routine bool
}

// Auditor takes the events of the audit log. Requests wait for it, and call it concurrently.
type Auditor interface {
	Record(AuditEvent)
}

// The methods of a login that are no SASL mechanism.
const (
	methodNone    = "none"
	methodSession = "session"

	methodCatalogToken = "catalog_token"
)

var methodOfKind = map[Kind]string{
	Anonymous: methodNone, ByPassword: "password", ByToken: "token", ByCertificate: "certificate", ByOAuth: "oauth", Owner: "socket",
}

// The process's log has changes too, for the operator. Those of one user and kind are limited there, but far above what an
// administrator needs.
const changeLineBurst, changeLineInterval = 2000, time.Second

// Audit records a change. request must hold no secret.
func (g *Guard) Audit(id *Identity, action, request, outcome string) {
	g.Record(id, AuditEvent{Kind: AuditChange, Action: action, Details: request, Outcome: outcome})
}

// Record adds an event of a client to the audit log. It fills in who that is. The guard records logins and denials itself.
func (g *Guard) Record(id *Identity, event AuditEvent) {
	if !event.Routine && event.Kind != AuditDenial { // Authorize has its own line for that
		g.logChange(id, &event)
	}
	if g.audit == nil {
		return
	}
	event.User = id.Principal()
	event.Address = id.address()
	event.Port = id.Port
	if event.Kind == AuditLogin {
		event.Method = id.loginMethod()
	}
	g.audit.Record(event)
}

func (g *Guard) logChange(id *Identity, event *AuditEvent) {
	outcome := event.Outcome
	ok, suppressed := g.changeLines.Allow(id.Principal() + " " + event.Action + " " + outcome)
	if !ok {
		return
	}
	if suppressed > 0 {
		outcome += fmt.Sprintf(" (%d similar messages suppressed)", suppressed)
	}
	g.logger.Info("cluster change requested", "verb", event.Action, "request", cut(event.Details, 2048), "outcome", outcome,
		"user", id.Principal(), "address", id.address())
}

func (g *Guard) recordLogin(id *Identity) {
	if g.audit == nil {
		return
	}
	event := AuditEvent{Kind: AuditLogin, Outcome: AuditOK, Routine: true}
	if groups := slices.Collect(id.Groups.All()); len(groups) > 0 {
		event.Details = cut(fmt.Sprintf("groups %q", groups), 4096)
	}
	g.Record(id, event)
}

func (g *Guard) recordFailedLogin(id *Identity, why string) {
	if g.audit == nil {
		return
	}
	event := AuditEvent{Kind: AuditLogin, Address: id.address(), Port: id.Port, Method: id.loginMethod(), Outcome: why}
	if id.Name != "" {
		event.User = userPrefix + g.claimedName(id)
	}
	g.audit.Record(event)
}

func (g *Guard) recordDenial(id *Identity, right Right, request string) {
	if g.audit == nil {
		return
	}
	resource := fmt.Sprintf("%s %.256q", right.ResourceType, right.Name)
	g.Record(id, AuditEvent{Kind: AuditDenial, Action: string(right.Operation), Resource: resource, Details: request, Outcome: "denied"})
}

// claimedName is the name of a failed login, as logs show it. People type passwords and tokens in place of a user name, so a name that
// came with a password is shown only if it is, or was at the login, that of a user.
func (g *Guard) claimedName(id *Identity) string {
	if id.Kind == ByPassword && id.Name != "" && id.Created == 0 && g.rules().users[id.Name] == nil {
		return "(unknown)"
	}
	return cut(id.Name, 256)
}

func (id *Identity) loginMethod() string { return cmp.Or(id.method, methodOfKind[id.Kind]) }
