package engine

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/cpnode/cpnode/store/internal/boltfile"
)

// Snapshot streams one state, which a read transaction pins until Release or Detach. Pages freed meanwhile are not
// reused. One goroutine may read it; others may call Detach and Release.
type Snapshot struct {
	info  StreamInfo
	dir   string
	file  *os.File
	metas boltfile.MetaPages

	mu    sync.Mutex
	tx    *held    // nil once it is detached or released
	spill *os.File // holds the rest, once it is detached
	front *bytes.Reader
	pages io.Reader // of the file after the front
	left  int64     // bytes of front and pages that were not read yet
	hash  hash.Hash
	end   *bytes.Reader // trailer, once all before it was read
}

// Snapshot pins the current state, except for buffered transactions that do not fit the disk. It copies nothing.
// The caller must release it; until then Close blocks.
func (e *Engine) Snapshot() (*Snapshot, error) {
	if err := e.WriteAll(); err != nil && !NoSpace(err) {
		return nil, err
	}
	p, err := e.Point(nil)
	if err != nil {
		return nil, err
	}
	pages, problem := p.record.metas.Standalone()
	if problem != "" {
		p.Release()
		return nil, errors.Join(ErrCorrupt, errors.New(problem))
	}
	info := StreamInfo{Index: p.record.Index, Term: p.record.Term, Size: p.tx.Size()}
	front := append(StreamHeader(info), pages...)
	return &Snapshot{
		info: info, dir: filepath.Dir(e.path), tx: p.tx, file: p.file, metas: p.record.metas,
		front: bytes.NewReader(front), pages: io.NewSectionReader(p.file, int64(len(pages)), info.Size-int64(len(pages))),
		left: StreamHeaderSize + info.Size, hash: sha256.New(),
	}, nil
}

// Index is that of the last log entry applied to the state.
func (s *Snapshot) Index() uint64 { return s.info.Index }

// Term is that of the last log entry applied to the state.
func (s *Snapshot) Term() uint64 { return s.info.Term }

// Size is the length of the stream.
func (s *Snapshot) Size() int64 { return StreamHeaderSize + s.info.Size + StreamTrailerSize }

// Read reads the stream: header, state file, trailer.
func (s *Snapshot) Read(p []byte) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.tx == nil && s.spill == nil:
		return 0, ErrClosed
	case s.end != nil:
		return s.end.Read(p)
	case s.front.Len() > 0:
		n, err = s.front.Read(p)
	default:
		n, err = s.pages.Read(p[:min(int64(len(p)), s.left)])
	}
	s.hash.Write(p[:n])
	if s.left -= int64(n); s.left == 0 {
		trailer := binary.BigEndian.AppendUint64(make([]byte, 0, StreamTrailerSize), uint64(s.info.Size))
		s.end = bytes.NewReader(s.hash.Sum(trailer))
		return n, nil
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF // the file is shorter than its meta page says
	}
	return n, err
}

// WriteTo writes the unread rest of the stream.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	return io.Copy(w, struct{ io.Reader }{s}) // hides this method from io.Copy
}

// Detach copies the unread rest to an unlinked file beside the state and ends the read transaction, so that a slow
// reader pins no pages.
func (s *Snapshot) Detach() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tx == nil {
		return nil
	}
	f, err := os.CreateTemp(s.dir, "state.send-*")
	if err != nil {
		return err
	}
	// Unlink first, so that a process killed while copying leaves no file.
	if err := os.Remove(f.Name()); err != nil {
		return errors.Join(err, f.Close())
	}
	size, err := io.Copy(f, s.pages)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	s.spill, s.pages = f, io.NewSectionReader(f, 0, size)
	s.unpin()
	return nil
}

func (s *Snapshot) unpin() {
	if s.tx != nil {
		s.tx.release()
		s.tx = nil
	}
}

// Release frees the snapshot. It is idempotent.
func (s *Snapshot) Release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unpin()
	if s.spill != nil {
		_ = s.spill.Close() // it has no name and was only read
		s.spill = nil
	}
}
