package raftlog

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/zeebo/xxh3"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/cpnode/cpnode/raftnode/wal"
	"github.com/cpnode/cpnode/store"
)

// Report is the result of check.
type Report struct {
	FirstIndex  uint64 `json:"first_index"` // 0 when it is empty
	LastIndex   uint64 `json:"last_index"`
	CurrentTerm uint64 `json:"current_term"`
	Digest      string `json:"digest"` // hash of all entries and stable store values

	// Problem describes the first damage that was found. It is empty if there is none.
	Problem string `json:"problem,omitempty"`
}

// Err returns nil if the log is intact, and otherwise an error that wraps ErrDamaged.
func (r *Report) Err() error {
	if r.Problem == "" {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrDamaged, r.Problem)
}

// check verifies every page, entry and stable store value of a raft log that no process has open for writing. It changes
// nothing. Damage is described in the report; an error means that the file could not be read at all. Damage that the
// page check misses can still make bbolt panic, so prefer CheckInChild.
func check(path string) (Report, error) {
	var r Report
	problem, err := store.CheckPages(path)
	if problem != "" || err != nil {
		r.Problem = problem
		return r, err
	}
	c := logChecker{report: &r, hash: xxh3.New()}
	if err := c.checkBuckets(path); err != nil || r.Problem != "" {
		return r, err
	}
	err = c.checkContents(path)
	if errors.Is(err, ErrDamaged) || errors.Is(err, wal.ErrDamaged) || errors.Is(err, ErrLost) {
		r.Problem = err.Error()
		err = nil
	}
	r.Digest = hex.EncodeToString(c.hash.Sum(nil))
	return r, err
}

// checkContents opens the log, and verifies its segments, entries and terms.
func (c *logChecker) checkContents(path string) (err error) {
	if c.log, err = Read(path); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.log.Close()) }()
	if err := c.checkSegments(); err != nil {
		return err
	}
	return errors.Join(c.checkEntries(), c.checkTerms())
}

// checkSegments verifies the segment files, if the log uses them, and takes the report's index range from them.
func (c *logChecker) checkSegments() (err error) {
	log, ok := c.log.entries.(*wal.Log)
	if !ok {
		return nil
	}
	if c.report.LastIndex > 0 {
		return fmt.Errorf("%w: it has entries in two places", ErrDamaged)
	}
	if c.report.FirstIndex, err = log.FirstIndex(); err != nil {
		return err
	}
	if c.report.LastIndex, err = log.LastIndex(); err != nil {
		return err
	}
	return log.Check()
}

// logChecker holds the state of one check.
type logChecker struct {
	report *Report
	hash   *xxh3.Hasher
	log    *Store

	lastEntryTerm uint64
}

// These are names that raft-boltdb and raft use in the bbolt file.
const (
	logBucket       = "logs"
	stableBucket    = "conf"
	keyLastVoteCand = "LastVoteCand"
)

// checkBuckets verifies the structure and the keys of the bbolt file, which raft-boltdb does not validate.
func (c *logChecker) checkBuckets(path string) error {
	db, err := bbolt.Open(path, 0, boltOptions(true))
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return fmt.Errorf("%w: %s", ErrLocked, path)
	case err != nil:
		return err
	}
	err = db.View(func(tx *bbolt.Tx) error {
		for err := range tx.Check() {
			c.reportProblem("page structure: %v", err)
		}
		entries := tx.Bucket([]byte(logBucket))
		stable := tx.Bucket([]byte(stableBucket))
		if entries == nil || stable == nil {
			c.reportProblem("a bucket is missing")
			return nil
		}
		c.checkKeys(entries)
		return stable.ForEach(c.checkStableValue)
	})
	return errors.Join(err, db.Close())
}

// reportProblem records a problem, unless an earlier one is already recorded.
func (c *logChecker) reportProblem(format string, args ...any) {
	if c.report.Problem == "" {
		c.report.Problem = fmt.Sprintf(format, args...)
	}
}

