package api

import (
	"slices"

	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/ops"
)

// ReportHealthRequest reports the health of a node or a broker to the leader, and returns whether other processes can take over
// its work. cpnode's own processes send this request every few seconds. The leader keeps the report only in memory.
type ReportHealthRequest struct {
	Name      string   `json:"name" maxlen:"256" doc:"ID of the node, or the name of a stateless broker."`
	IsNode    bool     `json:"is_node" default:"false"`
	BrokerID  int32    `json:"broker_id" default:"0" doc:"The latest id of the process's broker; 0 if it has none."`
	Listeners []string `json:"listeners" default:"[]" maxlen:"256" doc:"Names of the process's Kafka listeners."`
	Cause     string   `json:"cause" default:"" doc:"Empty, stale_state, address, peer, leader_path, unreadable, or object_store*."`
	Detail    string   `json:"detail" default:"" maxlen:"2048" doc:"One line about the cause, for operators."`
	Withdrawn bool     `json:"withdrawn" default:"false" doc:"The process's broker is out of service because of the cause."`
	HandsOver bool     `json:"hands_over" default:"false" doc:"The process has work to hand over, so the other processes should try a PUT."`

	Addresses []AddressReport `json:"addresses" default:"[]" doc:"What the process knows about the advertised address of each listener."`

	OAuthSettings []string `json:"oauth_settings" default:"[]" maxlen:"512" doc:"The settings that must be the same everywhere, as KEY=VALUE."`
	AuditDropped  int64    `json:"audit_dropped" default:"0" doc:"Audit events dropped since the process started, if the last drop was recent."`

	RejectedCertificate string `json:"rejected_certificate" default:"" maxlen:"2048" doc:"Why the process has not reloaded the client-facing TLS files."`
	TableStore          string `json:"table_store" default:"" maxlen:"2048" doc:"The process's table.store.url, as engines write it; empty if unset."`

	Version     int32        `json:"version,omitzero" default:"0" doc:"Always 1. A leader of release 0.8.0 otherwise ignores the rounds."`
	Rounds      []ProbeRound `json:"rounds,omitzero" default:"[]" doc:"The process's recent probe results, newest first."`
	StuckMs     int64        `json:"stuck_ms,omitzero" default:"0" doc:"How long the process's record transfers have failed to arrive intact."`
	HasAuditLog bool         `json:"has_audit_log,omitzero" default:"false" doc:"The process writes an audit log."`

	NoConversion bool `json:"no_conversion,omitzero" default:"false" doc:"The process's broker converts no tables."`

	StrandedObjects []string `json:"stranded_objects,omitzero" default:"[]" maxlen:"2048" doc:"Keys of objects that are missing from the nodes' object store."`

	GlueSettings []string `json:"glue_settings,omitzero" default:"[]" maxlen:"512" doc:"A node's Glue keys, as KEY=VALUE."`

	// Release 0.8.0 sends these flags in every report, and an unknown field would be rejected.
	Uploaded      bool `json:"uploaded,omitzero" default:"false" doc:"Obsolete, and ignored."`
	UploadedLarge bool `json:"uploaded_large,omitzero" default:"false" doc:"Obsolete, and ignored."`
	Unthrottled   bool `json:"unthrottled,omitzero" default:"false" doc:"Obsolete, and ignored."`
	Starved       bool `json:"starved,omitzero" default:"false" doc:"Obsolete, and ignored."`
	Refused       bool `json:"refused,omitzero" default:"false" doc:"Obsolete, and ignored."`
}

// ProbeRound is one run of the probe with which a process tests its path to the object store.
type ProbeRound = outlier.Round

// AddressReport is one broker's evidence of wrong advertised addresses, for one of its listeners.
type AddressReport struct {
	Listener   string  `json:"listener" maxlen:"256"`
	HasClients bool    `json:"has_clients" default:"false" doc:"A client has produced or fetched at this listener since the broker started."`
	LeadsHere  bool    `json:"leads_here" default:"false" doc:"The broker has just reached itself at its advertised address."`
	ReferredTo []int32 `json:"referred_to" default:"[]" doc:"Brokers that this broker has just reported to clients as partition leaders."`
}

