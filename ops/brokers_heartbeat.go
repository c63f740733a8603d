package ops

import "github.com/cpnode/cpnode/store"

// BrokerHeartbeatRequest reports that the broker is alive. The first heartbeat unfences the broker, like unfence-broker; later
// heartbeats are not logged. A broker that sends no heartbeat for `session_ms` (`broker.session.timeout.ms`) is fenced. Error
// responses have `fenced: true`. A broker that sends `inline_demand` gets its share of the inline budget in `inline_share`.
type BrokerHeartbeatRequest struct {
	BrokerID    int32 `json:"broker_id"`
	BrokerEpoch int64 `json:"broker_epoch" doc:"As returned by register-broker."`
	MergeLagMs  int64 `json:"merge_lag_ms,omitzero" default:"0" min:"0" doc:"How far this broker's merging is behind, for cluster-status."`
	// HeldBack is a string because programs compare these requests with ==, which a slice would not allow.
	HeldBack string `json:"held_back,omitzero" default:"" maxlen:"65536" doc:"A JSON array, as held_back of cluster-status: the producers that this broker sends through the log."`
	Usage    string `json:"usage,omitzero" default:"" maxlen:"8192" doc:"A JSON object for the web UI: this broker's traffic and its requests to the object store."`

	InlineDemand int64 `json:"inline_demand,omitzero" default:"0" min:"0" doc:"Bytes per second that this broker requests from inline.budget.bytes."`
}

// BrokerHeartbeatResponse tells the broker whether it may serve clients. SessionMs is -1 after an error.
type BrokerHeartbeatResponse struct {
	Error     Code  `json:"error"`
	Fenced    bool  `json:"fenced" doc:"true when the broker must not serve."`
	SessionMs int64 `json:"session_ms" doc:"Session timeout in milliseconds, after which the broker is fenced."`

	InlineShare int64 `json:"inline_share,omitzero" doc:"Only with inline_demand: the bytes per second that the broker may use; absent = no bound."`
}

// Validate returns nil, because the struct tags express all rules of the request.
func (*BrokerHeartbeatRequest) Validate(Limits) error { return nil }

// Begin returns steps that log nothing unless the broker is fenced. They then unfence it, as unfence-broker does.
func (r *BrokerHeartbeatRequest) Begin(s Settings) Steps {
	// A negative epoch from a client must not be taken for anyEpoch. No broker has the epoch 0, so that is rejected as stale.
	epoch := max(0, r.BrokerEpoch)
	return &walkSteps{
		id: r.BrokerID, rows: s.BrokerRows, command: &heartbeat{unfenceBroker{r.BrokerID, epoch, s.BrokerRows}},
		respond: func(w walkResult) any {
			if w.code != None {
				return &BrokerHeartbeatResponse{Error: w.code, Fenced: true, SessionMs: -1}
			}
			return &BrokerHeartbeatResponse{Error: None, SessionMs: s.BrokerSessionMs}
		},
	}
}

// heartbeat is the log command of broker-heartbeat. It is an unfenceBroker under the name of this operation.
type heartbeat struct{ unfence unfenceBroker }

func (*heartbeat) Op() string { return "broker-heartbeat" }

func (c *heartbeat) fields() []any { return c.unfence.fields() }

// Apply unfences the broker, and updates as many of its partitions as the command allows.
func (c *heartbeat) Apply(tx *store.WriteTx, _ int64) (any, error) {
	return applyBroker(tx, c, c.unfence.brokerID, c.unfence.rows)
}

// decide is that of unfence-broker.
func (c *heartbeat) decide(tx *store.ReadTx) (brokerDecision, error) { return c.unfence.decide(tx) }
