package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// claimRetry is the mean pause after a first claim has found another owner. The pause is random, so that two clusters that both
// withdrew their claims do not collide again.
const claimRetry = time.Minute

// offsetGapRemedy tells the operator how to get offset gaps that are sized from the archive.
const offsetGapRemedy = "restore again, or stop this cluster and run cpnode recover on a data directory, in both cases with --config " +
	"or the object.store.* flags, and then claim the prefix"

// Claim makes this cluster the owner of the prefix, including the objects of the clusters that this cluster was restored from. All other
// owners are ended. If the archive is disabled, the cluster becomes the owner without an archive.
func (a *Archiver) Claim(ctx context.Context) error {
	return a.inTerm(ctx, func(t *term) error {
		if err := t.checkOffsetGap(ctx); err != nil {
			return err
		}
		return t.takeOver(ctx)
	})
}

// checkOffsetGap returns an error if the cluster is read-only, and might reuse offsets of the prefix's owner once writable. Only a restore
// or a recovery skips those offsets, and only the offsets that the owner can have assigned by then. If the gaps suffice, the
// cluster adopts the holds of the owner's later backups.
func (t *term) checkOffsetGap(ctx context.Context) error {
	lineage := t.node.Lineage()
	switch {
	case lineage.Archive != store.ArchiveReadOnly:
		return nil
	case lineage.Forked():
		return ops.Errorf(ops.InvalidRequest, "%v", errForked)
	case lineage.ClaimedAt == 0:
		return ops.Errorf(ops.InvalidRequest, "this cluster would reuse the offsets of lost records, because it was restored with "+
			"--read-only or by an earlier release: %s", offsetGapRemedy)
	}
	owners, err := t.bucket.Owners(ctx)
	others := layout.OthersThan(owners, string(t.at))
	if err != nil || len(others) == 0 {
		return err
	}
	owner := others[len(others)-1].ClusterID
	c, err := t.bucket.Catalog(ctx, owner)
	if err != nil {
		return err
	}
	if c.NewestTime() > lineage.ClaimedAt {
		return ops.Errorf(ops.InvalidRequest, "this cluster might reuse offsets, because cluster %s has run since the restore: "+
			"once that cluster has stopped, %s", owner, offsetGapRemedy)
	}
	return t.succeedArchives(ctx)
}

// Abandon discards the archive, so that object deletion no longer waits for archiving. The bases and segments are deleted.
func (a *Archiver) Abandon(ctx context.Context) error {
	return a.inTerm(ctx, func(t *term) error {
		if a.node.Lineage().Forked() {
			return ops.Errorf(ops.InvalidRequest, "%v", errForked)
		}
		if state := a.node.Lineage().Archive; state != store.ArchiveOwned && state != store.ArchiveAbandoned {
			return ops.Errorf(ops.InvalidRequest, "this cluster has no archive to abandon: its state is %s", state)
		}
		return t.abandon(ctx)
	})
}

// whyNoArchive returns an error explaining why a successful step did not write an archive.
func (t *term) whyNoArchive() error {
	lineage := t.node.Lineage()
	switch {
	// The cluster is read-only, or has ended.
	case ops.NotOwner(lineage) != nil:
		return ops.NotOwner(lineage)
	case lineage.Archive == store.ArchiveAbandoned:
		return ops.Errorf(ops.InvalidRequest, "the archive was abandoned: cpnode archive claim starts a new one")
	}
	return ops.Errorf(ops.InvalidRequest, "archive.enable is false on the leader")
}

// settleOwnership determines the archive state of a cluster that has no claim yet. A restored cluster first looks up the prefix's owner. A
// cluster without an archive then tries to make the first claim on the prefix. If another cluster owns the prefix, the next attempt waits
// for about claimRetry, unless now is set.
func (t *term) settleOwnership(ctx context.Context, now bool) error {
	if lineage := t.node.Lineage(); lineage.Archive == store.ArchiveRestored {
		if err := t.findOwner(ctx, lineage.Origin()); err != nil {
			return err
		}
	}
	if t.node.Lineage().Archive != store.ArchiveNone || !t.config.Enable {
		return nil
	}
	t.health.fallBehind()
	if !now && time.Now().Before(t.claimAt) {
		return t.claimErr
	}
	owner, err := t.bucket.ClaimFirst(ctx, string(t.at), t.newClaim())
	if errors.Is(err, layout.ErrOwned) {
		t.claimAt = time.Now().Add(claimRetry/2 + rand.N(claimRetry))
		t.claimErr = fmt.Errorf("%w; this cluster has no archive until it has a prefix of its own, "+
			"or cpnode archive claim --force ends the other", err)
		return t.claimErr
	}
	if err != nil {
		return err
	}
	t.logger.Info("claimed the object store prefix")
	return t.update(ctx, ops.UpdateArchive{State: store.ArchiveOwned, Claim: owner.Number})
}

