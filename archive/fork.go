package archive

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// A copy of a data directory has the id and the claim of the original, and its log goes on differently: the history
// forks. Each side takes the other's objects for orphans, and nothing tells which side has the records that matter.
//
// Invariant: once a leader has found archived entries that its log lacks, neither side deletes an orphan or raises the
// floor until the operator abandons the archive or restores from it. The evidence does not last, because the log grows
// past the archive and is compacted, and the other side may never see it. So the verdict is a marker in the bucket.

// comparison is how a part of the archive relates to the log. Of several, the greatest counts.
type comparison int

const (
	sameHistory comparison = iota
	unknownHistory
	otherHistory
)

// fingerprint identifies a log entry among those that different histories have at its index.
func fingerprint(entry *raft.Log) string {
	h := sha256.New()
	h.Write(binary.BigEndian.AppendUint64(nil, entry.Term))
	h.Write(entry.Data)
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// fingerprintAt is empty if the log no longer has the entry.
func (a *Archiver) fingerprintAt(index uint64) string {
	var entry raft.Log
	if a.node.Entry(index, &entry) != nil {
		return ""
	}
	return fingerprint(&entry)
}

// compareEntry takes the index of a committed entry, and the fingerprint that the archive has for it.
func (w *writer) compareEntry(index uint64, archived string) comparison {
	switch own := w.fingerprintAt(index); {
	case own == "" || archived == "":
		return unknownHistory
	case own != archived:
		return otherHistory
	}
	return sameHistory
}

func (w *writer) compareBase(ctx context.Context, b layout.Base) (comparison, error) {
	var m layout.Manifest
	err := w.bucket.GetJSON(ctx, w.at.Manifest(b), &m)
	if err != nil && !layout.IsLost(err) {
		return unknownHistory, err
	}
	return w.compareEntry(b.Index, m.Entry), nil
}

// compareSegments compares the last entry of the newest one that can be decoded.
func (w *writer) compareSegments(ctx context.Context, segments ...layout.Segment) (comparison, error) {
	last, err := lastEntry(ctx, w.bucket, &layout.Catalog{At: w.at, Segments: segments})
	if last == nil {
		return unknownHistory, err
	}
	return w.compareEntry(last.Index, fingerprint(last)), nil
}

// isAhead reports whether an index that was listed before the call lies beyond the log.
func (w *writer) isAhead(ctx context.Context, index uint64) (ahead bool, _ error) {
	committed, err := w.node.Committed(ctx)
	if err != nil || index <= committed.AppliedIndex {
		return false, err
	}
	// A deposed leader sees the segments of its successor, so the verdict needs a linearizable read.
	_, err = w.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Linearizable}, func(tx *store.ReadTx) error {
		ahead = index > tx.Meta().AppliedIndex
		return nil
	})
	return ahead, err
}

// compareTail compares the end of the archive with the log.
func (w *writer) compareTail(ctx context.Context) (comparison, error) {
	tail := w.catalog.Tail()
	if ahead, err := w.isAhead(ctx, tail); ahead || err != nil {
		return otherHistory, err
	}
	bySegments, err := w.compareSegments(ctx, w.catalog.Segments...)
	if err != nil || bySegments == otherHistory {
		return bySegments, err
	}
	newest, ok := w.catalog.NewestBase(func(b layout.Base) bool { return b.Index == tail })
	if !ok || slices.ContainsFunc(w.catalog.Segments, func(s layout.Segment) bool { return s.Last == tail }) {
		return bySegments, nil
	}
	return w.compareBase(ctx, newest)
}

// checkTail returns errForked if appending to the archive might join two histories. An end that cannot be compared is
// normal, because Raft compacts its log, but it is not trusted once a fork is known.
func (w *writer) checkTail(ctx context.Context) error {
	if !w.forked {
		found, err := w.compareTail(ctx)
		if err != nil {
			return err
		}
		w.forked = found == otherHistory || found == unknownHistory && w.catalog.Forked
	}
	return w.recordFork(ctx)
}

