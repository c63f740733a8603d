package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/objectstore"
)

// checkTarget verifies that the mirror may write to the target, which must be empty or contain only claims written by a mirror. The result
// is the target's claims.
func (m *mirror) checkTarget(ctx context.Context) ([]layout.Owner, error) {
	clear(m.mirrored) // read the claims again: a cluster moved to the copy overwrites the mirrored claim
	owners, err := m.ownClaims(ctx)
	if err != nil || len(owners) > 0 {
		return owners, err
	}
	m.forget() // any earlier copy is gone
	key, err := m.anyKey(ctx)
	if err != nil || key == "" {
		return nil, err
	}
	if owners, err = m.ownClaims(ctx); err != nil || len(owners) > 0 { // another mirror has just started
		return owners, err
	}
	return nil, stop("the target is not a mirror's copy and is not empty, since it has %.200q: use an empty prefix", key)
}

// checkCopy verifies that the copy's archive still reaches the scratch state. If the copy has lost a base or a segment, the mirror
// falls behind, because later segments could not be restored.
func (m *mirror) checkCopy(ctx context.Context) error {
	// Otherwise, the scratch state is expected to be ahead of the copy.
	if m.state != inStep || m.pending != nil {
		return nil
	}
	isWhole, err := m.target.Reaches(ctx, layout.Location(m.scratch.Point.ClusterID), m.scratch.Point.Index)
	if err != nil || isWhole {
		return err
	}
	m.Logger.Error("the copy has lost a base or a segment, so the mirror will write a new base: find out what deletes objects there")
	return m.fallBehind()
}

// ownClaims returns the target's claims. The error is ErrStopped if a cluster, rather than a mirror, wrote any claim. m.mirrored caches the
// claims already verified.
func (m *sides) ownClaims(ctx context.Context) ([]layout.Owner, error) {
	owners, err := m.target.Owners(ctx)
	if err != nil {
		return nil, err
	}
	for _, o := range owners {
		if m.mirrored[o] {
			continue
		}
		claim, err := m.target.ReadClaim(ctx, o)
		if err != nil {
			return nil, err
		}
		if !claim.Mirrored {
			return nil, errClaimed(o.ClusterID)
		}
		m.mirrored[o] = true
	}
	return owners, nil
}

func errClaimed(by string) error {
	return stop("cluster %s has claimed the target, so no mirror may write there: "+
		"this is expected after a failover; otherwise check that source and target are not swapped, and use an empty prefix", by)
}

// anyKey returns the key of any object in the target, or "" if the target is empty. The empty objects that cloud consoles create to
// represent directories are ignored.
func (m *mirror) anyKey(ctx context.Context) (key string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, layout.ListTimeout)
	defer cancel()
	err := m.Target.List(ctx, "", "", func(o objectstore.Object) bool {
		if o.Size > 0 || !strings.HasSuffix(o.Key, "/") {
			key = o.Key
		}
		return key == ""
	})
	return key, err
}

// copyClaim writes the claim of the followed cluster to the target, marked as mirrored. The claim precedes the first object, so that a
// restarted mirror recognizes the target as a copy.
func (m *mirror) copyClaim(ctx context.Context) error {
	own := m.upstream.owner
	owners, err := m.ownClaims(ctx)
	if err != nil || slices.Contains(owners, own) {
		return err
	}
	claim, err := m.source.ReadClaim(ctx, own)
	if err != nil {
		return err
	}
	if !claim.Mirrored { // otherwise the source is a copy too, and Source already identifies the cluster's own store
		claim.Source = m.SourceLocation
	}
	claim.Mirrored = true
	claim.Place = m.TargetLocation
	if err := m.target.PutJSON(ctx, own.Key(), claim); err != nil {
		return err
	}
	// List the claims again, to detect a concurrent restore on the target. The restore may have listed the claims before this claim was
	// written, so withdraw this claim, which could outrank the restore's claim.
	owners, err = m.ownClaims(ctx)
	if errors.Is(err, ErrStopped) {
		return errors.Join(err, m.target.Delete(ctx, own.Key()))
	}
	if err != nil {
		return err
	}
	// Another cluster's claim with the same number indicates a mirror of another source.
	for _, other := range layout.OthersThan(owners, own.ClusterID) {
		if other.Number == own.Number {
			err := stop("a mirror of cluster %s has started on the same target", other.ClusterID)
			return errors.Join(err, m.target.Delete(ctx, own.Key()))
		}
	}
	return nil
}

// publishBase uploads the scratch state to the copy as a base. The copy must already have all objects of the scratch state. The manifest,
// which lists the cluster's nodes, comes from the source's newest base. The base is stored under the cluster's ID (listed.At), as in the
// source.
func (m *mirror) publishBase(ctx context.Context) error {
	at := m.upstream.listed.At
	manifest, err := m.source.ReadManifest(ctx, at, m.upstream.newestBase())
	if err != nil {
		return err
	}
	// Stop before writing to the archive if a cluster has claimed the target meanwhile, as after a failover.
	if _, err := m.ownClaims(ctx); err != nil {
		return err
	}
	snapshot, err := m.scratch.State.Snapshot()
	if err != nil {
		return err
	}
	defer snapshot.Release()
	base := layout.Base{Index: m.scratch.Point.Index, TimeMs: m.scratch.Point.TimeMs, Nonce: layout.NewNonce()}
	// Entry is the fingerprint (hash) of the log entry at a base's index, which a leader uses to detect a fork.
	manifest.Entry = "" // the source's fingerprint is for a different index
	if _, err := m.target.WriteBase(ctx, at, base, snapshot, manifest); err != nil {
		return fmt.Errorf("write a base: %w", err)
	}
	m.baseIndex = base.Index
	return nil
}
