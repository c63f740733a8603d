package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/cpnode/cpnode/store/internal/boltfile"
	"github.com/cpnode/cpnode/store/internal/engine"
)

// verifyResult is the result of verifying the state that a pair of meta pages points to.
type verifyResult struct {
	Index   uint64 `json:"index"`
	Term    uint64 `json:"term"`
	Digest  Digest `json:"digest"`            // as stored
	Schema  uint64 `json:"schema"`            // version of the layout; reported, but not checked here
	Problem string `json:"problem,omitempty"` // the first problem; empty if the state is intact
}

// verdict converts the result to the engine's type.
func (v verifyResult) verdict() engine.Verdict {
	return engine.Verdict{Index: v.Index, Term: v.Term, Digest: v.Digest.bytes(), Version: v.Schema, Problem: v.Problem}
}

// verifyFile is the engine's Schema.Verify. It verifies in this process.
func verifyFile(f *os.File, metas boltfile.MetaPages) (engine.Verdict, error) {
	v, err := verifyState(f, metas)
	return v.verdict(), err
}

// childVerifier is the engine.Verifier that reads in a child process.
type childVerifier struct{ child Child }

// Verify implements engine.Verifier by running verifyState in a child process.
func (c childVerifier) Verify(path, metas string) (engine.Verdict, error) {
	v, err := c.child.verify(path, metas)
	return v.verdict(), err
}

// Check implements engine.Verifier by running Check in a child process. It returns the first problem, or "".
func (c childVerifier) Check(path string) (problem string, err error) {
	report, err := c.child.Check(context.Background(), path)
	if err != nil || len(report.Problems) == 0 {
		return "", err
	}
	return report.Problems[0], nil
}

// verifyState verifies the state that metas point to. It reads every page and row without bbolt, and trusts nothing. It
// also recomputes the digest, because valid pages are not enough: if a disk lost writes that it had reported as
// durable, pages from different states can each be valid and still point to each other.
func verifyState(f *os.File, metas boltfile.MetaPages) (v verifyResult, err error) {
	c := rowCheck{buckets: map[string]bucket{}}
	v.Problem, err = boltfile.Walk(f, metas, c.checkRow)
	if err != nil || v.Problem != "" {
		return v, err
	}
	for b := range bucket(bucketCount) {
		if _, ok := c.buckets[b.String()]; !ok && !bucketTable[b].late {
			return verifyResult{Problem: fmt.Sprintf("bucket %s is missing", b)}, nil
		}
	}
	if c.meta == nil {
		return verifyResult{Problem: "the meta row is missing"}, nil
	}
	m := c.meta
	if m.Digest != c.digest {
		return verifyResult{Problem: fmt.Sprintf("digest: stored %s, computed %s", m.Digest, c.digest)}, nil
	}
	v.Index = m.AppliedIndex
	v.Term = m.AppliedTerm
	v.Digest = m.Digest
	v.Schema = uint64(m.SchemaVersion)
	return v, nil
}

// rowCheck checks the checksum of every row, and computes the digest.
type rowCheck struct {
	buckets map[string]bucket // the buckets seen so far, by name
	meta    *Meta
	digest  Digest
}

// checkRow is the callback for boltfile.Walk, where a nil key announces a bucket. It returns a problem, or "".
func (c *rowCheck) checkRow(name, key, value []byte) string {
	if key == nil {
		return c.enterBucket(string(name))
	}
	b := c.buckets[string(name)]
	payload, err := openRow(b, key, value)
	if err == nil && b == bucketMeta && bytes.Equal(key, metaKey) {
		var m Meta
		m, err = decodeMeta(payload)
		c.meta = &m
	}
	if err == nil {
		err = c.digest.addRow(b, key, payload)
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

// enterBucket records that the file has a bucket, and returns a problem if the name is unknown.
func (c *rowCheck) enterBucket(name string) string {
	for b := range bucket(bucketCount) {
		if b.String() == name {
			c.buckets[name] = b
			return ""
		}
	}
	return fmt.Sprintf("unknown bucket %q", name)
}

const verifyTask = "verify-state"

func init() { RegisterChildTask(verifyTask, runVerify) }

// runVerify is the child task for verifyState. Its arguments are a path and the encoded meta pages to start from, or ""
// for those in the file.
func runVerify(args []string) (any, error) {
	if len(args) != 2 {
		return nil, errors.New("verifying takes a path and meta pages")
	}
	f, err := os.Open(args[0])
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // it was only read
	metas, problem, err := boltfile.LoadMetas(f)
	if args[1] != "" {
		problem = ""
		metas, err = boltfile.ParseMetas(args[1])
	}
	if err != nil || problem != "" {
		return verifyResult{Problem: problem}, err
	}
	return verifyState(f, metas)
}

// verify runs verifyState in a child process. If the child dies, the file counts as corrupt.
func (c Child) verify(path, metas string) (v verifyResult, err error) {
	err = c.runOnFile(context.Background(), &v, verifyTask, path, metas)
	switch {
	case errors.Is(err, ErrChildDied):
		return verifyResult{Problem: err.Error()}, nil
	case errors.Is(err, errNoChild):
		return v, fmt.Errorf("%w: %s was not closed cleanly and may have lost writes: it cannot be verified without a child process: %w",
			ErrCorrupt, path, err)
	}
	return v, err
}