// checkAdditions compares what a new listing has beyond the writer's catalog with the log. A put that timed out, or the
// last one of the previous leader, also adds to it.
func (w *writer) checkAdditions(ctx context.Context, listed *layout.Catalog) error {
	ahead, err := w.isAhead(ctx, listed.Tail())
	if err != nil {
		return err
	}
	w.forked = w.forked || ahead
	floor := w.node.Lineage().Floor                         // what a failed deletion has left below it may be much
	known := make(map[string]bool, len(w.catalog.Segments)) // keys of segments, and nonces of bases
	for _, s := range w.catalog.Segments {
		known[w.at.Segment(s)] = true
	}
	for _, s := range listed.Segments {
		if w.forked || s.Last <= floor || known[w.at.Segment(s)] {
			continue
		}
		found, err := w.compareSegments(ctx, s)
		if err != nil {
			return err
		}
		w.noteAddition(s.Last, found)
	}
	for _, b := range w.catalog.CompleteBases() {
		known[b.Nonce] = true
	}
	if w.base != nil {
		known[w.base.nonce] = true
	}
	for _, b := range listed.CompleteBases() {
		if w.forked || b.Index < floor || known[b.Nonce] {
			continue
		}
		found, err := w.compareBase(ctx, b)
		if err != nil {
			return err
		}
		w.noteAddition(b.Index, found)
	}
	return nil
}

func (w *writer) noteAddition(index uint64, found comparison) {
	w.forked = found == otherHistory
	if found == unknownHistory {
		w.unverified = max(w.unverified, index)
	}
}

// recordFork returns errForked if the log is of another history, and puts the marker if the archive lacks it.
func (w *writer) recordFork(ctx context.Context) error {
	if !w.forked {
		return nil
	}
	if !w.catalog.Forked {
		if err := w.bucket.Put(ctx, w.at.Forked(), []byte("\n")); err != nil {
			return errors.Join(errForked, err) // the next step tries again
		}
	}
	return errForked
}

// copyErr is errCopied if the other side of a fork has left the marker.
func (w *writer) copyErr() error {
	if w.catalog.Forked {
		return errCopied
	}
	return nil
}

// CheckSoleWriter is RunOnce after a new listing. It succeeds only if the archive shows no other history than this log's.
func (a *Archiver) CheckSoleWriter(ctx context.Context) error {
	if _, err := a.RunOnce(ctx); err != nil {
		return err
	}
	return a.inTerm(ctx, func(t *term) error {
		w := t.writer
		if w == nil {
			return errUnverified
		}
		w.listDue = true
		switch err := t.step(ctx, true); {
		case err != nil:
			return err
		case t.writer != w || w.listDue || w.catalog.Abandoned || w.unverified > t.node.Lineage().Floor:
			return errUnverified
		}
		return nil
	})
}

// CheckHistory returns why the archive of a cluster shows that a copy of its data directories has run, or nil. It calls
// committed after the listing, for an index that is at least that of the cluster's last committed entry.
func CheckHistory(ctx context.Context, objects objectstore.Store, clusterID string, committed func() (uint64, error)) error {
	c, err := layout.Bucket{Objects: objects}.Catalog(ctx, clusterID)
	if err != nil {
		return err
	}
	index, err := committed()
	switch {
	case err != nil || c.Tail() > index:
		return cmp.Or(err, errForked)
	case c.Forked:
		return errCopied
	}
	return nil
}

// DescribeFork returns a sentence for operators if the archive of a cluster has the marker of a fork, and else "".
func DescribeFork(ctx context.Context, objects objectstore.Store, clusterID string) (string, error) {
	c, err := layout.Bucket{Objects: objects}.Catalog(ctx, clusterID)
	if err != nil || !c.Forked {
		return "", err
	}
	return "two copies of this cluster's data directories have run, and the archive lacks the records of one of them", nil
}
