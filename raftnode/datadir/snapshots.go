package datadir

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/fsm"
	"github.com/cpnode/cpnode/store"
)

// sendTimeout bounds how long a snapshot that is being sent keeps the state from reusing pages.
const sendTimeout = 10 * time.Second

// Snapshots implements raft.SnapshotStore on the sync records of the state. There is only one snapshot, the newest
// record, so taking one copies nothing. Sending it streams the current state, which may be newer.
//
// A snapshot from another node is written to the file that will become the state file. While one is being received or
// installed, another is rejected.
type Snapshots struct {
	Store *store.Store
	// Instead, if set, returns the position to report while a damaged state is being replaced, and nil at other times.
	Instead func() *fsm.Position
	// Stream pins the current state for sending.
	Stream func() (*store.Snapshot, error)
	// FirstIndex, if set, returns the first index of the log, or 0 if the log is empty.
	FirstIndex func() (uint64, error)

	// mu guards the fields below. It is held while calling Store.Receive, so it is taken before the store's locks.
	mu            sync.Mutex
	received      *snapshotSink // a snapshot that is completely received, but not yet opened
	abandonedID   string        // ID of the last received snapshot that Receive abandoned
	receivedIndex uint64        // of the last snapshot that was completely received
}

var _ raft.SnapshotStore = (*Snapshots)(nil)

// metaOf converts a position to raft's snapshot metadata, without a size.
func metaOf(p fsm.Position) *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: fmt.Sprintf("%d-%d", p.Term, p.Index), Index: p.Index, Term: p.Term,
		Configuration: p.Configuration, ConfigurationIndex: p.ConfigurationIndex,
	}
}

// List implements raft.SnapshotStore. It returns the newest sync record, or nothing until a record has a position in the
// log. The size is not known until the snapshot is opened.
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	p, err := s.Position()
	if err != nil || p.Index == 0 {
		return nil, err
	}
	return []*raft.SnapshotMeta{metaOf(p)}, nil
}

// Position returns the position of the newest sync record, or that of the old state while it is being replaced.
func (s *Snapshots) Position() (fsm.Position, error) {
	if s.Instead != nil {
		if p := s.Instead(); p != nil {
			return *p, nil
		}
	}
	return fsm.RecordedPosition(s.Store)
}

// openRetry delays an error of Open, because raft retries immediately during a leadership transfer.
const openRetry = 10 * time.Millisecond

// Open implements raft.SnapshotStore. If id names a snapshot that was just received, it returns that for the state
// machine's Restore. Otherwise it returns the current state as a stream, with the position of the newest record, even if
// that has advanced since List.
func (s *Snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.open(id)
	if err != nil {
		time.Sleep(openRetry)
	}
	return meta, r, err
}

// open implements Open, without the delay after an error.
func (s *Snapshots) open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if r, err := s.takeReceived(id); err != nil {
		return nil, nil, err
	} else if r != nil {
		return &r.meta, &fsm.Received{Receiver: r.receiver, At: r.at}, nil
	}
	// Invariant: the streamed state contains at least everything up to the reported position, so the position is read
	// first. A newer state is harmless, because the receiver skips entries that it already has. An older one would lose
	// entries.
	p, err := fsm.RecordedPosition(s.Store)
	if err != nil {
		return nil, nil, err
	}
	if p.Index == 0 {
		return nil, nil, errors.New("there is no snapshot yet")
	}
	state, err := s.Stream()
	if err != nil {
		return nil, nil, err
	}
	meta := metaOf(p)
	meta.Size = state.Size()
	return meta, NewSending(state), nil
}

// takeReceived removes and returns the received snapshot with the given ID, or nil if there is none. It returns
// ErrGivenUp, once, if that snapshot was abandoned.
func (s *Snapshots) takeReceived(id string) (*snapshotSink, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id == s.abandonedID {
		s.abandonedID = ""
		return nil, ErrGivenUp
	}
	if s.received == nil || s.received.meta.ID != id {
		return nil, nil
	}
	r := s.received
	s.received = nil
	return r, nil
}

// Sending is a pinned state that is being streamed to another node or to a backup.
type Sending struct {
	*store.Snapshot
	detachTimer *time.Timer // fires after sendTimeout
	failed      chan error  // capacity one; the error of a failed Detach
}

// NewSending wraps state. If it is still open after sendTimeout, the unread remainder is copied aside, so that a slow
// reader does not keep the state's pages pinned.
func NewSending(state *store.Snapshot) *Sending {
	s := &Sending{Snapshot: state, failed: make(chan error, 1)}
	s.detachTimer = time.AfterFunc(sendTimeout, func() {
		if err := state.Detach(); err != nil {
			// Without space for the copy, the transfer is aborted. Keeping the state writable matters more.
			s.failed <- err
			state.Release()
		}
	})
	return s
}

