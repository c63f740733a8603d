package ops

import (
	"fmt"

	"github.com/cpnode/cpnode/store"
)

// RegisterBrokerRequest registers a broker in the fenced state with a new `broker_epoch`. A retry from the same incarnation
// returns the same epoch. A different incarnation gets `DUPLICATE_BROKER_REGISTRATION` unless the broker is fenced. The id
// of a node's broker returns `INVALID_REQUEST`. `clean_shutdown: false` indicates that the broker may have lost data. It
// then leaves the ISR of every non-diskless partition, even if it is the last member.
type RegisterBrokerRequest struct {
	BrokerID      int32    `json:"broker_id" min:"0"`
	IncarnationID string   `json:"incarnation_id" maxlen:"256" doc:"Generated each time the broker starts; not empty."`
	Rack          string   `json:"rack" default:"" maxlen:"256"`
	Endpoints     []string `json:"endpoints" maxlen:"1024" doc:"Endpoints for clients and other brokers, in a format that they define."`
	CleanShutdown bool     `json:"clean_shutdown" doc:"false: its disks may be gone, so it leaves the ISRs of partitions that need them."`
}

// RegisterBrokerResponse carries the epoch of the registration, -1 when it was refused.
type RegisterBrokerResponse struct {
	Error       Code   `json:"error"`
	BrokerEpoch int64  `json:"broker_epoch"`
	Message     string `json:"message,omitzero" doc:"Human-readable error message."`
}

// WithoutMessage is the answer as a trace has it.
func (r *RegisterBrokerResponse) WithoutMessage() any {
	return &RegisterBrokerResponse{Error: r.Error, BrokerEpoch: r.BrokerEpoch}
}

// Validate wants an incarnation.
func (r *RegisterBrokerRequest) Validate(lim Limits) error {
	if r.IncarnationID == "" {
		return invalid("incarnation_id", "must not be empty")
	}
	return atMost("endpoints", len(r.Endpoints), lim.Items)
}

// Begin logs entries of s.BrokerRows partitions: one, where the broker's disks are whole.
func (r *RegisterBrokerRequest) Begin(s Settings) Steps {
	return &walkSteps{
		id: r.BrokerID, rows: s.BrokerRows, command: &registerBroker{*r, s.BrokerRows},
		respond: func(w walked) any {
			answer := &RegisterBrokerResponse{Error: w.answer, BrokerEpoch: w.epoch}
			if w.answer == InvalidRequest {
				answer.Message = fmt.Sprintf("broker_id: %d belongs to a control plane node; register with another ID", r.BrokerID)
			}
			return answer
		},
	}
}

// registerBroker is the logged command.
type registerBroker struct {
	request RegisterBrokerRequest
	rows    int64 // partitions that the entry may visit
}

func (*registerBroker) Op() string { return "register-broker" }

func (c *registerBroker) fields() []any { return append(membersOf(&c.request), &c.rows) }

// Apply registers the broker, and visits the partitions of the command's budget.
func (c *registerBroker) Apply(tx *store.WriteTx, _ int64) (any, error) {
	return applyBroker(tx, c, c.request.BrokerID, c.rows)
}

// decide goes by the fenced mark: a session lives until the leader fences its broker.
func (c *registerBroker) decide(tx *store.ReadTx) (brokerChange, error) {
	r := &c.request
	old, known, err := tx.Broker(r.BrokerID)
	switch {
	case err != nil:
		return brokerChange{}, err
	case old.NodeID != "":
		return brokerChange{answer: InvalidRequest, epoch: -1}, nil
	case known && old.IncarnationID == r.IncarnationID:
		return brokerChange{answer: None, epoch: old.Epoch}, nil
	case known && !old.Fenced:
		return brokerChange{answer: DuplicateBroker, epoch: -1}, nil
	}
	b := store.Broker{IncarnationID: r.IncarnationID, Rack: r.Rack, Endpoints: r.Endpoints, Fenced: true, Walk: old.Walk}
	if !r.CleanShutdown { // from the beginning, wherever an earlier walk has come to
		b.Walk = store.Walk{Kind: store.WalkWipe}
	}
	return brokerChange{answer: None, changes: true, becomes: b, newEpoch: true}, nil
}
