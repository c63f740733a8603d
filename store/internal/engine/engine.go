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
	// SyncInterval syncs with every committed Point, to which the state goes back
	// when the machine has crashed.
	SyncInterval
	// SyncNever keeps no records: a crash of the machine, not of the process, can
	// tear the file. It is for states that can be made again.
	SyncNever
)

// NoSpace says whether err is for want of space, on the disk or under MaxBytes. The
// transaction is then undone, and may be tried again. A sync that failed, for whatever
// reason, is not tried again: what it was to write may be gone.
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

// Engine is an open state file. View may be called from any goroutine; Update
// calls are serialised.
type Engine struct {
	path     string
	schema   *Schema
	verifier Verifier
	options  Options
	disk     disk
	boot     string
	records  *recordFile // nil with SyncNever

	// committing is held by what writes records: commits of points, Install, Close.
	committing sync.Mutex
	pinned     *held     // of the newest record: keeps its pages
	pinnedDB   *bbolt.DB // that the newest record is of
	closed     bool      // after the farewell no record is written
	committed  atomic.Uint64
	record     atomic.Pointer[Record]

	// mu is held shared by every transaction and exclusively by Install and
	// Close, which replace or drop db.
	mu      sync.RWMutex
	db      *bbolt.DB
	file    *os.File        // of db
	holders *sync.WaitGroup // of db: transactions that are held

	// writing is held by the one write transaction and by what must not see half of it.
	writing  sync.Mutex
	replaced bool // the file was replaced since the last write transaction began
	recent   atomic.Pointer[recent]

	// filing is held, after writing, by the one transaction that changes the file, and by what must not see half of it.
	filing       sync.Mutex
	sealed       arena.Arena // rows with their checksums, which bbolt keeps until it commits
	transactions atomic.Uint64
	stuck        atomic.Bool  // the frozen table could not be written
	lastRoom     atomic.Int64 // after the last table that was written to this file
	broken       atomic.Pointer[error]

	receiving atomic.Bool    // by the one Receiver there is
	retired   sync.WaitGroup // files that Install replaced and snapshots still hold
}

const (
	// DefaultLockTimeout bounds the wait for the file lock.
	DefaultLockTimeout = 2 * time.Second
	defaultMmapBytes   = 64 << 30
)

// Open opens the state file at path, and makes an empty one (with its
// directory's entry on disk) when there is none. A file that was not closed before
// the machine went down is set back to the newest record that verifies; ErrCorrupt
// says that there is none, or that the file is damaged in another way.
func Open(path string, schema *Schema, verifier Verifier, options Options) (*Engine, error) {
	e := &Engine{path: path, schema: schema, verifier: verifier, options: options, disk: disk{options.Watch}}
	e.recent.Store(e.emptyRecent())
	if options.Buffer && options.Sync != SyncInterval {
		return nil, errors.New("Buffer: needs SyncInterval")
	}
	if options.Sync == SyncNever {
		if err := e.openAlone(); err != nil {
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

// openAlone opens a file without records.
func (e *Engine) openAlone() error {
	if err := e.openFile(); err != nil {
		return err
	}
	// Under the lock of the state file nobody else is writing this one.
	if err := e.disk.remove(InstallPath(e.path)); err != nil {
		return errors.Join(err, e.db.Close())
	}
	return nil
}

// openDB opens a state file, and the same file for reading.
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
	// Growing in steps would sync the file within a transaction. Without, each
	// write at the end grows it, and the sync of a point makes its size durable.
	b.NoGrowSync = o.Sync == SyncInterval
	// The free list is rebuilt by a scan on open instead of being written with
	// every commit; the hash map finds runs of pages in constant time.
	b.NoFreelistSync = true
	b.FreelistType = bbolt.FreelistMapType
	b.InitialMmapSize = cmp.Or(o.InitialMmapBytes, defaultMmapBytes)
	b.MaxSize = o.MaxBytes
	if o.Sync == SyncInterval {
		// To map the file anew bbolt waits for all readers, and the pinned one would
		// wait for the transaction: the file must never outgrow the mapping.
		b.InitialMmapSize = max(b.InitialMmapSize, o.MaxBytes)
		b.MaxSize = cmp.Or(b.MaxSize, b.InitialMmapSize)
	}
	return &b
}

// Path is the file's path.
func (e *Engine) Path() string { return e.path }

// DB is the open bbolt database, for tests that inspect or corrupt it.
func (e *Engine) DB() *bbolt.DB { return e.db }

// Close waits for transactions, and for snapshots to be released, records that the
// file is whole, and closes it. It is idempotent.
func (e *Engine) Close() error {
	defer e.retired.Wait()
	e.committing.Lock()
	e.mu.Lock()
	e.closed = true
	var err error
	if e.db != nil {
		err = e.farewell()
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
		holders.Wait() // who holds a snapshot may need what was locked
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

// Stats are figures of the file for metrics.
type Stats struct {
	FileBytes int64
	PageBytes int64
	FreePages int64 // of the file, for use by later transactions
}

// Stats is the present size of the file and what of it is free.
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
