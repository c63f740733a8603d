package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/fsm"
	"github.com/cpnode/cpnode/internal/base/durable"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/store"
)

// A state that is corrupt or has diverged is replaced, but the raft log, term and vote are kept, so the node
// remains a valid voter. raft runs during the repair, while the state machine waits. node.json records each step, so
// that a repair survives a crash:
//  1. core.markStateCorrupt sets Corrupt, and the node stops. Corruption found at startup skips this step.
//  2. At startup, Replacing is set to the old state's snapshot position. The file is moved aside, an empty state is
//     opened, and core.missingState is set.
//  3. A state arrives: fetched from a member, sent by the leader as a snapshot, or rebuilt from the log. finishRepair
//     clears all three marks.

// damagedSuffix is appended to the name of the last damaged state file, which is kept for diagnosis.
const damagedSuffix = ".damaged"

// repair replaces a corrupt or diverged state with that of another node.
type repair struct {
	*core
	members *members
	// restoreMu is held while a received state is installed, so that a fetched state and a snapshot from raft are never
	// installed concurrently. It is taken before core.identityMu and the state machine's locks.
	restoreMu sync.Mutex
}

// openState opens the state file. If that is corrupt, or node.json marks it so, it opens an empty state instead and
// begins a repair.
func (r *repair) openState(dir string) (err error) {
	id := *r.identity.Load()
	path := filepath.Join(dir, datadir.StateFile)
	if id.Corrupt == "" {
		if r.store, err = store.Open(path, r.config.stateOptions()); !errors.Is(err, store.ErrCorrupt) {
			return err
		}
		id.Corrupt = err.Error()
	}
	r.logger.Error("replacing the state", "because", id.Corrupt)
	r.metrics.replacedAt.Set(unixSeconds(time.Now()))
	if err := r.moveStateAside(dir, &id); err != nil {
		return fmt.Errorf("replace the state: %w", err)
	}
	at, err := fsm.DecodePosition(id.Replacing.Position)
	if err != nil {
		return err
	}
	r.missingState.Store(&missingState{position: at, arrived: make(chan struct{})})
	r.store, err = store.Open(path, r.config.stateOptions())
	return err
}

