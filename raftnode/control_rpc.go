package raftnode

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// controlRequest is a request on a connection of peer.KindControl. Requests and responses alternate, each as one frame
// of JSON. A node that is not a member yet may send verbReport and verbReadmit. The other verbs are for members only.
type controlRequest struct {
	Verb  string `json:"verb"`
	ID    string `json:"id,omitempty"`
	Force bool   `json:"force,omitempty"`

	SlowAppend time.Duration   `json:"slow_append_ns,omitempty"` // only in the leader's polls: see slowAppendLimit
	Question   json.RawMessage `json:"question,omitempty"`
	CrashPoll  crashPoll       `json:"crash_poll,omitzero"`
}

// Verbs of control requests.
const (
	verbReport  = "report"  // return the node's nodeReport
	verbReadmit = "readmit" // add the caller again, under its new instance ID
	verbRemove  = "remove"  // remove the node named by ID
	verbRetire  = "retire"  // prepare for removal: see Node.Retire
	verbNote    = "note"    // return the node's note: see Node.Notes
	verbAsk     = "ask"     // respond to Question with a note: see Node.Ask

	verbCrashPoll = "crash_poll" // respond to CrashPoll with a pre-vote: see earlyElections.vote
)

// controlResponse is the response to a controlRequest. Which field is set depends on the verb.
type controlResponse struct {
	Error  *ops.Error      `json:"error,omitempty"`
	Report *nodeReport     `json:"report,omitempty"`
	Note   json.RawMessage `json:"note,omitempty"`

	Retiring bool `json:"retiring,omitempty"` // the node is not yet ready to be removed

	CrashVote crashVote `json:"crash_vote,omitempty"`
}

const (
	controlLimit   = 256 << 10 // maximum size of a frame, in bytes
	controlTimeout = time.Second
	changeTimeout  = 10 * time.Second // bounds a membership change
)

// serveControl handles control requests until the connection is closed.
func (n *Node) serveControl(conn net.Conn, from peer.Party) {
	for {
		frame, err := peer.ReadFrame(conn, controlLimit)
		if err != nil {
			return
		}
		var request controlRequest
		response := controlResponse{}
		if err := json.Unmarshal(frame, &request); err != nil {
			response.Error = ops.Errorf(ops.InvalidRequest, "control request: %v", err)
		} else {
			response = n.handleControl(&request, from)
		}
		if conn.SetWriteDeadline(time.Now().Add(controlTimeout)) != nil || writeJSON(conn, response) != nil {
			return
		}
	}
}

// handleControl authorizes and executes one control request.
func (n *Node) handleControl(request *controlRequest, from peer.Party) controlResponse {
	ctx, cancel := context.WithTimeout(n.ctx, changeTimeout)
	defer cancel()
	switch request.Verb {
	case verbReport:
		n.members.polls.recordCall(from.ServerID())
		if request.SlowAppend > 0 {
			n.log.CompareWithPeers(request.SlowAppend)
		}
		return controlResponse{Report: n.report(from)}
	case verbReadmit:
		return controlResponse{Error: toOpsError(n.members.readmit(ctx, from))}
	case verbRemove, verbRetire, verbNote, verbAsk, verbCrashPoll:
		if n.members.isNonMember(from.ServerID()) || from.Cluster != n.identity.Load().Cluster {
			return controlResponse{Error: ops.Errorf(ops.Unauthorized, "node %s is not a member of the cluster", from.NodeID)}
		}
		return n.handleMemberControl(ctx, request)
	default:
		return controlResponse{Error: ops.Errorf(ops.UnknownOperation, "unknown control verb %q", request.Verb)}
	}
}

// handleMemberControl executes the verbs that only members may send.
func (n *Node) handleMemberControl(ctx context.Context, request *controlRequest) controlResponse {
	switch request.Verb {
	case verbNote:
		return controlResponse{Note: n.ownNote()}
	case verbAsk:
		return controlResponse{Note: n.respondTo(ctx, request.Question)}
	case verbCrashPoll:
		return controlResponse{CrashVote: n.elections.vote(request.CrashPoll)}
	case verbRetire:
		return controlResponse{Retiring: !n.retireSelf()}
	}
	return controlResponse{Error: toOpsError(n.Remove(ctx, request.ID, request.Force))}
}

// toOpsError converts err to the form that is sent to another node. An error without a code becomes OUTCOME_UNKNOWN,
// because the change may have taken effect.
func toOpsError(err error) *ops.Error {
	if object, ok := errors.AsType[*ops.Error](err); ok || err == nil {
		return object
	}
	return ops.Errorf(ops.OutcomeUnknown, "%v", err)
}

// askControl sends one request on conn, and waits for the response until ctx is done. If it returns no error for
// verbReport, the response's Report is not nil.
func askControl(ctx context.Context, conn net.Conn, request controlRequest) (response controlResponse, err error) {
	// A deadline in the past interrupts a blocked read or write.
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if err := writeJSON(conn, request); err != nil {
		return response, err
	}
	if err := readJSON(conn, controlLimit, &response); err != nil {
		return response, err
	}
	if request.Verb == verbReport && response.Report == nil {
		return response, errNoReport
	}
	return response, nil
}

// writeJSON writes v as one frame of JSON.
func writeJSON(conn net.Conn, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return peer.WriteFrame(conn, data)
}

// readJSON reads one frame of at most limit bytes, and decodes it as JSON.
func readJSON(conn net.Conn, limit int, into any) error {
	frame, err := peer.ReadFrame(conn, limit)
	if err != nil {
		return err
	}
	return json.Unmarshal(frame, into)
}

// askAddr sends a control request to p.Addr over a new connection. The node there must be named p.ID, but may have any
// instance ID.
func (m *members) askAddr(ctx context.Context, p Peer, request controlRequest) (controlResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	conn, other, err := m.network.Dial(ctx, p.Addr, peer.KindControl, "")
	if err != nil {
		return controlResponse{}, err
	}
	defer conn.Close()
	if other.NodeID != p.ID {
		return controlResponse{}, fmt.Errorf("%s is node %s, not %s", p.Addr, other.NodeID, p.ID)
	}
	return askControl(ctx, conn, request)
}

// askMember sends a control request to the member with exactly this server ID, over a new connection to any of its known
// addresses.
func (m *members) askMember(ctx context.Context, id raft.ServerID, request controlRequest) (controlResponse, error) {
	conn, err := m.dialMember(ctx, id, peer.KindControl)
	if err != nil {
		return controlResponse{}, err
	}
	defer conn.Close()
	return askControl(ctx, conn, request)
}
