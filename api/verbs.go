package api

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/ops/policy"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// verb is anything that can be called as POST /v1/<name>. It is an operation that package ops has registered, or an administrative call
// about the cluster or its workers, which has no log entry of its own.
type verb struct {
	name, summary string
	// write means that the verb may change something. It then accepts no read options.
	write bool
	// admin marks an administrative call.
	admin bool
	// filters means that any user may call it, because run decides what they see: see filteredReads.
	filters bool
	// These four come from the verb's policy: see withPolicy.
	need            need
	audited         bool
	idempotent      bool
	sharesReadIndex bool
	// newRequest and newResponse return the values into which bodies are decoded.
	newRequest  func() ops.Request
	newResponse func() any
	// run executes a validated and authorized request on this node.
	run func(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (answer any, info Info, err error)
}

// verbs has all verbs by name.
var verbs = makeVerbs()

// makeVerbs builds the table. Most operations are simply proposed or queried, and a few get a handler of their own.
func makeVerbs() map[string]*verb {
	all := map[string]*verb{}
	for _, op := range ops.All() {
		run := runQuery
		if op.IsWrite() {
			run = runWrite
		}
		if _, ok := op.NewResponse().(accessChange); ok {
			run = runAccessChange
		}
		all[op.Name] = withPolicy(op.Policy(), verb{
			name: op.Name, summary: op.Summary, write: op.IsWrite(), newRequest: op.NewRequest, newResponse: op.NewResponse, run: run,
		})
	}
	all["broker-heartbeat"].run = runHeartbeat
	all["fence-broker"].run = runFenceBroker
	all["get-files-to-delete"].run = runFilesToDelete
	all["list-topics"].run = runListTopics
	all["undelete-topic"].run = runUndeleteTopic
	for _, v := range slices.Concat(adminVerbs, migrationVerbs) {
		if all[v.name] != nil {
			panic("api: verb " + v.name + " is registered twice")
		}
		all[v.name] = v
	}
	return all
}

// withPolicy completes a verb. It panics if the policy omits something, so that no process starts with such a verb.
func withPolicy(p policy.Policy, v verb) *verb {
	if !p.IsComplete() {
		panic("api: verb " + v.name + " lacks a part of its policy")
	}
	v.need = needOf[p.Permission]
	v.audited = p.Audit == policy.Audited
	v.idempotent = p.Retry == policy.Idempotent
	v.sharesReadIndex = p.SharesReadIndex
	return &v
}

// allVerbs returns all verbs, ordered by name.
func allVerbs() []*verb {
	return slices.SortedFunc(maps.Values(verbs), func(a, b *verb) int { return cmp.Compare(a.name, b.name) })
}

// runWrite proposes a write to the Raft log, and returns its response once the state machine has executed it.
func runWrite(ctx context.Context, e *Embedded, req ops.Request, _ raftnode.ReadOptions) (any, Info, error) {
	result, err := e.node.Propose(ctx, req.(ops.Write))
	return result.Answer, Info{Index: result.Index}, err
}

// runHeartbeat passes a heartbeat to the leader's in-memory sessions. They propose a log entry only if the broker's state changes.
func runHeartbeat(ctx context.Context, e *Embedded, req ops.Request, _ raftnode.ReadOptions) (any, Info, error) {
	response, index, err := e.sessions.Heartbeat(ctx, req.(*ops.BrokerHeartbeatRequest))
	return response, Info{Index: index}, err
}

// runFenceBroker passes the report of a crash to the leader's sessions, which remember the broker for the cluster status.
func runFenceBroker(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	r := req.(*ops.FenceBrokerRequest)
	if !r.Crashed {
		return runWrite(ctx, e, req, read)
	}
	result, err := e.sessions.FenceCrashed(ctx, r)
	return result.Answer, Info{Index: result.Index}, err
}

// runFilesToDelete is get-files-to-delete with two safeguards that a query of the state cannot apply, because they read the clock.
// The caller deletes the objects of the files that are listed. So none is listed while the node cannot trust how long ago they were
// marked for deletion, and none that a backup needs (store.Hold).
func runFilesToDelete(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	r := *req.(*ops.GetFilesToDeleteRequest)
	r.MarkedBefore = e.node.MarkedBefore(r.MarkedBefore)
	return runQuery(ctx, e, &unheldFiles{r, e.nowMs()}, read)
}

// runQuery executes a read on this node's state, once that is as fresh as the options demand.
func runQuery(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (response any, info Info, err error) {
	readInfo, err := e.node.View(ctx, read, func(tx *store.ReadTx) error {
		response, err = req.(ops.Query).Query(tx, e.limits)
		return err
	})
	return response, Info{AppliedIndex: readInfo.AppliedIndex, Staleness: readInfo.Staleness}, err
}

// decodeResponse decodes the body of a response, or of an error object if isError is set. A body that cannot be decoded gives
// OUTCOME_UNKNOWN, because it may be the response to a write that was executed.
func (v *verb) decodeResponse(f wire.Format, isError bool, body []byte) (any, error) {
	if isError {
		if e, ok := protocol.DecodeError(f, body); ok {
			return nil, e
		}
		return nil, ops.Errorf(ops.OutcomeUnknown, "cannot decode the error response")
	}
	response := v.newResponse()
	if err := wire.DecodeAnswer(f, body, response); err != nil {
		return nil, ops.Errorf(ops.OutcomeUnknown, "cannot decode the response: %v", err)
	}
	return response, nil
}

// Of all responses only those of find-batches carry inline records, so only they are compressed on their way to another
// zone. A commit arrives compressed: see ops.CommitFileRequest.Compression.
const findBatchesName = "find-batches"
