package api

import (
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

const (
	backupMediaType = "application/octet-stream"
	backupPart      = 256 << 10
)

// openBackup is the state of this node, as good as a read's query asks; without one as it is.
func (s *Server) openBackup(r *http.Request, by *access.Identity) (*raftnode.Backup, error) {
	var asked raftnode.ReadInfo
	if r.URL.RawQuery != "" {
		read, err := protocol.ParseQuery(r.URL.RawQuery, false)
		if err != nil {
			return nil, err
		}
		if asked, err = s.embedded.node.View(r.Context(), read, func(*store.ReadTx) error { return nil }); err != nil {
			return nil, err
		}
	}
	b, err := s.embedded.node.Backup()
	if err != nil {
		return nil, err
	}
	err = s.embedded.demand(by, forAdministrators) // by the state that was waited for
	if err == nil && b.Index() < asked.AppliedIndex {
		err = ops.Errorf(ops.StorageFull, "the state file has no space for the newest entries; a stale backup omits them")
	}
	if err != nil {
		b.Release()
		return nil, err
	}
	s.embedded.guard.Audit(by, protocol.BackupName, r.URL.RawQuery, outcomeOK)
	return b, nil
}

// backup streams the state of this node. A stream that is cut short shows: its
// length is announced, and its end has a count and a hash.
func (s *Server) backup(w http.ResponseWriter, r *http.Request) {
	by := s.admit(w, r, forAdministrators) // it holds the hashes of passwords
	if by == nil {
		return
	}
	b, err := s.openBackup(r, by)
	if err != nil {
		e, foreseen := protocol.ErrorFor(err)
		if !foreseen {
			s.embedded.logger.Error("a backup failed", "error", err)
		}
		out, _ := protocol.AnswerFormat(r.Header, wire.JSON)
		s.embedded.backups.done(time.Now(), e.Code)
		send(w, out, failed(out, nil, e))
		return
	}
	defer b.Release()
	started := time.Now()
	h := w.Header()
	h.Set("Content-Type", backupMediaType)
	h.Set("Content-Length", strconv.FormatInt(b.Size(), 10))
	h.Set(protocol.HeaderAppliedIndex, strconv.FormatUint(b.Index(), 10))
	if _, err := b.WriteTo(&deadlineWriter{w, http.NewResponseController(w), protocol.BackupStall}); err != nil {
		s.embedded.logger.Warn("a backup was interrupted", "error", err)
		s.embedded.backups.done(started, ops.OutcomeUnknown)
		panic(http.ErrAbortHandler) // the connection too, so that the reader knows
	}
	s.embedded.backups.done(started, "")
}

// deadlineWriter gives each part of an answer its own time.
type deadlineWriter struct {
	to       io.Writer
	control  *http.ResponseController
	patience time.Duration // for one part, and until the next
}

func (p *deadlineWriter) Write(b []byte) (n int, err error) {
	for err == nil && n < len(b) {
		if err = p.control.SetWriteDeadline(time.Now().Add(p.patience)); err != nil {
			return n, err
		}
		var wrote int
		wrote, err = p.to.Write(b[n:min(len(b), n+backupPart)])
		n += wrote
	}
	return n, err
}