// Read implements io.Reader. After an aborted transfer, it returns the cause instead of store.ErrClosed.
func (s *Sending) Read(p []byte) (int, error) {
	n, err := s.Snapshot.Read(p)
	if errors.Is(err, store.ErrClosed) {
		select {
		case failed := <-s.failed:
			err = failed
		default:
		}
	}
	return n, err
}

// WriteTo implements io.WriterTo.
func (s *Sending) WriteTo(w io.Writer) (int64, error) {
	return io.Copy(w, struct{ io.Reader }{s}) // the wrapper hides WriteTo, which io.Copy would call again
}

// Close implements io.Closer.
func (s *Sending) Close() error {
	s.detachTimer.Stop()
	s.Release()
	return nil
}

// Create implements raft.SnapshotStore. For a local snapshot, nothing is written to the sink, and Persist only reads its
// position. For a snapshot from the leader, raft writes the stream to it.
func (s *Snapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	if version != raft.SnapshotVersionMax {
		return nil, fmt.Errorf("snapshot version %d is not supported", version)
	}
	at := fsm.Position{Index: index, Term: term, Configuration: configuration, ConfigurationIndex: configurationIndex}
	return &snapshotSink{to: s, at: at, meta: *metaOf(at)}, nil
}

// ErrGivenUp is returned by Open for a received snapshot that Receive has abandoned.
var ErrGivenUp = errors.New("the snapshot was abandoned because another state was received")

// Receive starts receiving a state from another node.
func (s *Snapshots) Receive() (*store.Receiver, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// Only one state can be received at a time, so one that was never opened is abandoned. Otherwise a repair could
	// deadlock: raft waits for the state machine to restore that snapshot, while the state machine waits for the state
	// that this call is to receive.
	if r := s.received; r != nil {
		r.receiver.Abort()
		s.received = nil
		s.abandonedID = r.meta.ID
	}
	return s.Store.Receive()
}

// snapshotSink implements fsm.PositionSink. It is used by one goroutine.
type snapshotSink struct {
	to       *Snapshots
	at       fsm.Position
	meta     raft.SnapshotMeta
	receiver *store.Receiver // nil for a local snapshot
}

var _ fsm.PositionSink = (*snapshotSink)(nil)

// ID implements raft.SnapshotSink.
func (s *snapshotSink) ID() string { return s.meta.ID }

// Position implements fsm.PositionSink.
func (s *snapshotSink) Position() fsm.Position { return s.at }

// Write stores the next bytes of a snapshot from the leader. The first call starts receiving.
func (s *snapshotSink) Write(p []byte) (n int, err error) {
	if s.receiver == nil {
		if s.receiver, err = s.to.Receive(); err != nil {
			return 0, err
		}
	}
	n, err = s.receiver.Write(p)
	s.meta.Size += int64(n)
	return n, err
}

// Close verifies and syncs a received snapshot, and keeps it for Open. For a local snapshot it writes nothing.
func (s *snapshotSink) Close() error {
	if s.receiver == nil {
		return s.to.checkNotOvertaken(s.at.Index)
	}
	if err := s.to.checkReachesLog(s.at.Index); err != nil {
		s.receiver.Abort()
		return err
	}
	if _, err := s.receiver.Finish(); err != nil {
		return err
	}
	s.to.mu.Lock()
	defer s.to.mu.Unlock()
	s.to.received = s
	s.to.abandonedID = ""
	s.to.receivedIndex = s.at.Index
	return nil
}

// checkNotOvertaken fails a local snapshot that began before one from the leader was installed. raft takes its position, waits for the
// installation, and would then make that older position its latest. The node would reject the entries after the received state, and be sent
// the state again and again.
func (s *Snapshots) checkNotOvertaken(index uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if index < s.receivedIndex {
		return fmt.Errorf("the leader's state at entry %d has replaced this node's at %d", s.receivedIndex, index)
	}
	return nil
}

// checkReachesLog rejects a received snapshot whose following entries this node has already deleted. The network can deliver a snapshot
// after the node has caught up without it. raft would apply all entries after the snapshot again, and panic at the first missing one.
func (s *Snapshots) checkReachesLog(index uint64) error {
	if s.FirstIndex == nil {
		return nil
	}
	first, err := s.FirstIndex()
	switch {
	case err != nil:
		return err
	case first == 0: // the installation of a snapshot may have emptied the log
		return s.checkNotOvertaken(index)
	case first > index+1:
		return fmt.Errorf("the snapshot at entry %d is older than this node's log, which begins at entry %d", index, first)
	}
	return nil
}

// Cancel implements raft.SnapshotSink.
func (s *snapshotSink) Cancel() error {
	if s.receiver != nil {
		s.receiver.Abort()
	}
	return nil
}
