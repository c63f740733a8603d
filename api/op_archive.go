package api

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// ArchiveStatus is the archive of the state in the object store, as the leader sees it.
type ArchiveStatus struct {
	State               string `json:"state" doc:"none, owner, abandoned, restored, read-only or ended."`
	Owner               string `json:"owner" doc:"With read-only, ended or a wrong store: the cluster that owns the prefix."`
	FloorIndex          int64  `json:"floor_index" doc:"The oldest log index that can be restored; 0 until objects are first deleted."`
	ArchivedIndex       int64  `json:"archived_index" doc:"The newest log index that can be restored; 0 if none."`
	LagMs               int64  `json:"lag_ms" doc:"The age of the oldest change that cannot be restored yet."`
	Problem             string `json:"problem" doc:"Why the archive is not being written, or deletion waits; otherwise empty."`
	KeepsEarlierObjects bool   `json:"keeps_earlier_objects" doc:"Objects of an earlier cluster id are due for deletion, and wait for archive-claim."`
	InheritedHoldUntil  int64  `json:"inherited_hold_until,omitzero" doc:"Unix ms at which the last hold from before a restore ends."`
	Forked              bool   `json:"forked,omitzero" doc:"The problem is that two copies of the cluster's data directories have run."`
	Disabled            bool   `json:"disabled,omitzero" doc:"The problem is that archive.enable is false on the leader of the cluster that owns the prefix."`
	StoreFull           bool   `json:"store_full,omitzero" doc:"The problem is that the object store has no space, or is at its quota."`
	Location            string `json:"location,omitzero" doc:"The leader's bucket or directory, and its prefix."`
}

// ArchiveHooks connect the API to a node's archiver. The zero value means that the node has none.
type ArchiveHooks struct {
	Status         func() ArchiveStatus
	Claim, Abandon func(context.Context) error
	// CheckClaim, if set, is called before Claim, which makes this cluster the owner of its object store prefix. CheckClaim looks up
	// the state's objects, and rejects a claim on the wrong store.
	CheckClaim func(context.Context, *ArchiveClaimRequest) (ClaimedObjects, error)
	// Mirrored, if set, is called before Claim, and returns the zero value unless the claim takes over a mirror's copy of another cluster.
	Mirrored func(context.Context) (MirroredCluster, error)
}

// ArchiveClaimRequest makes this cluster the owner of its object store prefix, and of the objects of the clusters that it was
// restored from. Every other cluster that owns the prefix is ended, and rejects writes.
type ArchiveClaimRequest struct {
	Force bool `json:"force,omitzero" default:"false" doc:"Claim the store even if objects are missing, or its owner is running or unrelated."`
}

// ClaimedObjects says whether the claimed store has the objects that the state refers to.
type ClaimedObjects struct {
	Needed  int64 `json:"needed" doc:"Objects that the state refers to."`
	Checked int64 `json:"checked" doc:"Objects that were looked up: the oldest, at most 1,000."`
	Missing int64 `json:"missing" doc:"Checked objects that are missing from the store."`
}

// MirroredCluster is the cluster that a mirror has copied to the claimed prefix. That cluster reads only its own object store, so the claim
// does not end the cluster.
type MirroredCluster struct {
	ClusterID string `json:"cluster_id" doc:"The cluster that the mirror has copied."`
	Source    string `json:"source" doc:"The location of that cluster's object store; empty if the mirror never caught up."`
}

// ArchiveClaimResponse is the status afterwards.
type ArchiveClaimResponse struct {
	Archive  ArchiveStatus   `json:"archive"`
	Objects  ClaimedObjects  `json:"objects,omitzero" doc:"Absent if the state refers to no objects."`
	NotEnded MirroredCluster `json:"not_ended,omitzero" doc:"After the claim of a mirror's copy: the old cluster, which is not ended."`
}

// ArchiveAbandonRequest abandons the archive. Objects are then deleted without waiting for the archive, and the cluster can no
// longer be restored from its object store.
type ArchiveAbandonRequest struct{}

// ArchiveAbandonResponse is the status afterwards.
type ArchiveAbandonResponse struct {
	Archive ArchiveStatus `json:"archive"`
}

// Validate has nothing to check.
func (*ArchiveClaimRequest) Validate(ops.Limits) error { return nil }

