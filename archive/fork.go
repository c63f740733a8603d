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

// A copy of a data directory has the same cluster ID and claim as the original. If both run, their Raft logs diverge, which is called a
// fork. Each side regards the other side's objects as orphans, which are objects unknown to the state, and nothing shows which side has the
// records that matter.
//
// Invariant: once a leader has found archived entries that are not in its log, neither side deletes an orphan or raises the floor until the
// operator abandons the archive or restores from the archive. The evidence is temporary, because the log grows past the archive and is
// compacted, and the other side may never see the evidence. So the leader records the fork with a marker in the bucket.

// comparison is the result of comparing a part of the archive with the Raft log. Among several results, the greatest value prevails.
type comparison int

const (
	sameHistory comparison = iota
	unknownHistory
	otherHistory
)

// fingerprint returns a hash of a log entry's term and data, which distinguishes the entries of different histories at the same index.
func fingerprint(entry *raft.Log) string {
	h := sha256.New()
	h.Write(binary.BigEndian.AppendUint64(nil, entry.Term))
	h.Write(entry.Data)
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// fingerprintAt returns the fingerprint of the Raft log entry at an index, or "" if the log no longer has the entry.
func (a *Archiver) fingerprintAt(index uint64) string {
	var entry raft.Log
	if a.node.Entry(index, &entry) != nil {
		return ""
	}
	return fingerprint(&entry)
}

// compareEntry compares the committed log entry at an index with archived, the archive's fingerprint (hash of Raft term and data) for the
// same index. The result is unknownHistory if either fingerprint is unavailable.
func (w *writer) compareEntry(index uint64, archived string) comparison {
	switch own := w.fingerprintAt(index); {
	case own == "" || archived == "":
		return unknownHistory
	case own != archived:
		return otherHistory
	}
	return sameHistory
}

// compareBase checks whether a base belongs to this cluster's history. The base's manifest has a fingerprint (hash) of the log entry at the
// base's index, which is compared with the Raft log. A missing or corrupt manifest yields unknownHistory.
func (w *writer) compareBase(ctx context.Context, b layout.Base) (comparison, error) {
	var m layout.Manifest
	err := w.bucket.GetJSON(ctx, w.at.Manifest(b), &m)
	if err != nil && !layout.IsLost(err) {
		return unknownHistory, err
	}
	return w.compareEntry(b.Index, m.Entry), nil
}

// compareSegments compares the last entry of the newest decodable segment with the Raft log.
func (w *writer) compareSegments(ctx context.Context, segments ...layout.Segment) (comparison, error) {
	last, err := lastEntry(ctx, w.bucket, &layout.Catalog{At: w.at, Segments: segments})
	if last == nil {
		return unknownHistory, err
	}
	return w.compareEntry(last.Index, fingerprint(last)), nil
}

// isAhead reports whether an archived index is beyond the end of this cluster's committed log. The index must come from a listing made
// before the call.
func (w *writer) isAhead(ctx context.Context, index uint64) (ahead bool, _ error) {
	committed, err := w.node.Committed(ctx)
	if err != nil || index <= committed.AppliedIndex {
		return false, err
	}
	// A deposed leader sees the next leader's segments, which are no sign of a fork. So confirm with a linearizable read.
	_, err = w.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Linearizable}, func(tx *store.ReadTx) error {
		ahead = index > tx.Meta().AppliedIndex
		return nil
	})
	return ahead, err
}

// compareTail compares the archive's last entry, from a segment or a base, with the Raft log, to detect a fork. An archive that extends
// beyond the committed log belongs to another history.
func (w *writer) compareTail(ctx context.Context) (comparison, error) {
	tail := w.catalog.Tail()
	if ahead, err := w.isAhead(ctx, tail); ahead || err != nil {
		return otherHistory, err
	}
	bySegments, err := w.compareSegments(ctx, w.catalog.Segments...)
	if err != nil || bySegments == otherHistory {
		return bySegments, err
	}
	// The base decides only if the archive's last entry is in a base and in no segment.
	newest, ok := w.catalog.NewestBase(func(b layout.Base) bool { return b.Index == tail })
	if !ok || slices.ContainsFunc(w.catalog.Segments, func(s layout.Segment) bool { return s.Last == tail }) {
		return bySegments, nil
	}
	return w.compareBase(ctx, newest)
}

