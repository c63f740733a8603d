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

// forLeader says whether a call is the leader's to answer.
func forLeader(op *operation, read raftnode.ReadOptions) bool {
	return op.write || read.Level != raftnode.Stale
}

// elsewhere says whether a call is the leader's to answer, and that is not this node.
func (e *Embedded) elsewhere(op *operation, read raftnode.ReadOptions) bool {
	return forLeader(op, read) && e.node.LeaderID() != e.id
}

// moved says whether a call was refused since this node does not lead any more, or is being
// stopped. Then nothing was done, and the next leader may be asked.
func moved(op *operation, read raftnode.ReadOptions, err error) bool {
	return forLeader(op, read) && (errors.Is(err, raftnode.ErrNotLeader) || errors.Is(err, &ops.Error{Code: ops.ShuttingDown}))
}

// askLeader has the leader carry out a decoded request.
func (e *Embedded) askLeader(ctx context.Context, by *access.Identity, op *operation, req ops.Request) (any, Info, error) {
	format := wire.Msgpack
	if e.node.FeatureLevel() >= feedLevel { // every leader reads it
		format = wire.MsgpackRaw
	}
	body, err := wire.Append(format, nil, req)
	if err != nil {
		return nil, Info{}, protocol.RefusedField(err)
	}
	a, err := e.forward(ctx, &wireCall{op: op, by: by, in: format, out: format, body: body})
	if err != nil {
		return nil, Info{}, err
	}
	answer, err := op.decodeAnswer(format, a.code != "", a.body)
	return answer, a.info, err
}

// forward asks the leader. If that goes away with the answer to a read, the next one is asked.
// The leader never forwards: one hop at most.
func (e *Embedded) forward(ctx context.Context, c *wireCall) (wireAnswer, error) {
	version := byte(forwardWithCaller)
	if e.node.FeatureLevel() < ops.AccessLevel { // the leader may be of a release without users
		version = forwardVersion
		if err := e.demand(c.by, c.op.need); err != nil {
			return wireAnswer{}, e.retriableIfStale(err)
		}
	}
	if c.op.name == findBatchesName && e.node.FeatureLevel() >= ops.InlineCompressionLevel {
		version = forwardAcceptsCompressed
	}
	const roomForHead = 128
	call := appendCall(make([]byte, 0, roomForHead+len(c.body)), version, c)
	a, err := e.forwardOnce(ctx, call)
	if !c.op.write && errors.Is(err, &ops.Error{Code: ops.OutcomeUnknown}) && ctx.Err() == nil {
		a, err = e.forwardOnce(ctx, call)
	}
	if a.code == ops.Unauthenticated && e.node.AccessVersion() == 0 { // the leader has users, and this node is behind
		return wireAnswer{}, errUnsure
	}
	return a, err
}

func (e *Embedded) forwardOnce(ctx context.Context, call []byte) (wireAnswer, error) {
	e.metrics.sent.Inc()
	frame, err := e.node.Forward(ctx, call)
	if err != nil {
		return wireAnswer{}, err
	}
	a, err := parseAnswer(frame)
	if err != nil {
		return a, ops.Errorf(ops.OutcomeUnknown, "the leader's response: %v", err)
	}
	return a, nil
}

// answerForwarded answers another node's frame, with nil where the next leader is to do it.
func (e *Embedded) answerForwarded(ctx context.Context, frame []byte) []byte {
	e.metrics.served.Inc()
	name, c, err := parseCall(frame)
	if err != nil {
		return appendAnswer(failed(wire.JSON, nil, ops.Errorf(ops.UnsupportedFeatureLevel, "%v", err)))
	}
	var ok bool
	if c.op, ok = e.operations[name]; !ok {
		// The node that forwards knows it: it is of a newer release.
		refused := ops.Errorf(ops.UnsupportedFeatureLevel, "the leader, %s, runs an older version that does not support %s", e.id, name)
		return appendAnswer(failed(c.out, nil, refused))
	}
	memory := e.memory.Part()
	defer memory.Release()
	if err := memory.Take(int64(len(frame))); err != nil {
		return appendAnswer(failed(c.out, nil, ops.Errorf(ops.Overloaded, "on the leader, %s: %v", e.id, err)))
	}
	a := e.executeCall(ctx, &c, nil)
	if a.moved {
		return nil
	}
	if c.acceptsCompressed {
		e.compress(&a)
	}
	return appendAnswer(a)
}
