package store

import (
	"bytes"
	"errors"
	"fmt"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/cpnode/cpnode/store/internal/engine"
)

// Report is the result of checking a state file.
type Report struct {
	AppliedIndex uint64 `json:"applied_index"`
	AppliedTerm  uint64 `json:"applied_term"`
	LastClockMs  int64  `json:"last_clock_ms"`
	Digest       string `json:"digest"` // recomputed
	Totals       Totals `json:"totals"` // as stored
	// Forked means that the cluster has found archived entries that are missing from its log (Lineage.Forked).
	Forked bool `json:"forked,omitempty"`

	// Problems describes the first maxProblems violations. MoreProblems counts the rest.
	Problems     []string `json:"problems,omitempty"`
	MoreProblems int      `json:"more_problems,omitempty"`
}

// maxProblems bounds a report, because one corrupt page can cause thousands of problems.
const maxProblems = 20

// Err returns nil if the file has no problems, and otherwise an error that wraps ErrCorrupt and names the first one.
func (r *Report) Err() error {
	if len(r.Problems) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s (problems: %d)", ErrCorrupt, r.Problems[0], len(r.Problems)+r.MoreProblems)
}

// Check verifies every invariant of a state file by recomputing reference counts, indexes, totals and the digest from its rows. It
// changes nothing, and no process may have the file open for writing. Corruption is returned in the report; an error means that the
// file could not be read at all. Corruption that passes the page check can still make bbolt panic, so use CheckInChild for a file
// that may be damaged.
func Check(path string) (Report, error) {
	var r Report
	problem, err := CheckPages(path)
	if err != nil {
		return r, err
	}
	if problem != "" {
		r.Problems = []string{problem}
		return r, nil
	}
	db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, Timeout: engine.DefaultLockTimeout, FreelistType: bbolt.FreelistMapType})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return r, fmt.Errorf("%w: %s", errLocked, path)
	case err != nil:
		return r, err
	}
	err = db.View(func(tx *bbolt.Tx) error {
		c := checker{report: &r, tx: tx}
		c.run()
		return nil
	})
	return r, errors.Join(err, db.Close())
}

// checker holds the state of one Check. Each step learns what later tables must contain from the tables before it:
// topics, logs, batches, files and the rows that refer to them, and finally the indexes.
type checker struct {
	report *Report
	tx     *bbolt.Tx
	meta   Meta
	digest Digest
	totals Totals

	leaderEpoch int32 // the Kafka leader epoch that the latest restore began (Lineage.LeaderEpoch)

	topics   map[TopicID]*topicCheck
	lists    map[uint64]*logCheck // logs, and lists of merged batches, by internal id
	logByKey map[LogKey]*logCheck
	refs     map[uint64]int64   // file id -> batches that refer to it; checkFiles removes the files that exist
	index    [bucketCount]int64 // how many rows each index must have

	registrations map[LogKey]Registration
	groups        map[uint64]bool
	inline        map[uint64]*inlineCheck // by file id; checkFiles removes the files that are inline
}

// problem adds a violation to the report.
func (c *checker) problem(format string, args ...any) {
	if len(c.report.Problems) == maxProblems {
		c.report.MoreProblems++
		return
	}
	c.report.Problems = append(c.report.Problems, fmt.Sprintf(format, args...))
}

// run performs all checks. Their order matters, because later ones use what earlier ones collected.
func (c *checker) run() {
	for err := range c.tx.Check() {
		c.problem("page structure: %v", err)
	}
	if c.report.Problems != nil || !c.checkBuckets() || !c.checkMeta() {
		return
	}
	c.checkTopics()
	c.checkLineage()
	c.checkHolds()
	c.checkSchemaIDs()
	c.checkTables()
	c.checkTopicErasures()
	c.checkLogs()
	c.checkInline()
	c.checkBatches()
	c.checkFiles()
	c.checkReplays()
	c.checkProducers()
	c.checkFences()
	c.checkBrokers()
	c.checkRegistrations()
	c.checkSealProducers()
	c.checkGroups()
	c.checkTransactions()
	c.checkAccess()
	c.checkQuotas()
	c.checkEvents()
	c.checkUsage()
	c.checkIndexes()
	if c.totals != c.meta.Totals {
		c.problem("totals: stored %+v, counted %+v", c.meta.Totals, c.totals)
	}
	if c.digest != c.meta.Digest {
		c.problem("digest: stored %s, computed %s", c.meta.Digest, c.digest)
	}
	c.report.Digest = c.digest.String()
}

// checkBuckets reports whether the file has all required buckets and no unknown one.
func (c *checker) checkBuckets() bool {
	known := 0
	for b := range bucket(bucketCount) {
		switch {
		case c.tx.Bucket([]byte(b.String())) != nil:
			known++
		case !bucketTable[b].late:
			c.problem("bucket %s is missing", b)
		}
	}
	count := 0
	_ = c.tx.ForEach(func([]byte, *bbolt.Bucket) error { // fails only where the function does
		count++
		return nil
	})
	if count > known {
		c.problem("the file has %d buckets that the layout does not have", count-known)
	}
	return c.report.Problems == nil
}

