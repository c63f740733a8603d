package raftnode

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/fsm"
	"github.com/cpnode/cpnode/store"
)

// Events is the number of the last event (store.Event) of what this node has answered.
// While it stays, so do all topics, brokers and registrations that a View shows.
func (n *Node) Events() uint64 { return n.fsm.Events() }

// Moved returns a channel that is closed once a View with Stale may show something new. Call it
// before looking, so that no change is missed.
func (n *Node) Moved() <-chan struct{} {
	n.NoteReader()
	return n.fsm.Moved()
}

// LogChanges is what happened to logs since a position.
type LogChanges = fsm.Changes

// LogChanges returns the logs that were written since a position, appended to buf; a View with Stale shows these
// changes. Position 0 gives a reset. Positions are this process's own.
func (n *Node) LogChanges(position uint64, buf []store.LogKey) LogChanges {
	n.NoteReader()
	return n.fsm.LogChanges(position, buf)
}

// AwaitEvents returns once a View with Stale shows an event with a number above seq. It
// hurries nothing. Errors: *ops.Error with SHUTTING_DOWN or NODE_CORRUPT; ctx's.
func (n *Node) AwaitEvents(ctx context.Context, seq uint64) error {
	if err := n.serving(); err != nil {
		return err
	}
	wait, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(n.leadership.tasks.over, cancel)()
	if err := n.fsm.AwaitEvents(wait, seq); err != nil {
		if stopped := n.serving(); stopped != nil {
			return stopped
		}
		return fmt.Errorf("watch: %w", err)
	}
	return nil
}
