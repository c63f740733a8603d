package store

import (
	"time"

	"go.etcd.io/bbolt"

	"github.com/cpnode/cpnode/store/internal/arena"
	"github.com/cpnode/cpnode/store/internal/engine"
)

// Options configures Open. The zero value gives a durable store.
type Options struct {
	Sync SyncMode
	// Buffer keeps committed transactions in memory, where readers see them, until WriteFrozen, WriteAll or Close is
	// called or the buffer is full. They are lost if the process dies, and a Point does not include them. It requires
	// SyncInterval.
	Buffer bool
	// Child verifies files that a crash of the machine may have torn.
	Child Child
	// BootID overrides the ID of the machine's current boot, for tests.
	BootID func() string
	// LockTimeout bounds the wait for the file's lock; 0 is two seconds.
	LockTimeout time.Duration
	// InitialMmapBytes is address space, not memory: large enough, and readers
	// never wait for the file to be mapped again. 0 is 64 GiB. With SyncInterval the
	// file cannot grow beyond it, or beyond MaxBytes if that is more.
	InitialMmapBytes int
	// MaxBytes is the size the file may grow to; 0 is no bound.
	MaxBytes int

	// Watch, for tests and simulators, is called before each change to the files, and can make it fail by returning an
	// error. It may be called from any goroutine, and must not block.
	Watch func(Change) error
}

// Store is an open state file. It is safe for concurrent use: any number of reads run beside at most one write
// transaction.
type Store struct {
	engine *engine.Engine

	// These need no lock of their own, because only the open write transaction uses them.
	arena arena.Arena
	cache cache
}

// Open opens the state file at path, and durably creates an empty one if there is none. A file that was
// open when the machine crashed is rolled back to the newest sync record that verifies. ErrCorrupt
// means that no record does, or that the file is corrupt in another way.
func Open(path string, o Options) (*Store, error) {
	e, err := engine.Open(path, schema, childVerifier{o.Child}, engine.Options{
		Sync: o.Sync, Buffer: o.Buffer, BootID: o.BootID, LockTimeout: o.LockTimeout,
		InitialMmapBytes: o.InitialMmapBytes, MaxBytes: o.MaxBytes, Watch: o.Watch,
	})
	if err != nil {
		return nil, err
	}
	return &Store{engine: e}, nil
}

// Path returns the path of the state file.
func (s *Store) Path() string { return s.engine.Path() }

// Close waits for transactions to end and snapshots to be released, records a clean shutdown,
// and closes the file. It is idempotent.
func (s *Store) Close() error { return s.engine.Close() }

// Stats reports the size of the file and its free pages.
func (s *Store) Stats() (Stats, error) { return s.engine.Stats() }

// Room returns how many more bytes the state may use before the file reaches Options.MaxBytes, free pages included. It
// can be negative, and is very large if there is no limit or the store is closed.
func (s *Store) Room() int64 { return s.engine.Room() }

// Buffered reports about how many committed bytes are not yet in the file, and whether a flush is due.
func (s *Store) Buffered() (bytes int, due bool) { return s.engine.Buffered() }

// Freeze closes the buffer of committed transactions for WriteFrozen and starts a new one, unless a frozen buffer exists already.
func (s *Store) Freeze() { s.engine.Freeze() }

// WriteFrozen writes the frozen buffer to the file, concurrently with transactions and reads. After an error that
// satisfies NoSpace nothing is lost, and no write transaction begins until there is space.
func (s *Store) WriteFrozen() error { return s.engine.WriteFrozen() }

// WriteAll flushes all committed transactions to the file. It waits for the open write transaction.
func (s *Store) WriteAll() error { return s.engine.WriteAll() }

// Point pins the state in the file between two transactions; it copies and syncs nothing. at, unless
// nil, is called with that state's Meta before another transaction can reach the file.
func (s *Store) Point(at func(Meta)) (*Point, error) {
	if at == nil {
		return s.engine.Point(nil)
	}
	return s.engine.Point(func(btx *bbolt.Tx) error {
		meta, err := readMeta(btx)
		if err == nil {
			at(meta)
		}
		return err
	})
}

// Record returns the newest sync record on disk. Recovery yields this state or a later one.
func (s *Store) Record() Record { return s.engine.Record() }

// Unrecorded returns the number of transactions written to the file since the newest sync record.
func (s *Store) Unrecorded() uint64 { return s.engine.Unrecorded() }

// Snapshot pins the current state, except for buffered transactions that do not fit the disk. It
// copies nothing. The caller must release it; until then Close blocks.
func (s *Store) Snapshot() (*Snapshot, error) { return s.engine.Snapshot() }

// EraseFreePages overwrites free pages, which hold deleted rows, with zeros. It does a bounded step from a page ID on, and
// returns where the next one begins, or 0 at the end of the file. The next sync point makes the zeros durable. After
// ErrPagesInUse the caller takes a sync point and repeats the step.
func (s *Store) EraseFreePages(from int) (next int, err error) { return s.engine.EraseFreePages(from) }

// Receive begins to receive a snapshot for Install. It returns ErrReceiving until the previous
// Receiver is installed or aborted. Any goroutine may call it.
func (s *Store) Receive() (*Receiver, error) { return s.engine.Receive() }

// Install replaces the state with the one that r has received and finished; part becomes Record.Part.
// A crash at any time leaves either the old or the new state, with its record. Earlier snapshots keep
// showing the old state. After an error the store is closed, unless nothing was changed.
func (s *Store) Install(r *Receiver, part []byte) error { return s.engine.Install(r, part) }