// checkTail returns errForked if appending to the archive might join two histories. Normally a last entry is accepted even if no comparison
// is possible, because Raft compacts the log. Once the archive has a fork marker, the last entry must provably match.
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

// checkAdditions compares the additions with the Raft log, and sets w.forked on a mismatch. Additions are the segments and bases that
// appear in a new listing, but not in the writer's catalog. An addition need not be a fork, and can also stem from a timed-out PUT or the
// previous leader's last PUT.
func (w *writer) checkAdditions(ctx context.Context, listed *layout.Catalog) error {
	ahead, err := w.isAhead(ctx, listed.Tail())
	if err != nil {
		return err
	}
	w.forked = w.forked || ahead
	floor := w.node.Lineage().Floor                         // skip objects below the floor: a failed deletion may have left many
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

// noteAddition records how an unexpected segment or base, which ends at the given index, compares with the Raft log. A mismatch is a fork.
// If no comparison was possible, w.unverified is raised to the index. CheckSoleWriter then fails until the floor has reached the index.
func (w *writer) noteAddition(index uint64, found comparison) {
	w.forked = found == otherHistory
	if found == unknownHistory {
		w.unverified = max(w.unverified, index)
	}
}

// recordFork returns errForked if a fork has been detected, and writes the fork marker if the archive has none yet. The marker stops the
// other side of the fork, and later leaders, from deleting objects.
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

// copyErr returns errCopied if the archive has a fork marker, which the other side of the fork has written. The copy in both names is a
// copy of the cluster's data directories, and not a mirror's copy.
func (w *writer) copyErr() error {
	if w.catalog.Forked {
		return errCopied
	}
	return nil
}

// CheckSoleWriter calls RunOnce, and then lists the archive again. The check succeeds only if the archive shows no history other than this
// cluster's Raft log. The check precedes the deletion of objects that the state does not refer to, because after a fork such objects may
// hold the other history's records.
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
		// The check is inconclusive if the writer was replaced, the listing did not happen, the archive is marked as abandoned, or an
		// unexpected object above the floor could not be compared with the log.
		case t.writer != w || w.listDue || w.catalog.Abandoned || w.unverified > t.node.Lineage().Floor:
			return errUnverified
		}
		return nil
	})
}

// CheckHistory returns an error if a cluster's archive shows that a copy of the cluster's data directories has run. After listing the
// archive, CheckHistory calls committed, which must return at least the index of the cluster's last committed entry. In the opposite order,
// entries archived in between would look like another history.
func CheckHistory(ctx context.Context, objects objectstore.Store, clusterID string, committed func() (uint64, error)) error {
	c, err := layout.Bucket{Objects: objects}.Catalog(ctx, clusterID)
	if err != nil {
		return err
	}
	index, err := committed()
	switch {
	// An archive that extends beyond the cluster's committed log was written by another copy.
	case err != nil || c.Tail() > index:
		return cmp.Or(err, errForked)
	case c.Forked:
		return errCopied
	}
	return nil
}

// DescribeFork returns a warning for operators if a cluster's archive has a fork marker, and otherwise "".
func DescribeFork(ctx context.Context, objects objectstore.Store, clusterID string) (string, error) {
	c, err := layout.Bucket{Objects: objects}.Catalog(ctx, clusterID)
	if err != nil || !c.Forked {
		return "", err
	}
	return "two copies of this cluster's data directories have run, and the archive is missing the records of one copy", nil
}
