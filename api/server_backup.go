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

// openBackup opens a snapshot of this node's state. If the request has read options, it first waits until the state satisfies them.
func (s *Server) openBackup(r *http.Request, identity *access.Identity) (*raftnode.Backup, error) {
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
	// The wait may have brought newer ACLs, so the permission is checked again.
	err = s.embedded.requireClusterPermission(identity, forAdministrators, r.URL.Path)
	if err == nil && b.Index() < asked.AppliedIndex {
		err = ops.Errorf(ops.StorageFull, "the state file has no space for the newest entries; a stale backup omits them")
	}
	if err != nil {
		b.Release()
		return nil, err
	}
	s.embedded.guard.Record(identity,
		access.AuditEvent{Kind: access.AuditRead, Action: protocol.BackupName, Details: r.URL.RawQuery, Outcome: access.AuditOK})
	return b, nil
}

// backup streams the state of this node. The client can detect a truncated stream, because its length is announced, and it ends with a
// count and a hash.
func (s *Server) backup(w http.ResponseWriter, r *http.Request) {
	// The state contains the hashes of passwords.
	identity := s.admit(w, r, forAdministrators)
	if identity == nil {
		return
	}
	b, err := s.openBackup(r, identity)
	if err != nil {
		e, expected := protocol.ErrorFor(err)
		if !expected {
			s.embedded.logger.Error("a backup failed", "error", err)
		}
		out, _ := protocol.AnswerFormat(r.Header, wire.JSON)
		s.embedded.backups.observe(time.Now(), e.Code)
		send(w, out, errorResponse(out, nil, e))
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
		s.embedded.backups.observe(started, ops.OutcomeUnknown)
		// The status has been sent, so only a broken connection can tell the client.
		panic(http.ErrAbortHandler)
	}
	s.embedded.backups.observe(started, "")
}

// deadlineWriter writes a long response in parts, each with its own deadline. A client that keeps reading can take any time in all, and
// one that stops is disconnected.
type deadlineWriter struct {
	to      io.Writer
	control *http.ResponseController
	// timeout is the time for one part, including the pause before the next.
	timeout time.Duration
}

// Write writes b in pieces of at most backupPart bytes, and renews the connection's write deadline before each.
func (p *deadlineWriter) Write(b []byte) (n int, err error) {
	for err == nil && n < len(b) {
		if err = p.control.SetWriteDeadline(time.Now().Add(p.timeout)); err != nil {
			return n, err
		}
		var wrote int
		wrote, err = p.to.Write(b[n:min(len(b), n+backupPart)])
		n += wrote
	}
	return n, err
}
