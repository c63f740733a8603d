package engine

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"

	"github.com/cpnode/cpnode/store/internal/boltfile"
)

// ErrReceiving: another Receiver is active.
var ErrReceiving = errors.New("another state is being received")

// Receiver writes the state file of a snapshot stream to disk. It is not safe for concurrent use.
type Receiver struct {
	schema *Schema
	disk   disk
	path   string
	leave  func()   // releases path for the next Receiver; nil once called
	file   *os.File // nil once it is finished or aborted
	info   StreamInfo
	hash   hash.Hash
	state  [16]byte // digest of the received state, once verified

	head, tail []byte // as far as they were received
	wrote      int64  // bytes of the file
}

func newReceiver(path string, schema *Schema, d disk, leave func()) (*Receiver, error) {
	f, err := d.create(path)
	if err != nil {
		leave()
		return nil, err
	}
	return &Receiver{schema: schema, disk: d, path: path, leave: leave, file: f, hash: sha256.New()}, nil
}

// Write consumes the next bytes of the stream.
func (r *Receiver) Write(p []byte) (int, error) {
	whole := len(p)
	if missing := StreamHeaderSize - len(r.head); missing > 0 {
		n := min(missing, len(p))
		r.head, p = append(r.head, p[:n]...), p[n:]
		if n < missing {
			return whole, nil
		}
		var err error
		if r.info, err = decodeStreamHeader(r.head); err != nil {
			return 0, err
		}
		r.hash.Write(r.head)
	}
	if n := min(r.info.Size-r.wrote, int64(len(p))); n > 0 {
		if err := r.disk.writeAt(r.file, p[:n], r.wrote); err != nil {
			return 0, err
		}
		r.hash.Write(p[:n])
		r.wrote, p = r.wrote+n, p[n:]
	}
	if len(r.tail)+len(p) > StreamTrailerSize {
		return 0, fmt.Errorf("%w: trailing data", ErrStream)
	}
	r.tail = append(r.tail, p...)
	return whole, nil
}

// Finish verifies the stream's hash and every page and row of the file, then syncs the file and its directory. A
// stream that is corrupt, truncated or inconsistent with its header is ErrStream and leaves no file.
func (r *Receiver) Finish() (StreamInfo, error) {
	err := r.finish()
	if err == nil {
		err = r.disk.syncDir(r.path)
	}
	if err != nil {
		r.Abort()
		return StreamInfo{}, err
	}
	return r.info, nil
}

func (r *Receiver) finish() error {
	if len(r.tail) < StreamTrailerSize {
		return streamError(io.ErrUnexpectedEOF)
	}
	if !bytes.Equal(r.tail, r.hash.Sum(binary.BigEndian.AppendUint64(nil, uint64(r.info.Size)))) {
		return fmt.Errorf("%w: size or hash mismatch", ErrStream)
	}
	// The sender's own file may be corrupt.
	if err := r.verify(); err != nil {
		return err
	}
	if err := r.disk.sync(r.file); err != nil {
		return err
	}
	f := r.file
	r.file = nil
	return f.Close()
}

func (r *Receiver) verify() error {
	metas, problem, err := boltfile.LoadMetas(r.file)
	var v Verdict
	if err == nil && problem == "" {
		v, err = r.schema.Verify(r.file, metas)
		problem = v.Problem
	}
	switch {
	case err != nil:
		return err
	case problem != "":
		return fmt.Errorf("%w: %w: %s", ErrStream, ErrCorrupt, problem)
	case v.Version != r.schema.Version:
		return fmt.Errorf("%w: version %d, this release reads %d", ErrSchema, v.Version, r.schema.Version)
	case v.Index != r.info.Index || v.Term != r.info.Term:
		return fmt.Errorf("%w: announced index %d of term %d, holds index %d of term %d", ErrStream, r.info.Index, r.info.Term, v.Index, v.Term)
	}
	r.state = v.Digest
	return nil
}

