package engine

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/cpnode/cpnode/store/internal/arena"
)

// Errors that Open and the transactions wrap.
var (
	// ErrLocked: another process has the file open.
	ErrLocked = errors.New("state file is in use by another process")
	// ErrSchema: the file was written by a release with another layout.
	ErrSchema = errors.New("state file has a layout that this release does not know")
	// ErrCorrupt: the file holds data that this package would not have written.
	ErrCorrupt = errors.New("state file is damaged")
	// ErrClosed: the store was closed.
	ErrClosed = errors.New("store is closed")
)

// SyncMode says when the state is synced to disk.
type SyncMode int

const (
	// SyncAlways syncs with every transaction.
	SyncAlways SyncMode = iota
	// SyncInterval syncs at every committed Point. After a machine crash the state is rolled back to it.
	SyncInterval
	// SyncNever keeps no sync records, so a machine crash can corrupt the file.
	SyncNever
)

// NoSpace reports whether err is due to a full disk or to MaxBytes, so that the transaction may be retried. A
// failed sync never counts: its data may be lost.
func NoSpace(err error) bool {
	if errors.Is(err, ErrSync) {
		return false
	}
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, bolterrors.ErrMaxSizeReached)
}

// Options configure an Engine. store.Options documents the fields.
type Options struct {
	Sync             SyncMode
	Buffer           bool
	BootID           func() string
	LockTimeout      time.Duration
	InitialMmapBytes int
	MaxBytes         int
	Watch            func(Change) error
}

func (o *Options) lockTimeout() time.Duration { return cmp.Or(o.LockTimeout, DefaultLockTimeout) }

// Engine is an open state file. Read transactions run concurrently; write transactions are serialised.
type Engine struct {
	path     string
	schema   *Schema
	verifier Verifier
	options  Options
	disk     disk
	boot     string
	records  *recordFile // nil with SyncNever

	// committing is held to write sync records: by Point.Commit, Install and Close.
	committing sync.Mutex
	pinned     *held     // protects the pages of the newest record
	pinnedDB   *bbolt.DB // the database of the newest record
	closed     bool      // no record is written after Close
	committed  atomic.Uint64
	record     atomic.Pointer[Record]

	// mu is held shared by every transaction and exclusively by Install and
	// Close, which replace or drop db.
	mu      sync.RWMutex
	db      *bbolt.DB
	file    *os.File        // of db
	holders *sync.WaitGroup // counts the held transactions of db

	// writing is held by the write transaction, and to exclude it.
	writing  sync.Mutex
	replaced bool // the file was replaced since the last write transaction began
	recent   atomic.Pointer[recent]

	// flushing is held to write the file, and to exclude that. Lock it after writing.
	flushing     sync.Mutex
	sealed       arena.Arena // rows with their checksums, which bbolt keeps until it commits
	transactions atomic.Uint64
	flushFailed  atomic.Bool  // the last flush failed
	lastRoom     atomic.Int64 // Room after the last flush to this file
	broken       atomic.Pointer[error]

	receiving atomic.Bool    // a Receiver is active
	retired   sync.WaitGroup // files that Install replaced and snapshots still hold
}

const (
	// DefaultLockTimeout bounds the wait for the file lock.
	DefaultLockTimeout = 2 * time.Second
	defaultMmapBytes   = 64 << 30
)

// Open opens the state file at path, and durably creates an empty one if there is none. After a machine crash it
// rolls the file back to the newest record that verifies, or returns ErrCorrupt.
func Open(path string, schema *Schema, verifier Verifier, options Options) (*Engine, error) {
	e := &Engine{path: path, schema: schema, verifier: verifier, options: options, disk: disk{options.Watch}}
	e.recent.Store(e.emptyRecent())
	if options.Buffer && options.Sync != SyncInterval {
		return nil, errors.New("Buffer: needs SyncInterval")
	}
	if options.Sync == SyncNever {
		if err := e.openUnrecorded(); err != nil {
			return nil, err
		}
		return e, nil
	}
	e.boot = BootID()
	if options.BootID != nil {
		e.boot = options.BootID()
	}
	if err := e.openRecorded(); err != nil {
		return nil, errors.Join(err, e.closeFiles())
	}
	return e, nil
}