// ReportHealthResponse says where the work of the reporting process can go.
type ReportHealthResponse struct {
	HasSuccessor bool   `json:"has_successor" doc:"Another broker in service has all of the reporter's listeners, and is not affected by the cause."`
	Needed       bool   `json:"needed" doc:"No other broker in service has all of the reporter's listeners."`
	HasStandby   bool   `json:"has_standby" doc:"An unhealthy broker is out of service, and would return if it were needed."`
	NextLeader   string `json:"next_leader" doc:"Another node that is free of the reported problem; empty if none is known."`
	OverLimit    bool   `json:"over_limit" doc:"The reporter has no successor only because fewer than half of the brokers are unaffected by the cause."`
	Probe        bool   `json:"probe" doc:"Another process is waiting to learn whether the reporter's PUTs succeed."`
	ProbeLarge   bool   `json:"probe_large" doc:"The reporter should try a large PUT, to compare a starved process with a process that is not starved."`

	Dial   []string `json:"dial" doc:"Listeners whose advertised address the reporter should try."`
	Missed []string `json:"missed" doc:"Listeners at which clients should have reached the reporter, and at which other brokers reach themselves."`

	NonConverters []string `json:"non_converters,omitzero" doc:"The names of the brokers that convert no tables."`
}

// The causes of ReportHealthRequest. Only the first two make a broker leave service.
const (
	CauseObjectStore          = "object_store"
	CauseStaleState           = "stale_state"
	CauseObjectStoreSlow      = "object_store_slow"
	CauseObjectStoreThrottled = "object_store_throttled"
	CauseObjectStoreSilent    = "object_store_silent"
	CauseAddress              = "address"
	CauseUnreadable           = "unreadable"
	CausePeer                 = "peer"
	CauseLeaderPath           = "leader_path"
)

// The causes that the leader derives from other fields of the reports. A process can have them beside the one that it reports.
const (
	causeOAuthSettings = "oauth_settings"
	causeAuditLog      = "audit_log"
	causeNoAuditLog    = "no_audit_log"
	causeGlueSettings  = "glue_settings"
	causeCertificate   = "certificate"
	// CauseTableStore keeps all brokers from creating or moving a table.
	CauseTableStore = "table_store"
)

// BrokerProblem is what a node or a broker has reported about itself.
type BrokerProblem struct {
	Name      string `json:"name" doc:"ID of the node, or the name of a stateless broker."`
	IsNode    bool   `json:"is_node"`
	Cause     string `json:"cause" doc:"As in report-health, or oauth_settings, glue_settings, audit_log, no_audit_log, certificate or table_store."`
	Detail    string `json:"detail"`
	Withdrawn bool   `json:"withdrawn" doc:"The process's broker is out of service, and the other brokers serve its clients."`
}

// Validate requires a name, and a cause that this release knows.
func (r *ReportHealthRequest) Validate(ops.Limits) error {
	const maxListeners, maxSettings, maxRounds, maxStranded = 64, 32, 64, 1024
	causes := []string{
		"", CauseObjectStore, CauseStaleState, CauseObjectStoreSlow, CauseObjectStoreThrottled, CauseObjectStoreSilent, CauseAddress,
		CauseUnreadable, CausePeer, CauseLeaderPath,
	}
	if !slices.Contains(causes, r.Cause) {
		return ops.Errorf(ops.InvalidRequest, "cause: must be empty or one of %q", causes[1:])
	}
	if len(r.Listeners) > maxListeners {
		return ops.Errorf(ops.RequestTooLarge, "listeners: %d elements, the limit is %d", len(r.Listeners), maxListeners)
	}
	if len(r.Addresses) > maxListeners {
		return ops.Errorf(ops.RequestTooLarge, "addresses: %d elements, the limit is %d", len(r.Addresses), maxListeners)
	}
	if len(r.OAuthSettings) > maxSettings {
		return ops.Errorf(ops.RequestTooLarge, "oauth_settings: %d elements, the limit is %d", len(r.OAuthSettings), maxSettings)
	}
	if len(r.GlueSettings) > maxSettings {
		return ops.Errorf(ops.RequestTooLarge, "glue_settings: %d elements, the limit is %d", len(r.GlueSettings), maxSettings)
	}
	if len(r.Rounds) > maxRounds {
		return ops.Errorf(ops.RequestTooLarge, "rounds: %d elements, the limit is %d", len(r.Rounds), maxRounds)
	}
	if len(r.StrandedObjects) > maxStranded {
		return ops.Errorf(ops.RequestTooLarge, "stranded_objects: %d elements, the limit is %d", len(r.StrandedObjects), maxStranded)
	}
	return requireField("name", r.Name)
}

// finding describes a reported problem for an operator. The cause of a report is also the problem's code.
func (p *BrokerProblem) finding() Finding {
	code := problem.Code(p.Cause)
	if !code.IsKnown() {
		code = problem.BrokerOther
	}
	f := newFinding(code, "broker "+p.Name, p.Detail)
	if p.IsNode {
		f = newFinding(code, "node "+p.Name, p.Detail)
		f.NodeID = p.Name
	}
	if p.Withdrawn {
		f.Title += ", and is out of service"
		f.Cure += " The other brokers serve this broker's clients, and this broker returns to service automatically."
	}
	return f
}
