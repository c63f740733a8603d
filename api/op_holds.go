package api

import (
	"cmp"
	"context"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// DeletionHooks tell the API how a node deletes objects. The zero value means that another system deletes them.
type DeletionHooks struct {
	// Grace returns how long the node keeps an object that no batch refers to.
	Grace func() time.Duration
	// LongestHold is the longest time for which a backup may keep objects from being deleted; 0 means that there is no limit. It
	// follows from the erasure bound, reclaim.max.dead.age.ms: the time within which deleted records must be physically gone.
	LongestHold time.Duration
	// ErasureBound is that bound; 0 means that there is none.
	ErasureBound time.Duration
	// IsDefaultBound means that a hold beyond LongestHold extends the bound, and is not rejected.
	IsDefaultBound bool
}

// holdLimit returns the longest hold that is accepted, or 0 if there is no limit.
func (h *DeletionHooks) holdLimit() time.Duration {
	if h.IsDefaultBound {
		return 0
	}
	return h.LongestHold
}

// reportErasureBound sets the erasure bound in a status. The bound allows LongestHold for the deletion of an emptied object, so a longer
// grace period or active hold extends the bound by the difference.
func (e *Embedded) reportErasureBound(status *ClusterStatusResponse) {
	w := e.workers.Load()
	if w == nil || w.Deletion.ErasureBound == 0 {
		return
	}
	hooks := w.Deletion
	var keptMs int64
	if hooks.Grace != nil {
		keptMs = hooks.Grace().Milliseconds()
	}
	// A status must be available immediately, even if the node has no state yet, or cannot read it.
	_ = e.node.ViewNow(func(tx *store.ReadTx) error {
		holds, err := tx.Holds()
		for _, h := range holds {
			if h.Until > e.nowMs() {
				keptMs = max(keptMs, h.Until-h.From)
			}
		}
		return err
	})
	status.ErasureBoundMs = hooks.ErasureBound.Milliseconds() + max(keptMs-hooks.LongestHold.Milliseconds(), 0)
	status.IsDefaultErasureBound = hooks.IsDefaultBound
}

// HoldObjectsRequest keeps the objects that the state refers to, for a backup that is taken afterwards. Until the hold
// ends, get-files-to-delete lists no file that is marked after it began. After the backup, repeat the request with only
// `held_from` and `held_until`, which narrows the hold to the files that exist by then. A hold is rejected if it would break
// an explicit `reclaim.max.dead.age.ms`.
type HoldObjectsRequest struct {
	KeepMs    int64 `json:"keep_ms" default:"0" min:"0" doc:"How long to hold the objects, up to ten years. 0 creates no hold."`
	HeldFrom  int64 `json:"held_from,omitzero" default:"0" min:"0" doc:"Of a hold to narrow. Needs feature level 13."`
	HeldUntil int64 `json:"held_until,omitzero" default:"0" min:"0" doc:"Of a hold to narrow."`
}

// HoldObjectsResponse describes the hold.
type HoldObjectsResponse struct {
	HeldFrom      int64 `json:"held_from" doc:"Unix ms; 0 without a hold."`
	HeldUntil     int64 `json:"held_until" doc:"Unix ms; 0 without a hold, or if the hold to narrow has ended."`
	CompleteUntil int64 `json:"complete_until" doc:"Unix ms until which the objects exist, by hold or grace period; 0 if unknown."`
	DefaultKeepMs int64 `json:"default_keep_ms,omitzero" doc:"Seven days, or what the erasure bound allows; 0 if no hold is possible."`
	CanNarrow     bool  `json:"can_narrow,omitzero" doc:"The cluster's feature level allows narrowing the hold."`
}

// ReleaseObjectsRequest ends a hold of hold-objects early, or all holds. The affected backups can then lose records.
type ReleaseObjectsRequest struct {
	HeldFrom  int64 `json:"held_from" default:"0" min:"0" doc:"As returned by hold-objects."`
	HeldUntil int64 `json:"held_until" default:"0" min:"0" doc:"As returned by hold-objects."`
	All       bool  `json:"all" default:"false" doc:"End every hold instead."`
}

// ReleaseObjectsResponse counts the holds that were ended.
type ReleaseObjectsResponse struct {
	Released int64 `json:"released"`
}

const defaultHold, longestHold = 7 * 24 * time.Hour, 3650 * 24 * time.Hour

// Validate bounds the duration, and requires that the request either creates or narrows a hold.
func (r *HoldObjectsRequest) Validate(ops.Limits) error {
	if r.KeepMs < 0 || r.KeepMs > longestHold.Milliseconds() {
		return ops.Errorf(ops.InvalidRequest, "keep_ms: must be between 0 and ten years")
	}
	if (r.HeldFrom != 0) != (r.HeldUntil != 0) || (r.HeldUntil != 0 && r.KeepMs != 0) {
		return ops.Errorf(ops.InvalidRequest, "held_from: set either keep_ms, or held_from and held_until")
	}
	return nil
}

// Validate requires that the request names either one hold or all.
func (r *ReleaseObjectsRequest) Validate(ops.Limits) error {
	if r.All == (r.HeldUntil != 0) {
		return ops.Errorf(ops.InvalidRequest, "all: set either this, or held_from and held_until")
	}
	return nil
}

// holdObjects creates a hold, and returns until when a backup that is taken now stays complete. With a KeepMs of 0 it only returns that
// time, unless the request identifies a hold to narrow.
func holdObjects(ctx context.Context, e *Embedded, r *HoldObjectsRequest) (*HoldObjectsResponse, error) {
	if e.node.LeaderID() != e.id {
		return nil, raftnode.ErrNotLeader
	}
	if r.HeldUntil != 0 {
		return narrowHold(ctx, e, store.Hold{From: r.HeldFrom, Until: r.HeldUntil})
	}
	var hooks DeletionHooks
	if w := e.workers.Load(); w != nil {
		hooks = w.Deletion
	}
	now := e.nowMs()
	lineage := e.lineage()
	response := &HoldObjectsResponse{CanNarrow: e.FeatureLevel() >= store.NarrowHoldLevel}
	if !deletedByAnother(lineage) {
		response.DefaultKeepMs = min(defaultHold, cmp.Or(hooks.holdLimit(), defaultHold)).Milliseconds()
	}
	if hooks.Grace != nil && !deletedByAnother(lineage) {
		response.CompleteUntil = now + hooks.Grace().Milliseconds()
	}
	if r.KeepMs == 0 {
		return response, nil
	}
	if err := checkHold(r.KeepMs, hooks.holdLimit(), lineage); err != nil {
		return nil, err
	}
	response.HeldFrom = now
	response.HeldUntil = now + r.KeepMs
	response.CompleteUntil = max(response.CompleteUntil, response.HeldUntil)
	updated, err := e.updateHolds(ctx, ops.UpdateHolds{NowMs: now, Until: response.HeldUntil})
	if updated.Full {
		return nil, ops.Errorf(ops.InvalidRequest,
			"keep_ms: the cluster has too many holds: keep fewer backups, or run cpnode files release")
	}
	return response, err
}

// narrowHold limits a hold to the files that exist now. The hold's backup was taken earlier, and so refers to no later file.
func narrowHold(ctx context.Context, e *Embedded, hold store.Hold) (*HoldObjectsResponse, error) {
	if e.FeatureLevel() < store.NarrowHoldLevel {
		return nil, ops.Errorf(ops.UnsupportedFeatureLevel, "held_from: needs feature level %d", store.NarrowHoldLevel)
	}
	updated, err := e.updateHolds(ctx, ops.UpdateHolds{NowMs: e.nowMs(), Narrow: hold})
	if !updated.Narrowed {
		return &HoldObjectsResponse{}, err
	}
	return &HoldObjectsResponse{HeldFrom: hold.From, HeldUntil: hold.Until, CompleteUntil: hold.Until}, err
}

// deletedByAnother reports whether another cluster owns the object store's prefix, or may own it. That cluster deletes objects without
// knowing of this one's holds.
func deletedByAnother(l store.Lineage) bool {
	return ops.NotOwner(l) != nil || l.Archive == store.ArchiveRestored
}

// inheritedHoldUntil returns the end of the last active hold that this cluster may have inherited in a restore, or 0. Until then
// orphans must stay, because the later backups of the original cluster refer to objects that this state does not know. It also returns
// 0 if the state cannot be read, which is safe: no orphan can be fenced then either.
func (e *Embedded) inheritedHoldUntil(ctx context.Context) (until int64) {
	lineage := e.lineage()
	now := e.nowMs()
	// The cluster was never restored.
	if lineage.LeaderEpoch == 0 {
		return 0
	}
	_, _ = e.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
		holds, err := tx.Holds()
		for _, h := range holds {
			if h.Until > now && (lineage.Claim == 0 || h.From <= lineage.ClaimedAt) {
				until = max(until, h.Until)
			}
		}
		return err
	})
	return until
}

