package api

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/policy"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// verb is what answers POST /v1/<name>: an operation of the registry, or a call
// about the cluster itself or its workers, which is no log entry of its own.
type verb struct {
	name, summary string
	// write may change something: it takes no read options.
	write bool
	admin bool // about the cluster or its workers
	// These four come from the verb's policy: see withPolicy.
	need            need
	audited         bool
	idempotent      bool
	sharesReadIndex bool
	// newRequest and newResponse make what bodies are decoded into.
	newRequest  func() ops.Request
	newResponse func() any
	// run carries out a request that was found valid, on this node.
	run func(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (answer any, info Info, err error)
}

// verbs are all of them, by name.
var verbs = makeVerbs()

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
	all["get-files-to-delete"].run = runFilesToDelete
	all["list-topics"].run = runListTopics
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

// allVerbs is every verb, by name.
func allVerbs() []*verb {
	return slices.SortedFunc(maps.Values(verbs), func(a, b *verb) int { return cmp.Compare(a.name, b.name) })
}

func runWrite(ctx context.Context, e *Embedded, req ops.Request, _ raftnode.ReadOptions) (any, Info, error) {
	result, err := e.node.Propose(ctx, req.(ops.Write))
	return result.Answer, Info{Index: result.Index}, err
}

// runHeartbeat asks the node's sessions, which log what is to be logged.
func runHeartbeat(ctx context.Context, e *Embedded, req ops.Request, _ raftnode.ReadOptions) (any, Info, error) {
	answer, index, err := e.sessions.Heartbeat(ctx, req.(*ops.BrokerHeartbeatRequest))
	return answer, Info{Index: index}, err
}

// runFilesToDelete finds no file while the node cannot tell how long ago files were marked:
// who asks deletes their objects. It also leaves out the files that a backup holds.
func runFilesToDelete(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	r := *req.(*ops.GetFilesToDeleteRequest)
	r.MarkedBefore = e.optional.markedBefore(r.MarkedBefore)
	return runQuery(ctx, e, &unheldFiles{r, e.nowMs()}, read)
}

func runQuery(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (answer any, info Info, err error) {
	saw, err := e.node.View(ctx, read, func(tx *store.ReadTx) error {
		answer, err = req.(ops.Query).Query(tx, e.limits)
		return err
	})
	return answer, Info{AppliedIndex: saw.AppliedIndex, Staleness: saw.Staleness}, err
}

// decodeAnswer reads the body of an answer: the response, or what the error object
// says. A body that cannot be read may be the answer to a write that was carried
// out.
func (v *verb) decodeAnswer(f wire.Format, refused bool, body []byte) (any, error) {
	if refused {
		if e, ok := protocol.DecodeError(f, body); ok {
			return nil, e
		}
		return nil, ops.Errorf(ops.OutcomeUnknown, "cannot decode the error response")
	}
	answer := v.newResponse()
	if err := wire.DecodeAnswer(f, body, answer); err != nil {
		return nil, ops.Errorf(ops.OutcomeUnknown, "cannot decode the response: %v", err)
	}
	return answer, nil
}

// Of all responses only those of find-batches carry inline records, so only they are compressed on their way to another
// zone. A commit arrives compressed: see ops.CommitFileRequest.Compression.
const findBatchesName = "find-batches"