// Abort discards what was received. It is idempotent, and does nothing after Install, when the path may belong to
// the next Receiver.
func (r *Receiver) Abort() {
	if r.leave == nil {
		return
	}
	if r.file != nil {
		_ = r.file.Close() // it is removed
		r.file = nil
	}
	_ = r.disk.remove(r.path) // the next one, or Open, removes what is left
	r.left()
}

func (r *Receiver) left() {
	r.leave()
	r.leave = nil
}

// Info is the stream's header. It is trustworthy after Finish.
func (r *Receiver) Info() StreamInfo { return r.info }

// Extract writes the state file in the stream r to path, which must not exist. See Receiver.Finish.
func Extract(r io.Reader, path string, schema *Schema) (StreamInfo, error) {
	to, err := newReceiver(path, schema, disk{}, func() {})
	if err != nil {
		return StreamInfo{}, err
	}
	if _, err := io.Copy(to, r); err != nil {
		to.Abort()
		return StreamInfo{}, err
	}
	return to.Finish()
}

// InstallPath is the temporary file that will replace path.
func InstallPath(path string) string { return path + ".install" }

// Receive begins to receive a snapshot. It returns ErrReceiving until the previous Receiver is installed or
// aborted. Any goroutine may call it.
func (e *Engine) Receive() (*Receiver, error) {
	if !e.receiving.CompareAndSwap(false, true) {
		return nil, ErrReceiving
	}
	leave := func() { e.receiving.Store(false) }
	if err := e.disk.remove(InstallPath(e.path)); err != nil {
		leave()
		return nil, err
	}
	return newReceiver(InstallPath(e.path), e.schema, e.disk, leave)
}

// Install replaces the state with the one that r has received and finished; part becomes Record.Part. A crash at
// any time leaves either the old or the new state, with its record. Earlier snapshots keep showing the old state.
// After an error the engine is closed, unless nothing was changed.
func (e *Engine) Install(r *Receiver, part []byte) error {
	e.committing.Lock()
	defer e.committing.Unlock()
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.db == nil {
		r.Abort()
		return ErrClosed
	}
	if err := e.failure(); err != nil {
		return err
	}
	if r.leave == nil {
		return errors.New("the received state was already installed or aborted")
	}
	if err := e.replace(Record{Index: r.info.Index, Term: r.info.Term, Part: part, digest: r.state}); err != nil {
		return err
	}
	r.left()
	return nil
}

// replace renames the temporary file over the open one, whose last record is kept.
func (e *Engine) replace(rec Record) (err error) {
	if e.records == nil {
		if err = e.disk.rename(InstallPath(e.path), e.path); err == nil {
			err = e.disk.syncDir(e.path)
		}
	} else {
		rec, err = e.putInPlace(rec)
	}
	// The old file may be unlinked now. It is closed in the background, once its snapshots are released.
	old, holders := e.db, e.holders
	e.db, e.file = nil, nil
	e.replaced = true
	e.recent.Store(e.emptyRecent())
	e.flushFailed.Store(false)
	e.lastRoom.Store(0)
	e.Unpin()
	e.retired.Go(func() {
		holders.Wait() // bbolt would wait on a mutex, which stalls simulated time
		_ = old.Close()
	})
	if err != nil {
		return err
	}
	if err := e.openFile(); err != nil {
		return err
	}
	return e.pinInstalled(rec)
}

// pinInstalled pins the installed state, whose record was written before the rename.
func (e *Engine) pinInstalled(rec Record) error {
	if e.records == nil {
		return nil
	}
	e.transactions.Add(1)
	p, err := e.point(nil)
	if err != nil {
		return err
	}
	if p.record.metas != rec.metas {
		p.Release()
		return errors.Join(ErrCorrupt, errors.New("the installed file is not the one that was recorded"))
	}
	e.pin(p, rec)
	p.Release()
	return nil
}