// checkKeys verifies that the keys of the entries are consecutive indexes, and records their range in the report.
func (c *logChecker) checkKeys(entries *bbolt.Bucket) {
	cursor := entries.Cursor()
	for k, _ := cursor.First(); k != nil; k, _ = cursor.Next() {
		if len(k) != 8 {
			c.reportProblem("key %x of an entry is not an index", k)
			return
		}
		index := binary.BigEndian.Uint64(k)
		if c.report.FirstIndex == 0 {
			c.report.FirstIndex = index
		} else if index != c.report.LastIndex+1 {
			c.reportProblem("entry %d follows entry %d", index, c.report.LastIndex)
			return
		}
		c.report.LastIndex = index
	}
}

// checkStableValue verifies the key and checksum of one stable store value, and adds it to the digest.
func (c *logChecker) checkStableValue(key, stored []byte) error {
	value, err := verifyValue(key, stored)
	switch {
	case err != nil:
		c.reportProblem("%v", err)
	case !slices.Contains([]string{string(keyCurrentTerm), string(keyLastVoteTerm), keyLastVoteCand, string(keySegments)}, string(key)):
		c.reportProblem("unknown stable store key %q", key)
	}
	c.hash.Write(key)
	c.hash.Write(value)
	return nil
}

// checkEntries verifies the checksum of every entry and that terms never decrease, and adds the entries to the digest.
func (c *logChecker) checkEntries() error {
	var number [8]byte
	for i := c.report.FirstIndex; i > 0 && i <= c.report.LastIndex; i++ {
		var entry raft.Log
		if err := c.log.GetLog(i, &entry); err != nil {
			return err
		}
		if entry.Term < c.lastEntryTerm {
			return fmt.Errorf("%w: entry %d has term %d, but the previous entry has term %d", ErrDamaged, i, entry.Term, c.lastEntryTerm)
		}
		c.lastEntryTerm = entry.Term
		binary.BigEndian.PutUint32(number[:], entryCRC(&entry))
		c.hash.Write(number[:4])
		c.hash.Write(entry.Data)
	}
	return nil
}

// checkTerms verifies that the current term is not below the term of the last vote or of the last entry.
func (c *logChecker) checkTerms() error {
	terms := [2]uint64{} // the current term, and the term of the last vote
	for i, key := range [][]byte{keyCurrentTerm, keyLastVoteTerm} {
		term, err := c.log.GetUint64(key)
		if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
			return err
		}
		terms[i] = term
	}
	c.report.CurrentTerm = terms[0]
	if terms[0] < c.lastEntryTerm || terms[0] < terms[1] {
		return fmt.Errorf("%w: the current term is %d, the last vote's term is %d, the last entry's term is %d",
			ErrDamaged, terms[0], terms[1], c.lastEntryTerm)
	}
	return nil
}

// checkLogTask names the child process's task. Its time limit is checkTimeBase plus the time to read the log from a slow
// disk.
const (
	checkLogTask        = "check-raft-log"
	checkTimeBase       = 30 * time.Second
	checkBytesPerSecond = 2 << 20
)

// init registers check as the task that CheckInChild runs in the child process.
func init() {
	store.RegisterChildTask(checkLogTask, func(args []string) (any, error) {
		if len(args) != 1 {
			return nil, errors.New("the check of a raft log takes one path")
		}
		return check(args[0])
	})
}

// CheckInChild runs check in a child process, so that a panic in bbolt cannot take down the caller. If the child dies,
// the log is reported as damaged.
func CheckInChild(ctx context.Context, child store.Child, path string) (Report, error) {
	var r Report
	info, err := os.Stat(path)
	if err != nil {
		return r, err
	}
	segments, err := wal.Bytes(walDir(path))
	if err != nil {
		return r, err
	}
	limit := checkTimeBase + time.Duration((info.Size()+segments)/checkBytesPerSecond)*time.Second
	result, err := child.Run(ctx, limit, checkLogTask, path)
	switch {
	case errors.Is(err, store.ErrChildDied):
		r.Problem = err.Error()
		return r, nil
	case err != nil:
		return r, err
	}
	err = json.Unmarshal(result, &r)
	return r, err
}
