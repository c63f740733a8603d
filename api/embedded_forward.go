package api

import (
	"context"
	"errors"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// needsLeader reports whether only the leader may execute a call: a write, or a linearizable read.
func needsLeader(op *operation, read raftnode.ReadOptions) bool {
	return op.write || read.Level != raftnode.Stale
}

// mustForward reports whether a call needs the leader, and this node is not the leader.
func (e *Embedded) mustForward(op *operation, read raftnode.ReadOptions) bool {
	return needsLeader(op, read) && e.node.LeaderID() != e.id
}

// leaderChanged reports whether a call was rejected because this node has lost leadership or is shutting down. The call was then not
// executed, and may be forwarded to the next leader.
func leaderChanged(op *operation, read raftnode.ReadOptions, err error) bool {
	return needsLeader(op, read) && (errors.Is(err, raftnode.ErrNotLeader) || errors.Is(err, &ops.Error{Code: ops.ShuttingDown}))
}

// forwardRequest encodes a request, forwards it to the leader, and decodes the response.
func (e *Embedded) forwardRequest(ctx context.Context, identity *access.Identity, op *operation, req ops.Request) (any, Info, error) {
	const format = wire.MsgpackRaw
	body, err := wire.Append(format, nil, req)
	if err != nil {
		return nil, Info{}, protocol.RefusedField(err)
	}
	a, err := e.forward(ctx, &wireCall{op: op, identity: identity, in: format, out: format, body: body})
	if err != nil {
		return nil, Info{}, err
	}
	if bytes := inlineBytesOf(req); bytes > 0 {
		e.inline.forwarded.Of(e.node.LeaderID()).Add(bytes)
	}
	response, err := op.decodeResponse(format, a.code != "", a.body)
	return response, a.info, err
}

// forward sends an encoded call to the leader. The receiver does not pass it on, so a call takes one hop. The exception is a file of a
// commit-files during which the receiver loses leadership: see commitOne.
func (e *Embedded) forward(ctx context.Context, c *wireCall) (wireResponse, error) {
	version := byte(forwardWithCaller)
	if c.op.name == findBatchesName {
		version = forwardAcceptsCompressed
	}
	if c.fromBroker && c.op.write {
		version = forwardFromBroker
	}
	const roomForHead = 128
	call := appendCall(make([]byte, 0, roomForHead+len(c.body)), version, c)
	a, err := e.forwardOnce(ctx, call)
	// The leader failed before it responded. A read can safely be sent to the next one, but a write cannot.
	if !c.op.write && errors.Is(err, &ops.Error{Code: ops.OutcomeUnknown}) && ctx.Err() == nil {
		a, err = e.forwardOnce(ctx, call)
	}
	if c.op.audited && c.op.write && errors.Is(err, &ops.Error{Code: ops.OutcomeUnknown}) {
		e.auditUnanswered(ctx, c, err)
	}
	// The leader has users, and this node is too far behind to know any. It could not have verified the caller's credentials.
	if a.code == ops.Unauthenticated && e.node.AccessVersion() == 0 {
		return wireResponse{}, errCannotVerify
	}
	return a, err
}

// forwardOnce sends an encoded call to the leader, without retries, and returns its response. A response that cannot be parsed gives
// OUTCOME_UNKNOWN, because the call may have been executed.
func (e *Embedded) forwardOnce(ctx context.Context, call []byte) (wireResponse, error) {
	e.metrics.sent.Inc()
	frame, err := e.node.Forward(ctx, call)
	if err != nil {
		return wireResponse{}, err
	}
	a, err := parseResponse(frame)
	if err != nil {
		return a, ops.Errorf(ops.OutcomeUnknown, "the leader's response: %v", err)
	}
	return a, nil
}

// serveForwarded executes a call that another node has forwarded, and returns the response's frame. It returns nil if this node is no
// longer the leader, which makes the sender try the next one.
func (e *Embedded) serveForwarded(ctx context.Context, frame []byte) []byte {
	e.metrics.served.Inc()
	name, c, err := parseCall(frame)
	if err != nil {
		return appendResponse(errorResponse(wire.JSON, nil, ops.Errorf(ops.UnsupportedFeatureLevel, "%v", err)))
	}
	var ok bool
	if c.op, ok = e.operations[name]; !ok {
		// The forwarding node knows the operation, so it runs a newer release.
		unsupported := ops.Errorf(ops.UnsupportedFeatureLevel, "the leader, %s, runs an older version that does not support %s", e.id, name)
		return appendResponse(errorResponse(c.out, nil, unsupported))
	}
	memory := e.memory.Part()
	defer memory.Release()
	if err := memory.Take(int64(len(frame))); err != nil {
		return appendResponse(errorResponse(c.out, nil, ops.Errorf(ops.Overloaded, "on the leader, %s: %v", e.id, err)))
	}
	a := e.executeCall(ctx, &c, nil)
	if a.leaderChanged {
		return nil
	}
	if c.acceptsCompressed {
		e.compress(&a)
	}
	return appendResponse(a)
}
