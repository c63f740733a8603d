package fsm

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/store"
)

// PositionSink is the sink for a local snapshot. Such a snapshot is only a sync record of the state file, so no bytes
// are written to the sink.
type PositionSink interface {
	raft.SnapshotSink
	// Position returns the log position that raft assigned to the snapshot.
	Position() Position
}

// Snapshot pins the current state. raft applies nothing during the call, so the slow sync is left to Persist. It fails if there is
// no space to write the entries of the open transaction: raft assumes that a snapshot contains every answered entry, and would never
// deliver them again.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	if err := f.writeAll(); err != nil {
		return nil, err
	}
	s, err := f.pinState()
	if err != nil {
		return nil, err
	}
	return s, nil
}

// pinState pins the state that is in the file. The caller must release it.
func (f *FSM) pinState() (s *snapshot, err error) {
	s = &snapshot{fsm: f}
	s.Point, err = f.store.Point(nil)
	return s, err
}

// snapshot is a pinned state that can be made the recovery point. It implements raft.FSMSnapshot.
type snapshot struct {
	*store.Point
	fsm *FSM
}

// Persist makes the pinned state the recovery point, at the position of sink, which must be a PositionSink.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	to, ok := sink.(PositionSink)
	if !ok {
		return errors.New("this snapshot can only be recorded, not written")
	}
	return s.fsm.rollbackIfStopped(s.commit(to.Position()))
}

// rollbackIfStopped returns err, after rolling back the open transaction if the FSM has stopped. A stopped FSM never
// commits that transaction, so anyone who waits for it to end would wait for ever. The caller must not hold applyMu.
func (f *FSM) rollbackIfStopped(err error) error {
	if f.Err() != nil {
		f.applyMu.Lock()
		defer f.applyMu.Unlock()
		f.held.rollback()
	}
	return err
}

// commit syncs the pinned state and records it with a position. A failed fsync stops the FSM, since the file's contents
// are then unknown.
func (s *snapshot) commit(at Position) error {
	err := s.Commit(func(last []byte) ([]byte, error) { return laterPosition(at, last) })
	if errors.Is(err, store.ErrSync) {
		return s.fsm.stop(err)
	}
	return err
}

// Sync makes the current state the recovery point. If there is no space for the newest entries, it records the state
// without them, because releasing the previous recovery point may free space. Any goroutine may call it.
func (f *FSM) Sync() error {
	at, err := f.freeze()
	if err != nil {
		return err
	}
	if err := f.stopOnWriteError(f.store.WriteFrozen()); err != nil && !store.NoSpace(err) { // without applyMu, so applying continues
		return f.rollbackIfStopped(err)
	}
	s, err := f.pinState()
	if err != nil {
		return err
	}
	defer s.Release()
	if s.Index() < at.Index { // raft drops its log up to the position, so the file must reach as far
		at = Position{}
	}
	return f.rollbackIfStopped(s.commit(at))
}

// freeze commits the held entries, freezes the store's buffer for WriteFrozen, and returns the log position of that
// state.
func (f *FSM) freeze() (Position, error) {
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	if err := f.flush(); err != nil && !store.NoSpace(err) {
		return Position{}, err
	}
	f.store.Freeze()
	return f.positionAt(f.Applied()), nil
}

// writeAll writes all answered entries to the file. The caller holds applyMu.
func (f *FSM) writeAll() error {
	if err := f.flush(); err != nil {
		return err
	}
	return f.stopOnWriteError(f.store.WriteAll())
}

// stopOnWriteError takes the result of writing the file, and stops the FSM unless the write succeeded, only lacked
// space, or found the store closed.
func (f *FSM) stopOnWriteError(err error) error {
	if err == nil || store.NoSpace(err) || errors.Is(err, store.ErrClosed) {
		return err
	}
	return f.stop(err)
}

// Stream pins the current state so that it can be sent to another node. The state has all answered entries, except
// those for which there is no space. Stream commits the open transaction itself instead of waiting for it, since the
// call that would end it may be queued behind the caller.
func (f *FSM) Stream() (*store.Snapshot, error) {
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	if err := f.writeAll(); err != nil && !store.NoSpace(err) {
		return nil, err
	}
	return f.store.Snapshot()
}

// Received is a state that another node has sent and that is already on disk. It implements io.ReadCloser only so that
// raft can pass it to Restore, which installs it without reading.
type Received struct {
	*store.Receiver
	At Position
}

// Read implements io.Reader, and always fails.
func (*Received) Read([]byte) (int, error) {
	return 0, errors.New("a received state is installed, not read")
}

// Close implements io.Closer. It removes what was not installed.
func (r *Received) Close() error {
	r.Abort()
	return nil
}

// Restore replaces the state with a *Received one, unless the current state is at least as new. It compares the applied
// indexes of the two states, because raft's snapshot index also counts entries that the FSM never sees.
//
// Any other reader must be a snapshot stream that is not newer than the state; only its header is read. A failure stops
// the FSM, because the entries after the snapshot must not be applied to the old state.
func (f *FSM) Restore(r io.ReadCloser) error {
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	if err := f.writeAll(); err != nil {
		return err
	}
	if err := f.restore(r); err != nil {
		return f.stop(fmt.Errorf("snapshot: %w", err))
	}
	return nil
}

// restore installs a received state, or verifies that the current state already covers a snapshot stream. The caller
// holds applyMu.
func (f *FSM) restore(r io.ReadCloser) error {
	if wrapped, ok := r.(raft.ReadCloserWrapper); ok {
		r = wrapped.WrappedReadCloser()
	}
	if received, ok := r.(*Received); ok {
		return f.install(received)
	}
	info, err := store.PeekStream(bufio.NewReader(r))
	if err == nil && info.Index > f.Applied() {
		err = fmt.Errorf("the snapshot is at index %d, but the state is only at %d", info.Index, f.Applied())
	}
	return err
}

// install installs a received state. If the local state is at least as new, it is kept, but the sender's position is
// still recorded, because raft continues from there.
func (f *FSM) install(r *Received) error {
	if reached := max(r.Info().Index, f.Applied()); reached > r.At.Index {
		r.At.Received = reached
	}
	if r.Info().Index <= f.Applied() {
		f.setPosition(r.At)
		s, err := f.pinState()
		if err != nil {
			return err
		}
		defer s.Release()
		return s.commit(r.At)
	}
	if err := f.store.Install(r.Receiver, r.At.encode()); err != nil {
		return err
	}
	f.setPosition(r.At)
	return f.load()
}

// setPosition sets the position from which raft continues after a snapshot.
func (f *FSM) setPosition(at Position) {
	f.positionMu.Lock()
	defer f.positionMu.Unlock()
	f.position = at
}
