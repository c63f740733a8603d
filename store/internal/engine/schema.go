// Package engine is the storage engine of package store: a key-value store with numbered buckets on one
// bbolt file. It owns the memtables above the file, row checksums, sync points, crash recovery,
// compaction, and snapshot streams with their installation.
//
// An [Engine] is read and written through a [Tx]. It does not interpret keys or payloads: what it needs
// to know about the tables comes from a [Schema] and a [Verifier], which are never called per row.
package engine

import (
	"os"

	"go.etcd.io/bbolt"

	"github.com/cpnode/cpnode/store/internal/boltfile"
)

// MaxBuckets bounds Schema.Buckets, so that a Tx needs no allocation of its own.
const MaxBuckets = 55

// Schema describes the tables that are stored in the engine.
type Schema struct {
	Version uint64   // a received snapshot must have the same
	Buckets []Bucket // indexed by bucket number
	// Prepare initializes a new database in at least one write transaction, or checks the layout of an existing one.
	Prepare func(*bbolt.DB) error
	// Head identifies the state that a transaction sees.
	Head func(*bbolt.Tx) (Head, error)
	// Verify checks all pages and rows that the meta pages lead to, without bbolt.
	Verify func(*os.File, boltfile.MetaPages) (Verdict, error)
}

// Bucket describes one bbolt bucket. A missing one is created with its first row.
type Bucket struct {
	Name string
	Fill float64 // bbolt's FillPercent; 0 is its default
}

// Head identifies a state: the last Raft entry applied to it, and the digest of its rows.
type Head struct {
	Index, Term uint64
	Digest      [16]byte
}

// Verdict is the result of verifying a file.
type Verdict struct {
	Head
	Version uint64 // of the schema
	Problem string // the first one found; empty if the file is intact
}

// Verifier examines a possibly corrupt file during recovery. It must survive a panic in bbolt.
type Verifier interface {
	// Verify is Schema.Verify for the file at path. metas is a MetaPages.String, or empty for the file's own.
	Verify(path, metas string) (Verdict, error)
	// Check verifies all invariants of the tables, including indexes, and returns the first violation.
	Check(path string) (problem string, err error)
}
