package raftnode

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/store"
)

// maxBackups is how many backups may be read at once. Each pins pages of the state, or holds a copy of them, until it is
// released.
const maxBackups = 2

// Backup is a point-in-time copy of a node's state, as a stream. It contains every write that the node had applied when
// it was taken. A slow reader gets the remainder from a temporary copy, so that it does not keep the state from reusing
// pages.
type Backup struct {
	state   *datadir.Sending
	release func()
}

// Index returns the index of the last log entry in the backup.
func (b *Backup) Index() uint64 { return b.state.Index() }

// Size returns the length of the stream in bytes.
func (b *Backup) Size() int64 { return b.state.Size() }

// WriteTo writes the stream to w. It can be called only once.
func (b *Backup) WriteTo(w io.Writer) (int64, error) { return b.state.WriteTo(w) }

// Release frees the resources of the backup. It is idempotent.
func (b *Backup) Release() { b.release() }

// Backup pins the current state of this node, which need not be the leader. It copies nothing. The caller must release
// the backup; until then, Close does not return.
//
// The error is an *ops.Error with OVERLOADED, SHUTTING_DOWN or NODE_CORRUPT, or with NOT_CAUGHT_UP while a damaged state
// is being replaced.
func (n *Node) Backup() (*Backup, error) { return n.backup(n.config.EraseInterval > 0) }

// backup implements Backup. If zeroFreePages is set, the stream has zeros in place of free pages, which may still
// contain deleted records.
func (n *Node) backup(zeroFreePages bool) (*Backup, error) {
	if err := n.checkServing(); err != nil {
		return nil, err
	}
	if err := n.repair.checkStateAvailable(); err != nil {
		return nil, err
	}
	if n.backups.Add(1) > maxBackups {
		n.backups.Add(-1)
		return nil, ops.Errorf(ops.Overloaded, "%d backups are already in progress", maxBackups)
	}
	s, err := n.fsm.Stream()
	if err != nil {
		n.backups.Add(-1)
		if errors.Is(err, store.ErrClosed) {
			return nil, errShuttingDown
		}
		return nil, corruptError(err)
	}
	if zeroFreePages {
		s.ZeroFreePages()
	}
	state := datadir.NewSending(s)
	return &Backup{state, sync.OnceFunc(func() {
		_ = state.Close() // always nil
		n.backups.Add(-1)
	})}, nil
}

// serveState handles a connection of peer.KindState: it sends this node's state to a member that is replacing its own.
// See repair.fetchState for the other side.
func (n *Node) serveState(raw net.Conn, from peer.Party) {
	conn := peer.NewPatient(raw)
	var request stateRequest
	if readJSON(conn, stateFrameLimit, &request) != nil {
		return
	}
	// The receiver replays its log from request.Index on, so the state must contain everything up to there. A state with
	// a lower index can still qualify, because raft's index also counts no-op and barrier entries, which are never
	// applied. It qualifies if this node had caught up to request.Index, and the stream has all that was applied by
	// then. A stream can lack applied entries when the disk is full.
	caughtUp := n.health.hasApplied(request.Index)
	applied := n.fsm.Applied()
	state, err := n.backup(false) // the receiver erases free pages itself
	response := stateResponse{}
	switch {
	case n.missingState.Load() != nil: // the detailed reason may quote the requester's own error
		response.Error = "its own state is missing"
	case err != nil:
		response.Error = err.Error()
	case state.Index() < request.Index && (!caughtUp || state.Index() < applied):
		response.Error = fmt.Sprintf("its state is at entry %d, %d is needed", state.Index(), request.Index)
	default:
		response.Index = max(state.Index(), request.Index)
		response.Size = state.Size()
	}
	if state != nil {
		defer state.Release()
	}
	if writeJSON(conn, response) != nil || response.Error != "" {
		return
	}
	n.logger.Info("sending the state", "to", from.NodeID, "index", response.Index, "bytes", response.Size)
	if _, err := state.WriteTo(conn); err != nil {
		n.logger.Warn("cannot send the state", "to", from.NodeID, "error", err)
	}
}