// moveStateAside renames the state file, and removes its sync records.
func (r *repair) moveStateAside(dir string, id *datadir.Identity) error {
	path := filepath.Join(dir, datadir.StateFile)
	discard := func() error { return os.Remove(path) }
	// The snapshot position is saved in node.json before the files go, because raft needs it to continue its log. If it
	// is already saved, the current file is left from an interrupted repair. That one is deleted, so that it does not
	// overwrite the original damaged file.
	if id.Replacing == nil {
		rec, _, err := store.NewestRecord(path, math.MaxUint64)
		if err != nil {
			return err
		}
		id.Replacing = &datadir.Replacement{Position: rec.Part}
		if err := id.Save(dir); err != nil {
			return err
		}
		discard = func() error { return os.Rename(path, path+damagedSuffix) }
	}
	r.identity.Store(id)
	for _, err := range []error{discard(), os.Remove(filepath.Join(dir, datadir.RecordsFile))} {
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return durable.Sync(durable.Machine, dir)
}

// missingState describes a repair in progress.
type missingState struct {
	position  fsm.Position           // presented to raft as its snapshot until a state arrives
	arrived   chan struct{}          // closed when the state has arrived
	lastError atomic.Pointer[string] // why the last attempt to fetch it failed
}

// reason describes the repair, for status messages and errors.
func (m *missingState) reason() string {
	if why := m.lastError.Load(); why != nil {
		return "this node's state was corrupt and is being fetched from another node: " + *why
	}
	return "this node's state was corrupt and is being fetched from another node"
}

// checkStateAvailable returns NOT_CAUGHT_UP while the state is being replaced, and otherwise nil.
func (r *repair) checkStateAvailable() error {
	if m := r.missingState.Load(); m != nil {
		return ops.Errorf(ops.NotCaughtUp, "%s", m.reason())
	}
	return nil
}

// missingPosition returns the snapshot position of the state that is being replaced, or nil if there is no repair.
func (r *repair) missingPosition() *fsm.Position {
	if m := r.missingState.Load(); m != nil {
		return &m.position
	}
	return nil
}

// awaitState blocks while the state is being replaced. It returns errShuttingDown if the node stops first.
func (r *repair) awaitState() error {
	m := r.missingState.Load()
	if m == nil {
		return nil
	}
	select {
	case <-m.arrived:
		return nil
	case <-r.ctx.Done():
		return errShuttingDown
	}
}

// finishRepair ends the repair in progress, if any, and lets the state machine continue. node.json is updated first, or
// a restart would discard the new state.
func (r *repair) finishRepair() error {
	m := r.missingState.Load()
	if m == nil {
		return nil
	}
	if err := r.updateIdentity(func(id *datadir.Identity) {
		id.Corrupt = ""
		id.Replacing = nil
	}); err != nil {
		return err
	}
	if r.missingState.CompareAndSwap(m, nil) {
		r.logger.Info("the state has been repaired", "index", r.fsm.Applied())
		close(m.arrived)
	}
	return nil
}

const (
	refetchRetry = time.Second
	// refetchFullRetry is long because each try fills the disk that the log needs, and costs a sender its whole state.
	refetchFullRetry = time.Minute
)

// refetch obtains a state if it is missing, and returns when the repair is done or the node stops. It tries the other
// members in turn. A node without other members rebuilds the state from its log.
func (r *repair) refetch() {
	for m := r.missingState.Load(); m != nil; m = r.missingState.Load() {
		var problems []string
		others := r.otherServers(r.servers())
		full := false
		for _, s := range others {
			err := r.fetchState(s.ID, m)
			if err == nil || r.missingState.Load() == nil {
				return
			}
			problems = append(problems, fmt.Sprintf("%s: %v", peer.NameOf(s.ID), err))
			full = errors.Is(err, syscall.ENOSPC)
			if full {
				problems = append(problems, "free disk space for the state: "+datadir.StateFile+damagedSuffix+" may be moved elsewhere")
				break
			}
		}
		if len(others) == 0 {
			r.rebuildFromLog(m)
			return
		}
		why := strings.Join(problems, "; ")
		free := diskFree(r.config.DataDir)
		m.lastError.Store(&why)
		r.logLimiter.Say(why, func() { r.logger.Warn("cannot fetch the state yet", "why", why) })
		if r.pauseBeforeRetry(full, free) != nil {
			return
		}
	}
}

// pauseBeforeRetry waits refetchRetry. If the last attempt filled the disk, it waits until more than free bytes are
// available, for at most refetchFullRetry.
func (r *repair) pauseBeforeRetry(full bool, free int64) error {
	for range refetchFullRetry / refetchRetry {
		if err := sleep.For(r.ctx, refetchRetry); err != nil || !full || diskFree(r.config.DataDir) > free {
			return err
		}
	}
	return nil
}

// rebuildFromLog accepts the empty state, so that raft replays the whole log into it. If the log has been compacted,
// that is impossible, and the node stops.
func (r *repair) rebuildFromLog(m *missingState) {
	if m.position.Index > 0 {
		r.fail(fmt.Errorf("%w: the log begins after entry 1, and there is no other node to fetch the state from: "+
			"restore a backup with cpnode restore into an empty directory", store.ErrCorrupt))
		return
	}
	r.logger.Warn("rebuilding the state from the log")
	if err := r.finishRepair(); err != nil {
		r.fail(err)
	}
}

// stateRequest is the only request on a connection of peer.KindState. It and the stateResponse are each one frame of
// JSON. A response without an error is followed by the state, as a stream of Size bytes.
type stateRequest struct {
	Index uint64 `json:"index"` // the state must contain everything up to this index
}

type stateResponse struct {
	Error string `json:"error,omitempty"`
	Index uint64 `json:"index"`
	Size  int64  `json:"size"`
}

const stateFrameLimit = 64 << 10

// fetchState downloads the state from one member and installs it.
func (r *repair) fetchState(id raft.ServerID, m *missingState) error {
	ctx, cancel := context.WithTimeout(r.ctx, peer.Patience)
	defer cancel()
	dialed, err := r.members.dialMember(ctx, id, peer.KindState)
	if err != nil {
		return err
	}
	defer dialed.Close()
	defer context.AfterFunc(r.ctx, func() { dialed.Close() })()
	conn := peer.NewPatient(dialed.Conn)
	response, err := requestState(conn, m.position.Index)
	if err != nil {
		return err
	}
	r.logger.Info("fetching the state", "from", peer.NameOf(id), "index", response.Index, "bytes", response.Size)
	received, err := r.receiveState(&progressLog{core: r.core, from: conn, size: response.Size}, response.Size)
	if err != nil {
		return err
	}
	defer received.Abort()
	r.restoreMu.Lock()
	defer r.restoreMu.Unlock()
	if r.missingState.Load() != m { // raft has installed a snapshot meanwhile, and is no longer at m.position
		return nil
	}
	// The state is installed at the position that raft started with, so raft replays its log from there. The state may
	// be newer than that; the state machine skips the entries that it already contains.
	if err := r.fsm.Restore(&fsm.Received{Receiver: received, At: m.position}); err != nil {
		return err
	}
	return r.finishRepair()
}

// requestState sends a stateRequest, and returns the response if it announces a state that reaches index.
func requestState(conn net.Conn, index uint64) (response stateResponse, err error) {
	if err := writeJSON(conn, stateRequest{index}); err != nil {
		return response, err
	}
	switch err := readJSON(conn, stateFrameLimit, &response); {
	case err != nil:
		return response, err
	case response.Error != "":
		return response, errors.New(response.Error)
	case response.Index < index:
		return response, fmt.Errorf("it sent the state at entry %d, but %d is required", response.Index, index)
	}
	return response, nil
}

// receiveState writes size bytes of a state stream to disk, and verifies them.
func (r *repair) receiveState(from io.Reader, size int64) (*store.Receiver, error) {
	to, err := r.snapshots.Receive()
	if err != nil {
		return nil, err
	}
	if _, err := io.CopyN(to, from, size); err != nil {
		to.Abort()
		return nil, err
	}
	_, err = to.Finish()
	return to, err
}

// progressLog is a reader that logs its progress at a limited rate.
type progressLog struct {
	*core
	from       io.Reader
	size, done int64
}

// Read implements io.Reader.
func (p *progressLog) Read(b []byte) (int, error) {
	n, err := p.from.Read(b)
	p.done += int64(n)
	p.logLimiter.Say("fetching the state", func() { p.logger.Info("fetching the state", "bytes", p.done, "of", p.size) })
	return n, err
}
