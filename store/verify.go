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

// verified is what a file holds from a pair of meta pages on.
type verified struct {
	Index   uint64 `json:"index"`
	Term    uint64 `json:"term"`
	Digest  Digest `json:"digest"`            // as stored
	Schema  uint64 `json:"schema"`            // version of the layout, which is not judged
	Problem string `json:"problem,omitempty"` // the first, empty when all is well
}

func (v verified) verdict() engine.Verdict {
	return engine.Verdict{Head: engine.Head{Index: v.Index, Term: v.Term, Digest: v.Digest.bytes()}, Version: v.Schema, Problem: v.Problem}
}

func verifyFile(f *os.File, metas boltfile.MetaPages) (engine.Verdict, error) {
	v, err := verifyState(f, metas)
	return v.verdict(), err
}

// childVerifier is the engine.Verifier that reads in a child process.
type childVerifier struct{ child Child }

func (c childVerifier) Verify(path, metas string) (engine.Verdict, error) {
	v, err := c.child.verify(path, metas)
	return v.verdict(), err
}

func (c childVerifier) Check(path string) (problem string, err error) {
	report, err := c.child.Check(context.Background(), path)
	if err != nil || len(report.Problems) == 0 {
		return "", err
	}
	return report.Problems[0], nil
}

// verifyState reads all pages and rows that metas lead to in a state file, without
// bbolt and without believing anything. The digest is computed from the rows: where a
// disk has lost what it said was durable, pages of several states can be whole, each by
// itself, and lead to each other.
func verifyState(f *os.File, metas boltfile.MetaPages) (v verified, err error) {
	c := rowCheck{buckets: map[string]bucket{}}
	v.Problem, err = boltfile.Walk(f, metas, c.row)
	if err != nil || v.Problem != "" {
		return v, err
	}
	for b := range bucket(bucketCount) {
		if _, ok := c.buckets[b.String()]; !ok && !bucketTable[b].late {
			return verified{Problem: fmt.Sprintf("bucket %s is missing", b)}, nil
		}
	}
	if c.meta == nil {
		return verified{Problem: "the meta row is missing"}, nil
	}
	m := c.meta
	if m.Digest != c.digest {
		return verified{Problem: fmt.Sprintf("digest: stored %s, computed %s", m.Digest, c.digest)}, nil
	}
	v.Index = m.AppliedIndex
	v.Term = m.AppliedTerm
	v.Digest = m.Digest
	v.Schema = uint64(m.SchemaVersion)
	return v, nil
}

// rowCheck checks the checksum of every row, and computes the digest.
type rowCheck struct {
	buckets map[string]bucket // met so far
	meta    *Meta
	digest  Digest
}

func (c *rowCheck) row(name, key, value []byte) string {
	if key == nil {
		return c.enter(string(name))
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

func (c *rowCheck) enter(name string) string {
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

// runVerify takes a path and the meta pages to begin at, or "" for those in the file.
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
		return verified{Problem: problem}, err
	}
	return verifyState(f, metas)
}

// verify runs verifyState in a child process. A child that dies is a file that is
// damaged.
func (c Child) verify(path, metas string) (v verified, err error) {
	err = c.examine(context.Background(), &v, verifyTask, path, metas)
	switch {
	case errors.Is(err, ErrChildDied):
		return verified{Problem: err.Error()}, nil
	case errors.Is(err, ErrNoChild):
		return v, fmt.Errorf("%w: %s was not closed cleanly and may have lost writes: it cannot be verified without a child process: %w", ErrCorrupt, path, err)
	}
	return v, err
}
