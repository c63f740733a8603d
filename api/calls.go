package api

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

//go:generate go run ./internal/methods

// Operations are the methods of [Embedded] and [Client], which differ only in how
// a call is carried out.
type Operations struct{ by caller }

// caller carries out one call. Its answer is what the operation's NewResponse
// makes.
type caller interface {
	do(ctx context.Context, op string, req ops.Request, opts []Option) (any, error)
}

func do[Response any](ctx context.Context, by caller, op string, req ops.Request, opts []Option) (*Response, error) {
	answer, err := by.do(ctx, op, req, opts)
	if err != nil {
		return nil, err
	}
	return answer.(*Response), nil
}

// Option changes how one call is carried out.
type Option func(*callOptions)

type callOptions struct {
	read raftnode.ReadOptions
	info *Info
}

// Info is what is known about an answer besides its content.
type Info struct {
	// Leader is the id of the node that the answering one takes for the leader.
	Leader string
	// Index is that of a write's last log entry, 0 for a read and for a write that
	// had nothing to change. [MinIndex] makes stale reads wait for it.
	Index uint64
	// AppliedIndex is that of the state that a read saw.
	AppliedIndex uint64
	// Staleness is how old that state was at most, raftnode.Unknown when the node
	// had not heard from a leader. 0 for a linearizable read.
	Staleness time.Duration
}

// Stale answers a read from the state of the node that is asked, without asking
// the others.
func Stale() Option { return func(o *callOptions) { o.read.Level = raftnode.Stale } }

// MinIndex makes a stale read wait until the state holds the entry at that index:
// the Info.Index of a write lets a read on any node see it.
func MinIndex(index uint64) Option { return func(o *callOptions) { o.read.MinIndex = index } }

// MaxStaleness makes a stale read wait until the state is no older. Whole
// milliseconds, rounded up; 0 is no bound.
func MaxStaleness(age time.Duration) Option {
	return func(o *callOptions) { o.read.MaxStaleness = age }
}

// Observe fills in info once the call has been answered.
func Observe(info *Info) Option { return func(o *callOptions) { o.info = info } }

func optionsOf(v *verb, opts []Option) (callOptions, error) {
	var o callOptions
	for _, set := range opts {
		set(&o)
	}
	bounded := o.read.MinIndex != 0 || o.read.MaxStaleness != 0
	switch {
	case v.write && o.read != raftnode.ReadOptions{}:
		return o, ops.Errorf(ops.InvalidRequest, "%s: is a write, which accepts no read options", v.name)
	case o.read.MaxStaleness < 0:
		return o, ops.Errorf(ops.InvalidRequest, "max_staleness_ms: must be >= 0")
	case bounded && o.read.Level != raftnode.Stale:
		return o, ops.Errorf(ops.InvalidRequest, "min_index, max_staleness_ms: apply only to stale reads")
	}
	return o, nil
}

// Status is the HTTP status that answers with an error code: 500 for one that this
// release does not know.
func Status(code ops.Code) int { return protocol.Status(code) }
