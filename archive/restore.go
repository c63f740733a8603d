package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/archive/internal/replay"
	"github.com/cpnode/cpnode/internal/storeio/storeretry"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
)

// RestoreOptions specify which state Restore restores, and how.
type RestoreOptions struct {
	Source
	// ReadOnly makes the restore claim nothing and write nothing to the store. The new cluster serves only consumers.
	ReadOnly bool
	// ExtraOffsets enlarges the offset gap of every partition.
	ExtraOffsets int64
	// MirrorSource, if set, is called after the claim. It returns the store from which a mirror has copied the prefix, or nil. The offset
	// gaps then also cover what the mirror had not copied yet.
	MirrorSource func() objectstore.Store
	// Notice, if set, is called before Confirm with messages for the operator, such as what happens to the holds that were created
	// after the selected state.
	Notice func(string)
	// OnLoss, if set, makes the restore check that the state's objects exist, and is called before Confirm if any are missing. OnLoss
	// is called again after the claim if the archive has grown meanwhile and objects are then missing. An error cancels the restore.
	OnLoss func(Loss) error
	// OnComplete, if set, is called with the index of each state for which the check of OnLoss has found all objects.
	OnComplete func(index uint64)
	// OnTables, if set, is called with the state's tables before Confirm.
	OnTables func([]store.Table)
	// Confirm, if set, is called with the replayed state before the prefix is claimed. An error cancels the restore.
	Confirm func(Point) error
	// BeforeClaim, if set, is called after Confirm unless the restore is read-only. An error cancels the restore.
	BeforeClaim func(Takeover) error
}

// Takeover describes a claim that is about to be made.
type Takeover struct {
	// ClusterID is the ID of the new cluster.
	ClusterID string
	// FormerNodes are the Raft addresses of the original cluster's nodes, if the archive records them.
	FormerNodes []string
}

// Restore creates a new single-node cluster in dir, with a state from the archive. Unless the restore is read-only, the new cluster
// takes over the prefix, and all earlier owners are ended. After an error, dir is empty, and the restore can be repeated.
func Restore(ctx context.Context, o RestoreOptions, dir string, self raftnode.Peer) (raftnode.RestoreReport, Point, error) {
	// Make the store's client retry a failed request many times.
	ctx = storeretry.Patient(ctx)
	r := &restorer{RestoreOptions: o, ctx: ctx, bucket: layout.Bucket{Objects: o.Objects}, self: self}
	report, err := datadir.RestoreFrom(r, dir, self, datadir.GapOptions{ExtraOffsets: o.ExtraOffsets, FindEnds: r.findEnds})
	if err != nil && r.claimed {
		err = fmt.Errorf("%w; the prefix may be claimed already, and the previous cluster ended: run the restore again", err)
	}
	return report, r.point, err
}

// restorer implements datadir.Origin.
type restorer struct {
	RestoreOptions
	ctx     context.Context
	bucket  layout.Bucket
	self    raftnode.Peer
	cluster string         // the ID of the new cluster
	known   []layout.Owner // the owners before the replay began
	claimed bool
	point   Point
	level   uint64 // the feature level of the replayed state

	checkedIndex uint64 // the index of the last state whose objects were checked
	checkedFile  uint64 // the objects of all files up to this ID exist
}

// Stream implements datadir.Origin. Stream replays the archive, runs the caller's checks and confirmations, and claims the prefix. Stream
// then applies what the previous owner has archived meanwhile, adds the holds of later backups, and passes the state to install. cluster is
// the ID of the new cluster.
func (r *restorer) Stream(cluster, workDir string, install func(io.Reader, *store.Lineage) error) error {
	r.cluster = cluster
	path := filepath.Join(workDir, datadir.StateFile)
	var err error
	if r.known, err = r.bucket.Owners(r.ctx); err != nil {
		return err
	}
	replayed, err := replay.Run(r.ctx, replay.Source(r.Source), path)
	if err != nil {
		return err
	}
	defer func() { _ = replayed.State.Close() }() // the state file is deleted anyway
	if err := r.checkObjects(replayed, workDir); err != nil {
		return err
	}
	holds, err := r.laterHolds(replayed, workDir)
	if err != nil {
		return err
	}
	if err := r.confirm(replayed); err != nil {
		return err
	}
	lineage, err := r.claim(replayed.Machine.Lineage())
	if err == nil && !r.ReadOnly {
		err = r.catchUp(replayed, path)
	}
	if err == nil && r.claimed { // the archive may have grown
		err = r.checkObjects(replayed, workDir)
	}
	if err != nil {
		return err
	}
	if err := addHolds(replayed.State, holds); err != nil {
		return err
	}
	r.point = Point(replayed.Point)
	r.level = replayed.Machine.FeatureLevel()
	snapshot, err := replayed.State.Snapshot()
	if err != nil {
		return err
	}
	stream := datadir.NewSending(snapshot)
	return errors.Join(install(stream, &lineage), stream.Close())
}

// findEnds implements datadir.GapOptions.FindEnds. It runs after the claim, so the archives of the earlier owners no longer grow.
func (r *restorer) findEnds(state *store.Store, workDir string, ends *datadir.KnownEnds) error {
	finder := EndFinder{Objects: r.Objects, Notice: func(text string) { r.notify("%s", text) }, ownCluster: r.cluster}
	if r.ToIndex == 0 && r.ToTime.IsZero() {
		finder.isAtTailOf = r.point.ClusterID
	}
	if r.MirrorSource != nil {
		finder.mirrorSource = r.MirrorSource()
	}
	return finder.Find(r.ctx, state, workDir, ends)
}