// newClaim returns the content of a claim for this cluster. The claim includes the Kafka leader epoch, so that a later restore can choose a
// higher epoch.
func (t *term) newClaim() layout.Claim {
	return layout.Claim{Format: layout.Format, ClaimedAt: t.node.Now().UnixMilli(), LeaderEpoch: t.node.Lineage().LeaderEpoch}
}

// takeOver implements Claim. Unless the cluster's own claim is already the newest, takeOver writes a claim above all existing claims. The
// ownership is then committed to the Raft log. An ended cluster cannot take over.
func (t *term) takeOver(ctx context.Context) error {
	if err := t.lookForEnd(ctx); err != nil {
		return err
	}
	lineage := t.node.Lineage()
	if lineage.Archive == store.ArchiveEnded {
		return ops.NotOwner(lineage)
	}
	owners, err := t.bucket.Owners(ctx)
	if err != nil {
		return err
	}
	own := layout.Owner{Number: lineage.Claim, ClusterID: string(t.at)}
	isNewest := lineage.Archive == store.ArchiveOwned && len(owners) > 0 && owners[len(owners)-1] == own
	isMirrored, err := t.bucket.IsMirrored(ctx, own)
	if err != nil {
		return err
	}
	if !isNewest {
		own = layout.NextOwner(owners, own.ClusterID, lineage.Claim)
	}
	// A claim written by a mirror marks the store as a copy, so even the newest claim is overwritten in that case.
	if !isNewest || isMirrored {
		t.stopWriting()
		if err := t.claimAs(ctx, own, lineage); err != nil {
			return err
		}
	}
	return t.becomeOwner(ctx, own)
}

// becomeOwner commits that the cluster owns the prefix with the given claim. If archiving is disabled, the archive is then abandoned, so
// that object deletion does not wait for archiving.
func (t *term) becomeOwner(ctx context.Context, own layout.Owner) error {
	// Inherits allows the cluster to delete the objects of any earlier cluster under the prefix, even a cluster that it was not restored
	// from.
	if err := t.update(ctx, ops.UpdateArchive{State: store.ArchiveOwned, Claim: own.Number, Inherits: true}); err != nil {
		return err
	}
	t.health.forgetProblem()
	if t.config.Enable {
		return nil
	}
	return t.abandon(ctx)
}

// claimAs writes the claim own, and ends all earlier owners. If this cluster's archive was abandoned, the archive's remains and marker are
// deleted first.
func (t *term) claimAs(ctx context.Context, own layout.Owner, lineage store.Lineage) error {
	// t.cleared makes clearAbandoned do nothing. The flag is reset before the call to force the deletion, and afterwards because a new
	// archive begins.
	if lineage.Archive == store.ArchiveAbandoned { // the remains may refer to deleted objects
		t.cleared = false
		if err := t.clearAbandoned(ctx); err != nil {
			return err
		}
		t.cleared = false
		if err := t.bucket.Delete(ctx, t.at.Abandoned()); err != nil {
			return err
		}
	}
	if err := t.bucket.TakeOver(ctx, own, t.newClaim()); err != nil {
		return err
	}
	t.logger.Info("took over the object store prefix", "claim", own.Number)
	return nil
}

// abandon stops the writer, and commits that the archive is abandoned. This must work while the bucket cannot be written, so a failure
// to write the marker is only logged; clearAbandoned writes the marker later.
func (t *term) abandon(ctx context.Context) error {
	t.stopWriting()
	t.cleared = false
	if err := t.bucket.Put(ctx, t.at.Abandoned(), []byte("\n")); err != nil {
		t.logger.Warn("the archive is not yet marked as abandoned", "error", err)
	}
	return t.update(ctx, ops.UpdateArchive{State: store.ArchiveAbandoned})
}

// clearAbandoned writes the marker of an abandoned archive if necessary, and deletes the bases, the segments and any fork marker. After a
// success, t.cleared makes later calls do nothing.
func (t *term) clearAbandoned(ctx context.Context) error {
	if t.cleared {
		return nil
	}
	c, err := t.bucket.Catalog(ctx, string(t.at))
	if err != nil {
		return err
	}
	if !c.Abandoned {
		err = t.bucket.Put(ctx, t.at.Abandoned(), []byte("\n"))
	}
	// The marker is written first, so that no restore mistakes the remains for an archive. A full store is the exception, and has space for
	// the marker only after the deletion.
	if err == nil || objectstore.CauseOf(err) == objectstore.CauseFull {
		err = cmp.Or(t.bucket.Delete(ctx, c.DropAll()...), err)
	}
	if err == nil && c.Forked {
		err = t.bucket.Delete(ctx, t.at.Forked())
	}
	t.cleared = err == nil
	return err
}

// lookForEnd checks the bucket for this cluster's ended marker. If another cluster has written the marker, lookForEnd commits that this
// cluster has ended.
func (t *term) lookForEnd(ctx context.Context) error {
	t.endCheckedAt = time.Now()
	by, err := EndedBy(ctx, t.bucket.Objects, string(t.at))
	if by == "" {
		return err
	}
	return t.update(ctx, ops.UpdateArchive{State: store.ArchiveEnded, Other: by})
}
