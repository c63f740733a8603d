package store

import (
	"bytes"
	"errors"
	"fmt"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/cpnode/cpnode/store/internal/engine"
)

// Report is what Check found in a state file.
type Report struct {
	AppliedIndex uint64 `json:"applied_index"`
	AppliedTerm  uint64 `json:"applied_term"`
	LastClockMs  int64  `json:"last_clock_ms"`
	Digest       string `json:"digest"` // recomputed
	Totals       Totals `json:"totals"` // as stored

	// Problems is what is wrong, at most maxProblems; MoreProblems counts the rest.
	Problems     []string `json:"problems,omitempty"`
	MoreProblems int      `json:"more_problems,omitempty"`
}

// maxProblems bounds a report: one broken page can make thousands.
const maxProblems = 20

// Err is nil for a file that is whole, else wraps ErrCorrupt and says the first problem.
func (r *Report) Err() error {
	if len(r.Problems) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s (problems: %d)", ErrCorrupt, r.Problems[0], len(r.Problems)+r.MoreProblems)
}

// Check recounts every invariant of the state from the bytes of a file that no
// process has open for writing, and changes nothing. Damage is in the report;
// the error says that the file could not be read at all. Damage that gets past
// the check of the pages can still make bbolt panic: see CheckInChild.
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
		return r, fmt.Errorf("%w: %s", ErrLocked, path)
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

// checker recounts one state. What one bucket must hold is learned from those
// before it: topics, logs, batches, files and what hangs on them, then indexes.
type checker struct {
	report *Report
	tx     *bbolt.Tx
	meta   Meta
	digest Digest
	totals Totals

	leaderEpoch int32 // of the lineage

	topics   map[TopicID]*topicCheck
	lists    map[uint64]*logCheck // logs, and lists of merged batches, by internal id
	logByKey map[LogKey]*logCheck
	refs     map[uint64]int64   // file id -> batches that refer to it; what no file has claimed is left
	index    [bucketCount]int64 // rows that each index must have

	registrations map[LogKey]Registration
	groups        map[uint64]bool
	inline        map[uint64]*inlineCheck // by file id; what no file has claimed is left
}

func (c *checker) problem(format string, args ...any) {
	if len(c.report.Problems) == maxProblems {
		c.report.MoreProblems++
		return
	}
	c.report.Problems = append(c.report.Problems, fmt.Sprintf(format, args...))
}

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

// checkBuckets says whether exactly the buckets of the layout are there.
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
	if d := c.meta.Doubt; d.Index > c.meta.AppliedIndex {
		c.problem("the state is at index %d, and was restored at %d", c.meta.AppliedIndex, d.Index)
	}
	c.report.AppliedIndex = c.meta.AppliedIndex
	c.report.AppliedTerm = c.meta.AppliedTerm
	c.report.LastClockMs = c.meta.LastClockMs
	c.report.Totals = c.meta.Totals
	return true
}

// scan calls fn for each row of a bucket whose key has the right length (0: any)
// and whose CRC is right, and adds it to the digest. What fn returns is a problem.
func (c *checker) scan(b bucket, keySize int, fn func(key, payload []byte) error) {
	rows := c.tx.Bucket([]byte(b.String()))
	if rows == nil { // a late one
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

// scanDecoded is scan of the rows that decode; the others are problems.
func scanDecoded[V any](c *checker, b bucket, keySize int, decode func(key, payload []byte) (V, error), fn func(key []byte, v V)) {
	c.scan(b, keySize, func(key, payload []byte) error {
		v, err := decode(key, payload)
		if err == nil {
			fn(key, v)
		}
		return err
	})
}

// indexRow counts an index row that must exist, and reads it. The scan of its bucket tells of a damaged one.
func (c *checker) indexRow(b bucket, key []byte) (payload []byte, ok bool) {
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

// expect compares such a row.
func (c *checker) expect(b bucket, key, payload []byte) {
	if got, ok := c.indexRow(b, key); ok && !bytes.Equal(got, payload) {
		c.problem("bucket %s, key %x: row holds %x instead of %x", b, key, got, payload)
	}
}

// has says whether a row exists.
func (c *checker) has(b bucket, key []byte) bool {
	return c.tx.Bucket([]byte(b.String())).Get(key) != nil
}

// checkIndexes finds rows that nothing asked for: every row that must exist was
// looked up, so the numbers tell.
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