// checkHold rejects a hold that this cluster could not honor, or that would keep deleted records for longer than
// reclaim.max.dead.age.ms.
func checkHold(keepMs int64, longest time.Duration, lineage store.Lineage) error {
	switch {
	case deletedByAnother(lineage):
		return ops.Errorf(ops.InvalidRequest, "keep_ms: this cluster does not own its object store prefix, so it cannot hold objects: "+
			"back up the owner, or run cpnode archive claim")
	case longest > 0 && keepMs > longest.Milliseconds():
		return ops.Errorf(ops.InvalidRequest, "keep_ms: reclaim.max.dead.age.ms allows at most %s, since held objects keep deleted "+
			"records: request less time, or raise that key", longest)
	}
	return nil
}

// releaseObjects ends one hold or all of them, and returns how many it ended.
func releaseObjects(ctx context.Context, e *Embedded, r *ReleaseObjectsRequest) (*ReleaseObjectsResponse, error) {
	hold := store.Hold{From: r.HeldFrom, Until: r.HeldUntil}
	updated, err := e.updateHolds(ctx, ops.UpdateHolds{NowMs: e.nowMs(), Release: hold, ReleaseAll: r.All})
	return &ReleaseObjectsResponse{updated.Released}, err
}

// updateHolds proposes a change of the holds.
func (e *Embedded) updateHolds(ctx context.Context, update ops.UpdateHolds) (ops.HoldsUpdated, error) {
	result, err := e.node.Propose(ctx, &update)
	updated, _ := result.Answer.(ops.HoldsUpdated)
	return updated, err
}

// nowMs returns the time by the clock with which the node stamps its log entries.
func (e *Embedded) nowMs() int64 { return e.node.Now().UnixMilli() }

// unheldFiles is get-files-to-delete without the files that are held. Whether a hold has ended depends on the clock, which
// no query of the state reads.
type unheldFiles struct {
	ops.GetFilesToDeleteRequest
	nowMs int64
}

func (r *unheldFiles) Query(tx *store.ReadTx, limits ops.Limits) (any, error) {
	holds, err := tx.Holds()
	if err != nil {
		return nil, err
	}
	return r.QueryUnheld(tx, limits, holds, r.nowMs)
}
