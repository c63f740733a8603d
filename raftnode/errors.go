package raftnode

import (
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/ops"
)

// ErrNotLeader is wrapped by the errors of Propose, View and Forward when another node is the leader, or none is.
// Nothing was proposed. Its code is NO_LEADER.
var ErrNotLeader = fmt.Errorf("%w", &ops.Error{Code: ops.NoLeader, Message: "this node is not the leader"})

// ErrRemoved is what Ready returns on a node that has been removed from the cluster.
var ErrRemoved = problem.NodeRemoved.Errorf(
	"this node was removed from the cluster; to join again, empty its data directory and restart it")

var errNoReport = errors.New("the response contains no report")

var errShuttingDown = &ops.Error{Code: ops.ShuttingDown, Message: "this node is shutting down"}

// corruptError returns the NODE_CORRUPT error for requests to a node that has stopped because of err.
func corruptError(err error) error {
	return &ops.Error{Code: ops.NodeCorrupt, Message: err.Error()}
}

// outcomeUnknown returns an OUTCOME_UNKNOWN error, which tells the client that its request may or may not take effect.
func outcomeUnknown(format string, args ...any) error {
	return ops.Errorf(ops.OutcomeUnknown, format, args...)
}

// invalidRequest returns an INVALID_REQUEST error. The message should name the invalid field.
func invalidRequest(format string, args ...any) error {
	return ops.Errorf(ops.InvalidRequest, format, args...)
}
