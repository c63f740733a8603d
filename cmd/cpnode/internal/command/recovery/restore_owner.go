package recovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/archive/liveness"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/input"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/restore"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// This file keeps a restore from ending a cluster that is running.

const takeoverQuestion = "Take over the prefix with this state? The previous cluster ends, and the " +
	"writes that it acknowledged after this state are lost."

// peerOptions returns how to contact the former nodes: with the Raft certificates of the configuration, if the files can be read.
func (f *restoreFlags) peerOptions(cmd *cobra.Command) peer.Options {
	quiet := slog.New(slog.DiscardHandler)
	options := peer.Options{Self: func() peer.Party { return peer.Party{NodeID: f.self.ID, Addr: f.self.Addr} }}
	if l, err := config.Load(config.Default(), cmd.Flags(), os.Environ()); err == nil {
		if options.Security, err = l.Node.Security().Open(quiet); err == nil {
			return options
		}
	}
	options.Security, _ = peer.SecurityConfig{}.Open(quiet) // reads no file, and so cannot fail
	return options
}

// announceWait returns a function that prints how long a roll call takes.
func announceWait(cmd *cobra.Command, cluster string) func(time.Duration) {
	return func(wait time.Duration) {
		if wait > 0 {
			fmt.Fprintf(cmd.ErrOrStderr(), "cluster %s was active recently: waiting %s to see whether it is still running\n", cluster, wait)
		}
	}
}

// checkOwnerStopped is the last step before the claim. The result is an error if the owner of the prefix is running, or the cluster that a
// mirror has copied here. checkOwnerStopped also opens the copy's source, through which endOldCluster ends that cluster.
func (r *bucketRestore) checkOwnerStopped(t archive.Takeover) error {
	err := r.checkOwnerOfPrefix(t)
	if err == nil && r.mirrored != nil && r.endSource == "" { // --end-source is an explicit order to end that cluster
		err = r.checkMirroredCluster(t.FormerNodes)
	}
	if running, ok := errors.AsType[*liveness.RunningError](err); ok {
		return fmt.Errorf("%w, so nothing was changed: stop that cluster first, use --read-only for a drill, or end that cluster "+
			"permanently with --force, which loses its latest writes", running)
	}
	return err
}

func (r *bucketRestore) checkOwnerOfPrefix(t archive.Takeover) error {
	ctx, owner := r.cmd.Context(), r.owner
	if r.force || owner == nil || owner.Copy != nil || owner.Ended {
		return nil
	}
	check, err := liveness.For(ctx, r.objects, owner.ClusterID, r.peerOptions(r.cmd))
	if err != nil {
		return err
	}
	check.Nodes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(check.Nodes, t.FormerNodes))))
	announceWait(r.cmd, owner.ClusterID)(check.RollCall)
	return check.Run(ctx)
}

// offerTakeover lets the cluster that was restored from a backup file take over the prefix, if the owner has stopped. Otherwise
// offerTakeover explains that the cluster is read-only. The directory is complete in either case. began is the start of the restore.
// The result is set after the takeover of a mirror's copy.
func (f *restoreFlags) offerTakeover(
	cmd *cobra.Command, objects objectstore.Store, report raftnode.RestoreReport, found restore.Objects, began time.Time,
) (*sourceResult, error) {
	owners, err := archive.Inspect(cmd.Context(), objects)
	if err == nil && len(owners) == 0 {
		return nil, nil
	}
	old := &failover{restoreFlags: f, cmd: cmd, mirrored: mirroredCluster(owners, report.FormerClusterID)}
	defer old.close()
	if err == nil && !found.Complete() && !f.force { // the owner's archive may be the better source
		err = errors.New("objects of the backup are missing")
	}
	if err == nil {
		err = f.confirmTakeover(cmd, objects, owners, report)
	}
	if err == nil && old.mirrored != nil {
		err = old.checkBeforeFileTakeover(objects, began)
	}
	if err == nil { // also with --force, which overrides only the check for a running owner
		err = checkStillSince(cmd.Context(), objects, owners[len(owners)-1].ClusterID, began)
	}
	if err != nil {
		output.Warn(cmd, fmt.Sprintf("the new cluster is read-only until `%s archive claim` takes over the prefix: %v", cli.Program, err))
		return nil, cmd.Context().Err()
	}
	if err := archive.ClaimFor(cmd.Context(), objects, report.ClusterID, owners[len(owners)-1].Owner); err != nil {
		return nil, fmt.Errorf("%s is restored, but the takeover of the prefix has failed: %w; start the node, and run `%s archive claim` "+
			"if the cluster is read-only", f.dir, err, cli.Program)
	}
	outcome := describeEnd(owners[len(owners)-1].ClusterID)
	if currentCopy(owners) != nil { // that cluster reads no marker here
		outcome = "the mirror stops"
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "the new cluster owns the prefix, and %s\n", outcome)
	return old.endOldCluster(nil, report.FormerClusterID, report.ClusterID), nil
}

// confirmTakeover returns why the cluster of a backup must not replace the last of owners, or nil.
func (f *restoreFlags) confirmTakeover(
	cmd *cobra.Command, objects objectstore.Store, owners []archive.Summary, report raftnode.RestoreReport,
) error {
	ctx, owner := cmd.Context(), owners[len(owners)-1]
	switch {
	case claimOf(owners, report.FormerClusterID) == nil: // the prefix may be mistyped
		return fmt.Errorf("cluster %s owns the prefix, and the backup's cluster has never owned the prefix", owner.ClusterID)
	case !*f.yes && !input.CanPrompt(cmd):
		return fmt.Errorf("cluster %s owns the prefix, and --yes was not given", owner.ClusterID)
	}
	checkStopped := func() error { return nil }
	if !f.force && !owner.Ended && owner.Copy == nil { // a mirrored cluster is looked for at its source
		check, err := liveness.For(ctx, objects, owner.ClusterID, f.peerOptions(cmd))
		if err != nil {
			return err
		}
		announceWait(cmd, owner.ClusterID)(check.RollCall)
		checkStopped = func() error { return check.Run(ctx) }
	}
	if err := checkStopped(); err != nil {
		return err
	}
	if n := len(owner.Ranges); n > 0 && owner.Ranges[n-1].Last > report.Index {
		output.Warn(cmd, fmt.Sprintf("the archive reaches %s, and is newer than the backup: `%s restore --from-bucket` loses less",
			output.Time(owner.Ranges[n-1].LastTime), cli.Program))
	}
	question := f.announceTakeover(cmd, owners)
	guard.NameCluster(cmd, "Cluster "+owner.ClusterID)
	if err := guard.Confirm(cmd, *f.yes, question); err != nil {
		return errors.New("the takeover was not confirmed")
	}
	return checkStopped() // the owner may have started during the prompt
}

// checkStillSince returns an error if a cluster has archived a change since a restore began. The offset gap may then be too short.
func checkStillSince(ctx context.Context, objects objectstore.Store, cluster string, began time.Time) error {
	activity, err := archive.ActivityOf(ctx, objects, cluster)
	if err == nil && activity.ChangedAt.After(began) {
		return fmt.Errorf("cluster %s has run during this restore", cluster)
	}
	return err
}