// checkMeta loads the meta row, and reports whether it is valid enough for the other checks to proceed.
func (c *checker) checkMeta() bool {
	rows := 0
	ok := false
	c.scan(bucketMeta, len(metaKey), func(key, payload []byte) error {
		rows++
		var err error
		c.meta, err = decodeMeta(payload)
		ok = err == nil && bytes.Equal(key, metaKey)
		return err
	})
	switch {
	case !ok || rows != 1:
		c.problem("bucket meta must have exactly one row")
		return false
	case c.meta.SchemaVersion != SchemaVersion:
		c.problem("layout version %d, this release reads %d", c.meta.SchemaVersion, SchemaVersion)
		return false
	}
	// Doubt records the index to which the state was last rolled back, which cannot lie beyond the applied index.
	if d := c.meta.Doubt; d.Index > c.meta.AppliedIndex {
		c.problem("the state is at index %d, and was restored at %d", c.meta.AppliedIndex, d.Index)
	}
	c.report.AppliedIndex = c.meta.AppliedIndex
	c.report.AppliedTerm = c.meta.AppliedTerm
	c.report.LastClockMs = c.meta.LastClockMs
	c.report.Totals = c.meta.Totals
	return true
}

// scan calls fn for each row of a bucket that has a valid CRC and a key of keySize bytes (0 for any size). It adds the row to the
// recomputed digest, unless the bucket is an index (not "logical"), or holds blocks of batches, whose batches are hashed one by one.
// Invalid rows, and errors from fn, are reported as problems.
func (c *checker) scan(b bucket, keySize int, fn func(key, payload []byte) error) {
	rows := c.tx.Bucket([]byte(b.String()))
	if rows == nil { // a bucket that is created with its first row, and has had none
		return
	}
	cursor := rows.Cursor()
	for key, row := cursor.First(); key != nil; key, row = cursor.Next() {
		payload, err := openRow(b, key, row)
		if err == nil && keySize != 0 && len(key) != keySize {
			err = corrupt(b, key, "wrong length of key")
		}
		if err == nil {
			if bucketTable[b].logical && b != bucketBatches {
				c.digest.add(rowHash(b, key, payload))
			}
			err = fn(key, payload)
		}
		if err != nil {
			c.problem("%v", err)
		}
	}
}

// scanDecoded is like checker.scan, but decodes each row for fn. A row that does not decode is reported as a problem.
func scanDecoded[V any](c *checker, b bucket, keySize int, decode func(key, payload []byte) (V, error), fn func(key []byte, v V)) {
	c.scan(b, keySize, func(key, payload []byte) error {
		v, err := decode(key, payload)
		if err == nil {
			fn(key, v)
		}
		return err
	})
}

// requireIndexRow returns the payload of an index row that must exist, and counts it for checkIndexes. It reports a
// missing row; a corrupt one is reported by the scan of its bucket.
func (c *checker) requireIndexRow(b bucket, key []byte) (payload []byte, ok bool) {
	c.index[b]++
	var row []byte
	if rows := c.tx.Bucket([]byte(b.String())); rows != nil {
		row = rows.Get(key)
	}
	if row == nil {
		c.problem("bucket %s, key %x: row is missing", b, key)
	}
	payload, err := openRow(b, key, row)
	return payload, err == nil
}

// expectIndexRow is like requireIndexRow, and also reports a payload other than the given one.
func (c *checker) expectIndexRow(b bucket, key, payload []byte) {
	if got, ok := c.requireIndexRow(b, key); ok && !bytes.Equal(got, payload) {
		c.problem("bucket %s, key %x: row holds %x instead of %x", b, key, got, payload)
	}
}

// hasRow reports whether a bucket, which must exist, has the key.
func (c *checker) hasRow(b bucket, key []byte) bool {
	return c.tx.Bucket([]byte(b.String())).Get(key) != nil
}

// checkIndexes finds surplus index rows. The earlier checks have looked up and counted every row that must exist, so an
// index with any other number of rows is wrong.
func (c *checker) checkIndexes() {
	for _, b := range []bucket{
		bucketTopicNames, bucketDeletedLogs, bucketBatchTimes, bucketFileKeys, bucketDeletingFiles, bucketFenceTimes,
		bucketReplicas, bucketTrash, bucketGatheredFiles, bucketOpenTransactions, bucketUnstableOffsets, bucketTransactionOffsets,
		bucketFilePlaces, bucketDeadFiles,
	} {
		var rows int64
		c.scan(b, max(0, dumpTable[b].keySize), func([]byte, []byte) error { rows++; return nil })
		if rows != c.index[b] {
			c.problem("bucket %s has %d rows, should have %d", b, rows, c.index[b])
		}
	}
}
