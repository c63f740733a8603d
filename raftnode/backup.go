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

// maxBackups is how many may be read at once: each can hold pages of the state, or
// a copy of it, until its reader is done.
const maxBackups = 2

// Backup is the state of a node as one stream, of a moment: it has every write that
// the node had applied by then. A reader that is slow gets the rest from a copy, so
// that it does not hold up the state.
type Backup struct {
	state   *datadir.Sending
	release func()
}

// Index is that of the last log entry in the state.
func (b *Backup) Index() uint64 { return b.state.Index() }

// Size is the length of the stream in bytes.
func (b *Backup) Size() int64 { return b.state.Size() }

// WriteTo writes the stream, once.
func (b *Backup) WriteTo(w io.Writer) (int64, error) { return b.state.WriteTo(w) }

// Release lets go of the state. It is idempotent.
func (b *Backup) Release() { b.release() }

// Backup takes hold of the present state of this node, which need not lead. It
// copies nothing; the caller must release it, and before that Close does not return.
// Errors: *ops.Error with OVERLOADED, SHUTTING_DOWN or NODE_CORRUPT.
func (n *Node) Backup() (*Backup, error) { return n.backup(n.config.EraseInterval > 0) }

func (n *Node) backup(zeroFreePages bool) (*Backup, error) {
	if err := n.serving(); err != nil {
		return nil, err
	}
	if err := n.repair.stateHere(); err != nil {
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

// serveState sends the state of this node once.
func (n *Node) serveState(raw net.Conn, from peer.Party) {
	conn := peer.NewPatient(raw)
	var request stateRequest
	if readJSON(conn, stateFrameLimit, &request) != nil {
		return
	}
	// raft's index also counts entries that no state ever sees.
	whole := n.health.caughtUp(request.Index)
	applied := n.fsm.Applied()    // a file without space stays behind it
	state, err := n.backup(false) // the receiver erases free pages itself
	said := stateAnswer{}
	switch {
	case n.missing.Load() != nil: // why not may quote what the asking node says of itself
		said.Error = "its own state is missing"
	case err != nil:
		said.Error = err.Error()
	case state.Index() < request.Index && (!whole || state.Index() < applied):
		said.Error = fmt.Sprintf("its state is at entry %d, %d is needed", state.Index(), request.Index)
	default:
		said.Index = max(state.Index(), request.Index)
		said.Size = state.Size()
	}
	if state != nil {
		defer state.Release()
	}
	if writeJSON(conn, said) != nil || said.Error != "" {
		return
	}
	n.logger.Info("sending the state", "to", from.NodeID, "index", said.Index, "bytes", said.Size)
	if _, err := state.WriteTo(conn); err != nil {
		n.logger.Warn("cannot send the state", "to", from.NodeID, "error", err)
	}
}