// Validate has nothing to check.
func (*ArchiveAbandonRequest) Validate(ops.Limits) error { return nil }

// archiveClaim makes this cluster the owner of its prefix, after the check that the store has its objects.
func archiveClaim(ctx context.Context, e *Embedded, r *ArchiveClaimRequest) (*ArchiveClaimResponse, error) {
	hooks, err := e.archiveHooks()
	if err != nil {
		return nil, err
	}
	var objects ClaimedObjects
	if hooks.CheckClaim != nil {
		objects, err = hooks.CheckClaim(ctx, r)
	}
	var mirrored MirroredCluster
	if err == nil && hooks.Mirrored != nil {
		mirrored, err = hooks.Mirrored(ctx)
	}
	if err == nil {
		err = hooks.Claim(ctx)
	}
	return &ArchiveClaimResponse{hooks.Status(), objects, mirrored}, err
}

func archiveAbandon(ctx context.Context, e *Embedded, _ *ArchiveAbandonRequest) (*ArchiveAbandonResponse, error) {
	hooks, err := e.archiveHooks()
	if err != nil {
		return nil, err
	}
	err = hooks.Abandon(ctx)
	return &ArchiveAbandonResponse{hooks.Status()}, err
}

// archiveHooks returns the archiver of this node, which must be the leader.
func (e *Embedded) archiveHooks() (*ArchiveHooks, error) {
	w, err := e.leaderWorkers()
	if err != nil {
		return nil, err
	}
	if w.Archive.Status == nil {
		return nil, ops.Errorf(ops.InvalidRequest, "the leader, %s, has no durable object store: set one on all nodes and restart them",
			e.id)
	}
	return &w.Archive, nil
}

// ReadOnly returns why this cluster accepts no records, or nil if it does. It opens no transaction, so a broker can call it before each
// upload.
func (e *Embedded) ReadOnly() error { return ops.NotOwner(e.lineage()) }

// LeaderEpoch returns the leader epoch that the latest restore or recovery began in all partitions, or 0. It reads no
// state.
func (e *Embedded) LeaderEpoch() int32 { return e.lineage().LeaderEpoch }

func (e *Embedded) lineage() store.Lineage { return e.node.Lineage() }

// archiveLagLimit is twelve default intervals, and the threshold of the alert.
const archiveLagLimit = time.Minute

// findings returns what the archive's status means for an operator.
func (a *ArchiveStatus) findings() (found []Finding) {
	add := func(code problem.Code, cause string) { found = append(found, newFinding(code, "", cause)) }
	switch lag := time.Duration(a.LagMs) * time.Millisecond; {
	case a.State == "ended" && a.Owner == "(unknown)": // the marker names no cluster
		add(problem.ClusterEnded, "its object store has the marker of cpnode archive end")
	case a.State == "ended":
		add(problem.ClusterEnded, "cluster "+a.Owner+" has taken over its object store prefix")
	case a.State == "read-only" && a.Forked && a.Owner == "":
		add(problem.ClusterRolledBack, "the data directories were restored from a copy, or a copy of them has run")
	case a.State == "read-only":
		add(problem.ClusterReadOnly, "cluster "+a.Owner+" owns its object store prefix")
	case a.Forked && a.State != "owner":
		add(problem.ClusterForked, "two copies of this cluster's data directories have run")
	case a.State == "owner" && a.Owner != "":
		add(problem.ForeignStore, "cluster "+a.Owner+" owns it")
	case a.State == "owner" && a.StoreFull:
		add(problem.StoreFull, "no objects are deleted until the archive has caught up, and the archive waits for space: "+a.Problem)
	case a.State == "abandoned" && a.StoreFull:
		add(problem.StoreFullWithoutArchive, a.Problem)
	case lag >= archiveLagLimit || a.Problem != "":
		cause := cmp.Or(a.Problem, "a base is still being uploaded or read back")
		if lag > 0 && a.State == "owner" {
			cause += fmt.Sprintf("; changes of the last %s cannot be restored from the object store", lag.Round(time.Second))
		}
		add(problem.ArchiveLagging, cause)
	}
	if a.KeepsEarlierObjects {
		add(problem.EarlierObjectsKept, "the cluster that this cluster was restored from may still be running")
	}
	return found
}
