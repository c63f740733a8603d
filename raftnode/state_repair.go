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
	"github.com/cpnode/cpnode/internal/durable"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/store"
)

// A state that is damaged, or not what the others have, is replaced alone: raft's
// log and votes stay. raft runs meanwhile, and the state machine waits.

// damagedSuffix is added to the name of the last damaged state file.
const damagedSuffix = ".damaged"

// repair replaces a state that must not be used by another node's.
type repair struct {
	*core
	members   *members
	restoring sync.Mutex // held while a received state is put in place
}

// openState opens the state, or an empty one in place of one that must not be used.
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
	r.missing.Store(&missingState{position: at, there: make(chan struct{})})
	r.store, err = store.Open(path, r.config.stateOptions())
	return err
}

// moveStateAside takes the state file and its records away, after node.json says so. What
// is there when node.json says so already is an earlier attempt.
func (r *repair) moveStateAside(dir string, id *datadir.Identity) error {
	path := filepath.Join(dir, datadir.StateFile)
	away := func() error { return os.Remove(path) }
	if id.Replacing == nil {
		rec, _, err := store.NewestRecord(path, math.MaxUint64)
		if err != nil {
			return err
		}
		id.Replacing = &datadir.Replacement{Position: rec.Part}
		if err := id.Save(dir); err != nil {
			return err
		}
		away = func() error { return os.Rename(path, path+damagedSuffix) }
	}
	r.identity.Store(id)
	for _, err := range []error{away(), os.Remove(filepath.Join(dir, datadir.RecordsFile))} {
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return durable.Sync(durable.Machine, dir)
}

// missingState is a state that is not there yet.
type missingState struct {
	position fsm.Position  // raft's snapshot until there is a state
	there    chan struct{} // closed when there is one
	why      atomic.Pointer[string]
}

// reason says what the node waits for.
func (m *missingState) reason() string {
	if why := m.why.Load(); why != nil {
		return "this node's state was corrupt and is being fetched from another node: " + *why
	}
	return "this node's state was corrupt and is being fetched from another node"
}

// stateHere is an error while there is no state to read.
func (r *repair) stateHere() error {
	if m := r.missing.Load(); m != nil {
		return ops.Errorf(ops.NotCaughtUp, "%s", m.reason())
	}
	return nil
}

// instead is the position of the missing state, nil when there is one.
func (r *repair) instead() *fsm.Position {
	if m := r.missing.Load(); m != nil {
		return &m.position
	}
	return nil
}

// awaitState waits for the state, or until the node stops.
func (r *repair) awaitState() error {
	m := r.missing.Load()
	if m == nil {
		return nil
	}
	select {
	case <-m.there:
		return nil
	case <-r.ctx.Done():
		return errShuttingDown
	}
}

// stateArrived lets entries be applied, once node.json says that the state is good.
func (r *repair) stateArrived() error {
	m := r.missing.Load()
	if m == nil {
		return nil
	}
	if err := r.note(func(id *datadir.Identity) {
		id.Corrupt = ""
		id.Replacing = nil
	}); err != nil {
		return err
	}
	if r.missing.CompareAndSwap(m, nil) {
		r.logger.Info("the state has been repaired", "index", r.fsm.Applied())
		close(m.there)
	}
	return nil
}

const (
	refetchRetry = time.Second
	// refetchFullRetry is long because each try fills the disk that the log needs, and costs a sender its whole state.
	refetchFullRetry = time.Minute
)

// refetch gets the state from another member, if it is missing. A node without other
// members rebuilds it from its log, if that is whole.
func (r *repair) refetch() {
	for m := r.missing.Load(); m != nil; m = r.missing.Load() {
		var problems []string
		others := r.others(r.servers())
		full := false
		for _, s := range others {
			err := r.fetchState(s.ID, m)
			if err == nil || r.missing.Load() == nil {
				return
			}
			problems = append(problems, fmt.Sprintf("%s: %v", peer.NameOf(s.ID), err))
			if full = errors.Is(err, syscall.ENOSPC); full {
				problems = append(problems, "free disk space for the state: "+datadir.StateFile+damagedSuffix+" may be moved elsewhere")
				break
			}
		}
		if len(others) == 0 {
			r.rebuild(m)
			return
		}
		why := strings.Join(problems, "; ")
		free := diskFree(r.config.DataDir)
		m.why.Store(&why)
		r.quiet.Say(why, func() { r.logger.Warn("cannot fetch the state yet", "why", why) })
		if r.pause(full, free) != nil {
			return
		}
	}
}

// pause waits for the next try: after a full disk, until more is free than was.
func (r *repair) pause(full bool, free int64) error {
	for range refetchFullRetry / refetchRetry {
		if err := sleep.For(r.ctx, refetchRetry); err != nil || !full || diskFree(r.config.DataDir) > free {
			return err
		}
	}
	return nil
}

// rebuild applies the whole log to an empty state.
func (r *repair) rebuild(m *missingState) {
	if m.position.Index > 0 {
		r.fail(fmt.Errorf("%w: the log begins after entry 1, and there is no other node to fetch the state from: "+
			"restore a backup with cpnode restore into an empty directory", store.ErrCorrupt))
		return
	}
	r.logger.Warn("rebuilding the state from the log")
	if err := r.stateArrived(); err != nil {
		r.fail(err)
	}
}

// A connection of peer.KindState carries one request and one answer, each a frame of
// JSON, and after an answer without an error the state as a stream of its size.
type stateRequest struct {
	Index uint64 `json:"index"` // the state must have this entry
}

type stateAnswer struct {
	Error string `json:"error,omitempty"`
	Index uint64 `json:"index"`
	Size  int64  `json:"size"`
}

const stateFrameLimit = 64 << 10

// fetchState fetches the state from one member and puts it in place. Its position
// is the one that raft began with, so raft's log goes on from there; what the state
// has beyond is skipped.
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
	said, err := askState(conn, m.position.Index)
	if err != nil {
		return err
	}
	r.logger.Info("fetching the state", "from", peer.NameOf(id), "index", said.Index, "bytes", said.Size)
	received, err := r.receiveState(&progressLog{core: r.core, from: conn, size: said.Size}, said.Size)
	if err != nil {
		return err
	}
	defer received.Abort()
	r.restoring.Lock()
	defer r.restoring.Unlock()
	if r.missing.Load() != m { // raft has installed one, and stands elsewhere in its log
		return nil
	}
	if err := r.fsm.Restore(&fsm.Received{Receiver: received, At: m.position}); err != nil {
		return err
	}
	return r.stateArrived()
}

func askState(conn net.Conn, index uint64) (said stateAnswer, err error) {
	if err := writeJSON(conn, stateRequest{index}); err != nil {
		return said, err
	}
	switch err := readJSON(conn, stateFrameLimit, &said); {
	case err != nil:
		return said, err
	case said.Error != "":
		return said, errors.New(said.Error)
	case said.Index < index:
		return said, fmt.Errorf("it sent the state at entry %d, but %d is required", said.Index, index)
	}
	return said, nil
}

// receiveState writes a stream to disk and checks it.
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

// progressLog says now and then how far a stream is.
type progressLog struct {
	*core
	from       io.Reader
	size, done int64
}

// Read implements io.Reader.
func (p *progressLog) Read(b []byte) (int, error) {
	n, err := p.from.Read(b)
	p.done += int64(n)
	p.quiet.Say("fetching the state", func() { p.logger.Info("fetching the state", "bytes", p.done, "of", p.size) })
	return n, err
}
