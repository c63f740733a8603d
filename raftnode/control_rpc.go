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

// A connection of peer.KindControl carries requests and answers in turn, each a frame
// of JSON. A node that is no member yet may ask for reports and to be taken back;
// all else is for members.
type controlRequest struct {
	Verb  string `json:"verb"`
	ID    string `json:"id,omitempty"`
	Force bool   `json:"force,omitempty"`
}

// Verbs of control requests.
const (
	verbReport  = "report"  // how the node is
	verbReadmit = "readmit" // take the caller back under its new instance
	verbRemove  = "remove"  // remove the node named by ID
	verbRetire  = "retire"  // get ready to be removed: see Node.Retire
	verbNote    = "note"    // what the node's owner has to say: see Node.Notes
)

type controlAnswer struct {
	Error  *ops.Error      `json:"error,omitempty"`
	Report *nodeReport     `json:"report,omitempty"`
	Note   json.RawMessage `json:"note,omitempty"`

	Retiring bool `json:"retiring,omitempty"` // the node is not yet ready to be removed
}

const (
	controlLimit   = 256 << 10 // bytes of a frame
	controlTimeout = time.Second
	changeTimeout  = 10 * time.Second // of a verb that changes the membership
)

// serveControl answers control requests until the connection ends.
func (n *Node) serveControl(conn net.Conn, from peer.Party) {
	for {
		frame, err := peer.ReadFrame(conn, controlLimit)
		if err != nil {
			return
		}
		var request controlRequest
		said := controlAnswer{}
		if err := json.Unmarshal(frame, &request); err != nil {
			said.Error = ops.Errorf(ops.InvalidRequest, "control request: %v", err)
		} else {
			said = n.answerControl(&request, from)
		}
		if conn.SetWriteDeadline(time.Now().Add(controlTimeout)) != nil || writeJSON(conn, said) != nil {
			return
		}
	}
}

func (n *Node) answerControl(request *controlRequest, from peer.Party) controlAnswer {
	ctx, cancel := context.WithTimeout(n.ctx, changeTimeout)
	defer cancel()
	switch request.Verb {
	case verbReport:
		n.members.polls.noteCall(from.ServerID())
		return controlAnswer{Report: n.report(from)}
	case verbReadmit:
		return controlAnswer{Error: errorObject(n.members.readmit(ctx, from))}
	case verbRemove, verbRetire, verbNote:
		if n.members.isNonMember(from.ServerID()) || from.Cluster != n.identity.Load().Cluster {
			return controlAnswer{Error: ops.Errorf(ops.Unauthorized, "node %s is not a member of the cluster", from.NodeID)}
		}
		return n.answerMember(ctx, request)
	default:
		return controlAnswer{Error: ops.Errorf(ops.UnknownOperation, "unknown control verb %q", request.Verb)}
	}
}

// answerMember handles the verbs that only members may send.
func (n *Node) answerMember(ctx context.Context, request *controlRequest) controlAnswer {
	switch request.Verb {
	case verbNote:
		return controlAnswer{Note: n.ownNote()}
	case verbRetire:
		return controlAnswer{Retiring: !n.retireSelf()}
	}
	return controlAnswer{Error: errorObject(n.Remove(ctx, request.ID, request.Force))}
}

// errorObject is what an error of a change looks like to another node.
func errorObject(err error) *ops.Error {
	if object, ok := errors.AsType[*ops.Error](err); ok || err == nil {
		return object
	}
	return ops.Errorf(ops.OutcomeUnknown, "%v", err)
}

// askControl sends one request and waits for its answer until ctx ends. That to verbReport has a report.
func askControl(ctx context.Context, conn net.Conn, request controlRequest) (said controlAnswer, err error) {
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if err := writeJSON(conn, request); err != nil {
		return said, err
	}
	if err = readJSON(conn, controlLimit, &said); err == nil && request.Verb == verbReport && said.Report == nil {
		err = errNoReport
	}
	return said, err
}

// writeJSON writes one frame.
func writeJSON(conn net.Conn, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return peer.WriteFrame(conn, data)
}

// readJSON reads one frame of at most limit bytes.
func readJSON(conn net.Conn, limit int, into any) error {
	frame, err := peer.ReadFrame(conn, limit)
	if err != nil {
		return err
	}
	return json.Unmarshal(frame, into)
}

// askAddr asks whoever answers at addr, who must be the node called name.
func (m *members) askAddr(ctx context.Context, p Peer, request controlRequest) (controlAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	conn, other, err := m.network.Dial(ctx, p.Addr, peer.KindControl, "")
	if err != nil {
		return controlAnswer{}, err
	}
	defer conn.Close()
	if other.NodeID != p.ID {
		return controlAnswer{}, fmt.Errorf("%s is node %s, not %s", p.Addr, other.NodeID, p.ID)
	}
	return askControl(ctx, conn, request)
}

// askMember asks a member, wherever it is.
func (m *members) askMember(ctx context.Context, id raft.ServerID, request controlRequest) (controlAnswer, error) {
	conn, err := m.dialMember(ctx, id, peer.KindControl)
	if err != nil {
		return controlAnswer{}, err
	}
	defer conn.Close()
	return askControl(ctx, conn, request)
}