// confirm warns of a fork, and calls OnTables, Confirm and BeforeClaim. An error cancels the restore.
func (r *restorer) confirm(replayed *replay.Replayer) error {
	fork, err := DescribeFork(r.ctx, r.Objects, replayed.Point.ClusterID)
	if err != nil {
		return err
	}
	if fork != "" {
		r.notify("warning: %s", fork)
	}
	if err := r.showTables(replayed); err != nil {
		return err
	}
	if r.Confirm != nil {
		if err := r.Confirm(Point(replayed.Point)); err != nil {
			return err
		}
	}
	if r.BeforeClaim == nil || r.ReadOnly {
		return nil
	}
	nodes, err := r.formerNodes(replayed)
	if err != nil {
		return err
	}
	return r.BeforeClaim(Takeover{ClusterID: r.cluster, FormerNodes: nodes})
}

// formerNodes returns the Raft addresses of the original cluster's nodes, from the newest replayed Raft configuration entry. Without such
// an entry, the addresses come from the base's manifest.
func (r *restorer) formerNodes(replayed *replay.Replayer) (addrs []string, _ error) {
	members, _ := replayed.Machine.Members()
	for _, s := range members.Servers {
		addrs = append(addrs, string(s.Address))
	}
	if len(addrs) > 0 {
		return addrs, nil
	}
	var m layout.Manifest
	err := r.bucket.GetJSON(r.ctx, replayed.Manifest, &m)
	if errors.Is(err, objectstore.ErrNotFound) { // a running owner has replaced the base; the caller detects that later
		return nil, nil
	}
	return m.Members, err
}

// claim takes over the prefix, unless the restore is read-only, and returns the new cluster's lineage.
func (r *restorer) claim(replayed store.Lineage) (store.Lineage, error) {
	owners, err := r.bucket.Owners(r.ctx)
	if err != nil || len(owners) == 0 {
		return store.Lineage{}, cmp.Or(err, layout.ErrNoArchive)
	}
	used, err := r.bucket.HighestEpoch(r.ctx, owners)
	if err != nil {
		return store.Lineage{}, err
	}
	now := time.Now()
	// The new cluster's Kafka leader epoch must exceed every epoch that an earlier owner has used.
	lineage := store.Lineage{LeaderEpoch: datadir.NextLeaderEpoch(max(used, replayed.LeaderEpoch), now)}
	if r.ReadOnly {
		lineage.Archive, lineage.Other = store.ArchiveReadOnly, owners[len(owners)-1].ClusterID
		return lineage, nil
	}
	// Fail if a new owner has appeared during the replay or the confirmation prompt, because the replayed state does not contain the new
	// owner's records.
	if newest := owners[len(owners)-1]; !slices.Contains(r.known, newest) {
		return lineage, errOvertaken(newest.ClusterID)
	}
	own := layout.NextOwner(owners, r.cluster, 0)
	lineage.Archive, lineage.Claim, lineage.ClaimedAt, lineage.Inherits = store.ArchiveOwned, own.Number, now.UnixMilli(), true
	err = r.bucket.TakeOver(r.ctx, own, layout.Claim{Format: layout.Format, ClaimedAt: lineage.ClaimedAt, LeaderEpoch: lineage.LeaderEpoch})
	// After any error but ErrOwned, the claim may have been written.
	r.claimed = !errors.Is(err, layout.ErrOwned)
	return lineage, err
}

// catchUp lists the archive again after the claim, and advances the replayed state. Before noticing the ended marker, the previous owner
// may have added segments, or raised the floor and deleted objects.
func (r *restorer) catchUp(replayed *replay.Replayer, path string) error {
	c, err := r.bucket.Catalog(r.ctx, replayed.Point.ClusterID)
	if err != nil {
		return err
	}
	if c.Abandoned || len(c.CompleteBases()) == 0 { // the floors are gone too, so they cannot be checked
		return fmt.Errorf("%w: it was abandoned or removed during the restore", layout.ErrNoArchive)
	}
	// Apply the new segments. After a failure, replay again from a base.
	if replayed.Advance(r.ctx, c) == nil {
		return nil
	}
	if err := replayed.State.Close(); err != nil { // a newer base may have replaced the segments that follow
		return err
	}
	again, err := replay.Start(r.ctx, replay.Source(r.Source), c, path)
	if err == nil {
		*replayed = *again
	}
	return err
}

// Installed writes the new cluster's first base, so that the cluster can be restored even without ever starting. Installed fails if another
// cluster has taken over the prefix during the restore.
func (r *restorer) Installed(state *datadir.Sending) error {
	if r.ReadOnly {
		return nil
	}
	timeMs, members := max(time.Now().UnixMilli(), r.point.TimeMs), layout.NewManifest([]raftnode.Peer{r.self}, r.level)
	first := layout.Base{Index: state.Index(), TimeMs: timeMs, Nonce: layout.NewNonce()}
	if _, err := r.bucket.WriteBase(r.ctx, layout.Location(r.cluster), first, state, members); err != nil {
		return err
	}
	by, err := EndedBy(r.ctx, r.Objects, r.cluster)
	if by != "" {
		// The other cluster's claim is in force now, so Restore must not advise running the restore again.
		r.claimed = false
		return errOvertaken(by)
	}
	return err
}

func errOvertaken(by string) error {
	return fmt.Errorf("%w: %s claimed it during this restore", layout.ErrOwned, by)
}
