package store

import (
	"bufio"
	"io"

	"github.com/cpnode/cpnode/store/internal/boltfile"
	"github.com/cpnode/cpnode/store/internal/engine"
)

// This file exports the parts of the storage engine that callers need.

// Errors that Open, transactions and snapshot streams wrap.
var (
	// errLocked: another process has the file open.
	errLocked = engine.ErrLocked
	// ErrSchema: the file was written by a release with another layout.
	ErrSchema = engine.ErrSchema
	// ErrClosed: the store was closed.
	ErrClosed = engine.ErrClosed
	// ErrCorrupt: the file holds data that this package would not have written. The node must be rebuilt.
	ErrCorrupt = engine.ErrCorrupt
	// ErrSync: fsync failed, so the page cache cannot be trusted and the store accepts no more writes.
	ErrSync = engine.ErrSync
	// ErrStream: the input is not a snapshot stream, or is corrupt or truncated.
	ErrStream = engine.ErrStream
	// ErrReceiving: another Receiver is active.
	ErrReceiving = engine.ErrReceiving
	// ErrPagesInUse: a reader, a snapshot or the recovery point may still need a free page.
	ErrPagesInUse = engine.ErrPagesInUse
)

// NoSpace reports whether err is due to a full disk or to Options.MaxBytes. The transaction was then
// rolled back and may be retried. A failed sync never counts: its data may be lost.
func NoSpace(err error) bool { return engine.NoSpace(err) }

// SyncMode selects when the state is synced to disk.
type SyncMode = engine.SyncMode

const (
	// SyncAlways syncs every transaction.
	SyncAlways = engine.SyncAlways
	// SyncInterval syncs at every committed Point. After a machine crash the state is rolled back to it.
	SyncInterval = engine.SyncInterval
	// SyncNever keeps no sync records, so a machine crash can corrupt the file. It suits disposable states.
	SyncNever = engine.SyncNever
)

type (
	// Stats are the size and the free pages of the file.
	Stats = engine.Stats
	// Point is a pinned state. Commit makes it the recovery point; Release discards it.
	Point = engine.Point
	// Record identifies the state that is durable: its Index, its Term and the caller's Part.
	Record = engine.Record
	// Snapshot is a pinned state that is read as a stream. It must be released.
	Snapshot = engine.Snapshot
	// Receiver is an io.Writer for an incoming snapshot stream. Finish verifies the stream, and Abort discards it.
	Receiver = engine.Receiver
	// StreamInfo is the header of a snapshot stream: Index, Term and the Size of the file.
	StreamInfo = engine.StreamInfo
	// Change is one file system operation, as Options.Watch sees it.
	Change = engine.Change
	// DiskOp is the kind of a Change.
	DiskOp = engine.DiskOp
)

// MaxPart is the largest size of Record.Part, in bytes.
const MaxPart = engine.MaxPart

// The kinds of Change. The creation of a database shows only as an OpCreate and an OpSync.
const (
	OpWrite   = engine.OpWrite
	OpSync    = engine.OpSync
	OpCreate  = engine.OpCreate
	OpRename  = engine.OpRename
	OpRemove  = engine.OpRemove
	OpSyncDir = engine.OpSyncDir
	OpOpenDB  = engine.OpOpenDB
)

// BootID returns the kernel's ID of the current boot, or "" if it is unknown.
func BootID() string { return engine.BootID() }

// NewestRecord reads the newest sync record of the state file at path whose index is at most index;
// ok reports whether there is one. It changes nothing and takes no lock.
func NewestRecord(path string, index uint64) (rec Record, ok bool, err error) {
	return engine.NewestRecord(path, index)
}

// CheckPages reads every reachable page of a bbolt file, such as the state or the Raft log, and
// describes the first corrupt one. problem is empty if there is none.
func CheckPages(path string) (problem string, err error) { return boltfile.Check(path) }

// IsStream reports whether head is the beginning of a snapshot stream.
func IsStream(head []byte) bool { return engine.IsStream(head) }

// PeekStream decodes the header of the stream in r without consuming it.
func PeekStream(r *bufio.Reader) (StreamInfo, error) { return engine.PeekStream(r) }

// CopyStream copies a snapshot stream to w and verifies its header, size and hash, but not the state in
// it. A corrupt or truncated stream is ErrStream. After an error the output must not be used.
func CopyStream(w io.Writer, r io.Reader) (StreamInfo, error) { return engine.CopyStream(w, r) }

// Extract writes the state file in the stream r to path, which must not exist, verifies every page and
// row, and syncs it. A corrupt or truncated stream is ErrStream and leaves no file.
func Extract(r io.Reader, path string) (StreamInfo, error) { return engine.Extract(r, path, schema) }
