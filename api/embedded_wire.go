package api

import (
	"context"
	"errors"
	"runtime/debug"

	"github.com/cpnode/cpnode/access"
	_ "github.com/cpnode/cpnode/api/internal/direct/commits" // makes package wire faster for commits
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// wireCall is a call whose body is still encoded, as it has come from a client or another node. in and out are the formats of the
// request and the response.
type wireCall struct {
	op       *operation
	identity *access.Identity
	in, out  wire.Format
	read     raftnode.ReadOptions
	body     []byte
	// acceptsCompressed is set by a node that forwards the call.
	acceptsCompressed bool
	// fromBroker is set if the caller says that it is a broker without disks.
	fromBroker bool
}

// wireResponse is an encoded response or error object.
type wireResponse struct {
	// code is empty if the call has succeeded.
	code ops.Code
	info Info
	body []byte
	// compressed means that body is compressed.
	compressed bool
	// leaderChanged means that the call was not executed, and may go to the next leader.
	leaderChanged bool
}

// executeCall decodes a call, executes it on this node, and appends its encoded response to dst.
func (e *Embedded) executeCall(ctx context.Context, c *wireCall, dst []byte) (a wireResponse) {
	defer e.recoverPanic(c.op, func(fault *ops.Error) { a = errorResponse(c.out, dst, fault) })
	req := c.op.newRequest()
	if err := wire.Decode(c.in, c.body, req, wire.Limits{MaxItems: e.limits.MaxElements(req)}); err != nil {
		return errorResponse(c.out, dst, protocol.RefusedField(err))
	}
	if c.fromBroker {
		ctx = context.WithValue(ctx, fromBrokerKey{}, true)
	}
	response, info, err := e.run(ctx, c.identity, c.op, req, c.read)
	if err == nil {
		a.info = info
		a.body, err = wire.Append(c.out, dst, response)
	}
	if err != nil {
		a = errorResponse(c.out, dst, e.toOpsError(c.op, err))
		a.leaderChanged = leaderChanged(c.op, c.read, err)
	}
	return a
}

// recoverPanic must be deferred. It logs a panic and turns it into an INTERNAL error, so that one request cannot stop the process.
func (e *Embedded) recoverPanic(op *operation, response func(*ops.Error)) {
	if fault := recover(); fault != nil {
		e.logger.Error("an operation panicked", "operation", op.name, "panic", fault, "stack", string(debug.Stack()))
		response(ops.Errorf(ops.Internal, "internal error; see this node's log"))
	}
}

// toOpsError converts the error of an operation into the one that its caller gets. It logs an unexpected error, so its own callers must
// not. If no leader is known, the error says why this node is not ready, such as that it was removed.
func (e *Embedded) toOpsError(op *operation, err error) *ops.Error {
	if errors.Is(err, raftnode.ErrNotLeader) && e.node.LeaderID() == "" {
		if notReady := e.node.Ready(); notReady != nil {
			err = ops.Errorf(ops.NoLeader, "%v", notReady)
		}
	}
	response, ok := protocol.ErrorFor(err)
	if !ok {
		e.logger.Error("an operation failed", "operation", op.name, "error", err)
	}
	return response
}

// errorResponse encodes an error as a response, appending to dst.
func errorResponse(f wire.Format, dst []byte, e *ops.Error) wireResponse {
	return wireResponse{code: e.Code, body: protocol.AppendError(f, dst, e)}
}

// compress compresses a find-batches response for a forwarding node, or for an HTTP client in another zone. It leaves the body alone if
// the compressor finds that it would save too little.
func (e *Embedded) compress(a *wireResponse) {
	if body, ok := e.compressor.Compress(a.body); ok {
		a.body = body
		a.compressed = true
	}
}