// openUnrecorded opens a file without sync records.
func (e *Engine) openUnrecorded() error {
	if err := e.openFile(); err != nil {
		return err
	}
	// The lock on the state file also excludes other writers of this one.
	if err := e.disk.remove(InstallPath(e.path)); err != nil {
		return errors.Join(err, e.db.Close())
	}
	return nil
}

// openDB opens a state file, and also returns bbolt's file handle for reading pages.
func openDB(path string, schema *Schema, options Options) (*bbolt.DB, *os.File, error) {
	var file *os.File
	o := BoltOptions(options)
	o.OpenFile = func(path string, flag int, mode os.FileMode) (_ *os.File, err error) {
		file, err = os.OpenFile(path, flag, mode)
		return file, err
	}
	db, err := bbolt.Open(path, 0o600, o)
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, nil, fmt.Errorf("%w: %s", ErrLocked, path)
	case errors.Is(err, bolterrors.ErrInvalid), errors.Is(err, bolterrors.ErrChecksum), errors.Is(err, bolterrors.ErrVersionMismatch):
		return nil, nil, fmt.Errorf("%w: %s: %w", ErrCorrupt, path, err)
	case err != nil:
		return nil, nil, fmt.Errorf("open state file: %w", err)
	}
	if err := schema.Prepare(db); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("%s: %w", path, err), db.Close())
	}
	return db, file, nil
}

// BoltOptions are the options that the state file is opened with.
func BoltOptions(o Options) *bbolt.Options {
	b := *bbolt.DefaultOptions
	b.Timeout = o.lockTimeout()
	b.NoSync = o.Sync != SyncAlways
	// Growing in steps would sync the file within a transaction. Instead writes extend it, and each sync point
	// makes its size durable.
	b.NoGrowSync = o.Sync == SyncInterval
	// The free list is rebuilt by a scan on open instead of being written with
	// every commit; the hash map finds runs of pages in constant time.
	b.NoFreelistSync = true
	b.FreelistType = bbolt.FreelistMapType
	b.InitialMmapSize = cmp.Or(o.InitialMmapBytes, defaultMmapBytes)
	b.MaxSize = o.MaxBytes
	if o.Sync == SyncInterval {
		// To remap the file bbolt waits for all readers, which would deadlock with the pinned one. The file must
		// therefore never outgrow the mapping.
		b.InitialMmapSize = max(b.InitialMmapSize, o.MaxBytes)
		b.MaxSize = cmp.Or(b.MaxSize, b.InitialMmapSize)
	}
	return &b
}

// Path is the file's path.
func (e *Engine) Path() string { return e.path }

// DB is the open bbolt database, for tests that inspect or corrupt it.
func (e *Engine) DB() *bbolt.DB { return e.db }

// Close waits for transactions and snapshots, records a clean shutdown, and closes the file. It is idempotent.
func (e *Engine) Close() error {
	defer e.retired.Wait()
	e.committing.Lock()
	e.mu.Lock()
	e.closed = true
	var err error
	if e.db != nil {
		err = e.recordShutdown()
	}
	e.Unpin()
	last := Engine{db: e.db, records: e.records}
	holders := e.holders
	e.db, e.file, e.records = nil, nil, nil
	e.retired.Add(1)
	defer e.retired.Done()
	e.mu.Unlock()
	e.committing.Unlock()
	if last.db != nil {
		holders.Wait() // without the locks, which a snapshot's holder may need
	}
	return errors.Join(err, last.closeFiles())
}

// closeFiles closes what Open opened.
func (e *Engine) closeFiles() error {
	e.Unpin()
	var errs []error
	if e.db != nil {
		errs = append(errs, e.db.Close())
	}
	if e.records != nil {
		errs = append(errs, e.records.Close())
	}
	e.db, e.file, e.records = nil, nil, nil
	return errors.Join(errs...)
}

// Stats describe the file, for metrics.
type Stats struct {
	FileBytes int64
	PageBytes int64
	FreePages int64 // reusable by later transactions
}

// Stats reports the size of the file and its free pages.
func (e *Engine) Stats() (Stats, error) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	if e.db == nil {
		return Stats{}, ErrClosed
	}
	info, err := os.Stat(e.path)
	if err != nil {
		return Stats{}, err
	}
	b := e.db.Stats()
	return Stats{FileBytes: info.Size(), PageBytes: int64(e.db.Info().PageSize), FreePages: int64(b.FreePageN + b.PendingPageN)}, nil
}
