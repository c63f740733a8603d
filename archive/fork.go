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
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// A copy of a data directory has the same cluster ID and claim as the original. If both run, their Raft logs diverge, which is called a
// fork. Each side regards the other side's objects as orphans, which are objects unknown to the state, and nothing shows which side has the
// records that matter.
//
// Invariant: once a leader has found archived entries that are not in its log, neither side deletes an orphan or raises the floor until the
// operator abandons the archive or restores from the archive. The evidence is temporary, because the log grows past the archive and is
// compacted, and the other side may never see the evidence. So the leader records the fork with a marker in the bucket. The side that has
// found the fork also becomes read-only, because its writes could not be archived, and would reuse the offsets of archived records.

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
func (a *Archiver) compareEntry(index uint64, archived string) comparison {
	switch own := a.fingerprintAt(index); {
	case own == "" || archived == "":
		return unknownHistory
	case own != archived:
		return otherHistory
	}
	return sameHistory
}

// compareBase checks whether a base belongs to this cluster's history. The base's manifest has a fingerprint (hash) of the log entry at the
// base's index, which is compared with the Raft log. A missing or corrupt manifest yields unknownHistory.
func (a *Archiver) compareBase(ctx context.Context, at layout.Location, b layout.Base) (comparison, error) {
	var m layout.Manifest
	err := a.bucket.GetJSON(ctx, at.Manifest(b), &m)
	if err != nil && !layout.IsLost(err) {
		return unknownHistory, err
	}
	return a.compareEntry(b.Index, m.Entry), nil
}

// compareSegments compares the last entry of the newest decodable segment with the Raft log.
func (a *Archiver) compareSegments(ctx context.Context, at layout.Location, segments ...layout.Segment) (comparison, error) {
	last, err := lastEntry(ctx, a.bucket, &layout.Catalog{At: at, Segments: segments})
	if last == nil {
		return unknownHistory, err
	}
	return a.compareEntry(last.Index, fingerprint(last)), nil
}

// isAhead reports whether an archived index is beyond the end of this cluster's committed log. The index must come from a listing made
// before the call. isAhead fails on any node but the leader.
func (a *Archiver) isAhead(ctx context.Context, index uint64) (ahead bool, _ error) {
	committed, err := a.node.Committed(ctx)
	if err != nil || index <= committed.AppliedIndex {
		return false, err
	}
	// A deposed leader sees the next leader's segments, which are no sign of a fork. So confirm with a linearizable read.
	_, err = a.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Linearizable}, func(tx *store.ReadTx) error {
		ahead = index > tx.Meta().AppliedIndex
		return nil
	})
	return ahead, err
}

// compareTail compares the archive's last entry with the Raft log, to detect a fork. An archive that extends beyond the committed log
// belongs to another history.
func (w *writer) compareTail(ctx context.Context) (comparison, error) {
	if ahead, err := w.isAhead(ctx, w.catalog.Tail()); ahead || err != nil {
		return otherHistory, err
	}
	return w.compareEnd(ctx, w.catalog)
}

// compareEnd compares an archive's last entry, from a segment or a base, with the committed entry at the same index.
func (a *Archiver) compareEnd(ctx context.Context, c *layout.Catalog) (comparison, error) {
	bySegments, err := a.compareSegments(ctx, c.At, c.Segments...)
	if err != nil || bySegments == otherHistory {
		return bySegments, err
	}
	// The base decides only if the archive's last entry is in a base and in no segment.
	tail := c.Tail()
	newest, ok := c.NewestBase(func(b layout.Base) bool { return b.Index == tail })
	if !ok || slices.ContainsFunc(c.Segments, func(s layout.Segment) bool { return s.Last == tail }) {
		return bySegments, nil
	}
	return a.compareBase(ctx, c.At, newest)
}

// checkTail returns an error if appending to the archive might join two histories. Normally a last entry is accepted even if no comparison
// is possible, because Raft compacts the log. Once the archive has a fork marker, the last entry must provably match. Without that proof
// the cluster stays writable, because the marker may stem from a stale copy that ran for a moment.
func (w *writer) checkTail(ctx context.Context) error {
	found, err := w.compareTail(ctx)
	switch {
	case err != nil:
		return err
	case found == otherHistory:
		return errForked
	case found == unknownHistory && w.catalog.Forked:
		return errTailUnproven
	}
	return nil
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
		found, err := w.compareSegments(ctx, w.at, s)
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
		found, err := w.compareBase(ctx, w.at, b)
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

// forkErr returns errForked if the writer has detected a fork.
func (w *writer) forkErr() error {
	if w.forked {
		return errForked
	}
	return nil
}

// recordFork makes a fork that this node has marked known to the other nodes through the log, and to the other side of the fork through
// the marker, which stops that side from deleting objects. The result always includes errForked. The next step repeats what has failed.
func (t *term) recordFork(ctx context.Context) error {
	if t.node.FeatureLevel() >= ops.ForkLevel { // below that level, each new leader finds the fork again
		if err := t.update(ctx, ops.UpdateArchive{State: store.ArchiveReadOnly, Other: store.ForkedOwner}); err != nil {
			return errors.Join(errForked, err)
		}
	}
	if !t.hasForkMarker {
		if err := t.bucket.Put(ctx, t.at.Forked(), []byte("\n")); err != nil {
			return errors.Join(errForked, err)
		}
		t.hasForkMarker = true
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
	return "two copies of this cluster's data directories have run: if both accepted records, the archive is missing some of them", nil
}
