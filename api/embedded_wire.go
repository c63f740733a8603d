package api

import (
	"context"
	"errors"
	"runtime/debug"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// wireCall is a call in the bytes of a client.
type wireCall struct {
	op      *operation
	by      *access.Identity
	in, out wire.Format
	read    raftnode.ReadOptions
	body    []byte
	// acceptsCompressed is set by a node that forwards the call.
	acceptsCompressed bool
}

// wireAnswer is an answer in bytes: of the response, or of the error object.
type wireAnswer struct {
	code       ops.Code // empty when the call was carried out
	info       Info
	body       []byte
	compressed bool // the body
	// moved: see there.
	moved bool
}

// executeCall runs a call on this node, and appends its answer to dst.
func (e *Embedded) executeCall(ctx context.Context, c *wireCall, dst []byte) (a wireAnswer) {
	defer e.recoverPanic(c.op, func(fault *ops.Error) { a = failed(c.out, dst, fault) })
	req := c.op.newRequest()
	if err := wire.Decode(c.in, c.body, req, wire.Limits{MaxItems: e.limits.MaxElements(req)}); err != nil {
		return failed(c.out, dst, protocol.RefusedField(err))
	}
	answer, info, err := e.run(ctx, c.by, c.op, req, c.read)
	if err == nil {
		a.info = info
		a.body, err = wire.Append(c.out, dst, answer)
	}
	if err != nil {
		a = failed(c.out, dst, e.explain(c.op, err))
		a.moved = moved(c.op, c.read, err)
	}
	return a
}

// recoverPanic is deferred. It makes an answer of a panic.
func (e *Embedded) recoverPanic(op *operation, answer func(*ops.Error)) {
	if fault := recover(); fault != nil {
		e.logger.Error("an operation panicked", "operation", op.name, "panic", fault, "stack", string(debug.Stack()))
		answer(ops.Errorf(ops.Internal, "internal error; see this node's log"))
	}
}

// explain is the answer for err. What nobody foresaw is logged, here and once.
// Where no leader is known the node says why, such as that it was removed.
func (e *Embedded) explain(op *operation, err error) *ops.Error {
	if errors.Is(err, raftnode.ErrNotLeader) && e.node.LeaderID() == "" {
		if why := e.node.Ready(); why != nil {
			err = ops.Errorf(ops.NoLeader, "%v", why)
		}
	}
	answer, ok := protocol.ErrorFor(err)
	if !ok {
		e.logger.Error("an operation failed", "operation", op.name, "error", err)
	}
	return answer
}

func failed(f wire.Format, dst []byte, e *ops.Error) wireAnswer {
	return wireAnswer{code: e.Code, body: protocol.AppendError(f, dst, e)}
}

// compress replaces the body of a response where that pays.
func (e *Embedded) compress(a *wireAnswer) {
	if body, ok := e.compressor.Compress(a.body); ok {
		a.body = body
		a.compressed = true
	}
}
