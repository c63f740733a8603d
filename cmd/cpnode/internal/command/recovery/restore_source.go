package recovery

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/archive/liveness"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/settings"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/storelocation"
)

const endSourceFlag = "end-source"

// sourceResult says what has become of the cluster whose bucket was copied.
type sourceResult struct {
	ClusterID string `json:"cluster_id"`
	// Ended means that its bucket has the marker. Otherwise Problem says why not, and EndCommand is what to run later.
	Ended      bool          `json:"ended"`
	Problem    string        `json:"problem,omitempty"`
	EndCommand string        `json:"end_command,omitempty"`
	Copy       *archive.Copy `json:"copy,omitempty"`
}

// failover is the part of a restore that checks and ends the cluster whose bucket was copied.
type failover struct {
	*restoreFlags
	cmd   *cobra.Command
	store objectstore.Config // the configuration of the store that is restored from

	mirrored       *archive.Summary // the newest cluster that a mirror has copied here; nil unless the state is from a copy
	recordedSource *liveness.Source // the source that the copy records; nil with --end-source
	namedSource    io.Closer        // the store of --end-source, once readableSource has opened it
}

func (r *failover) close() {
	if r.recordedSource != nil {
		r.recordedSource.Close()
	}
	if r.namedSource != nil {
		_ = r.namedSource.Close() // it was only read
	}
}

// readableSource returns the store from which the mirror has copied: oldStore if it is set, and otherwise the source that the copy records.
// The result is nil if the prefix is no copy, or if the source does not have the mirrored cluster's archive.
func (r *failover) readableSource(oldStore *config.Loaded) objectstore.Store {
	if r.mirrored == nil || r.readOnly {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.cmd.Context(), liveness.SourceTimeout)
	defer cancel()
	var source objectstore.Store
	if oldStore == nil {
		source = r.recordedSource.Objects
	} else if opened, err := settings.OpenLoadedStore(ctx, oldStore); opened != nil {
		r.namedSource = opened
		if err == nil {
			source = opened
		}
	}
	if source != nil {
		if owners, err := archive.Inspect(ctx, source); err == nil && claimOf(owners, r.mirrored.ClusterID) != nil {
			return source
		}
	}
	output.Warn(r.cmd, "the source's archive cannot be read, so the offset gaps are estimated from the copy: if a partition got "+
		"a million more records than its earlier rate suggests, restore again with --extra-offsets before you start the node")
	return nil
}

// checkMirroredCluster returns a *liveness.RunningError if the mirrored cluster responds at the Raft addresses nodes, or through the source
// that the copy records. checkMirroredCluster also opens that source, and does nothing else with --force.
func (r *failover) checkMirroredCluster(nodes []string) (err error) {
	ctx, cluster := r.cmd.Context(), r.mirrored.ClusterID
	if r.force {
		r.recordedSource = liveness.OpenSource(ctx, r.store, r.mirrored)
		return nil
	}
	// The nodes may have survived their bucket.
	options := r.peerOptions(r.cmd)
	if err := (&liveness.Check{Cluster: cluster, Nodes: nodes, Peer: options}).Run(ctx); err != nil {
		return err
	}
	r.recordedSource, err = liveness.CheckSource(ctx, r.store, r.mirrored, options, announceWait(r.cmd, cluster))
	return err
}

// checkBeforeFileTakeover returns why the cluster of a backup file must not replace the mirrored cluster, or nil. objects is the copy, and
// began is the start of the restore.
func (r *failover) checkBeforeFileTakeover(objects objectstore.Store, began time.Time) error {
	loaded, err := settings.LoadStore(r.cmd)
	if err != nil {
		return err
	}
	if r.store, err = loaded.ObjectStoreWithSecret(); err != nil {
		return err
	}
	cluster := r.mirrored.ClusterID
	copied, err := archive.ActivityOf(r.cmd.Context(), objects, cluster)
	if err != nil {
		return err
	}
	if err := r.checkMirroredCluster(copied.Nodes); err != nil || r.recordedSource.Problem != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.cmd.Context(), liveness.SourceTimeout)
	defer cancel()
	// A source that fails is the usual reason for a failover, so only a proven change counts.
	if atSource, err := archive.ActivityOf(ctx, r.recordedSource.Objects, cluster); err == nil && atSource.ChangedAt.After(began) {
		return fmt.Errorf("cluster %s has run during this restore", cluster)
	}
	return nil
}

func isURL(text string) bool { return strings.Contains(text, "://") }

// loadEndSource returns nil without the flag.
func loadEndSource(cmd *cobra.Command, fileOrURL string) (l *config.Loaded, err error) {
	switch {
	case fileOrURL == "":
		return nil, nil
	case isURL(fileOrURL):
		l, err = settings.LoadOtherStore(cmd, "", fileOrURL)
	default:
		l, err = settings.LoadOtherStore(cmd, fileOrURL, "")
	}
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", endSourceFlag, err)
	}
	return l, nil
}

// endOldCluster follows the restore, which does not depend on it. It returns nil if nothing suggests that the prefix was a copy.
func (r *failover) endOldCluster(oldStore *config.Loaded, restored, by string) *sourceResult {
	if r.readOnly || (r.mirrored == nil && oldStore == nil) {
		return nil
	}
	result := &sourceResult{ClusterID: restored}
	if r.mirrored != nil {
		result.ClusterID = r.mirrored.ClusterID
		result.Copy = r.mirrored.Copy
	}
	var err error
	if oldStore != nil {
		err = r.endThrough(oldStore, result.ClusterID, by)
	} else {
		err = r.endThroughRecordedSource(by)
	}
	if err == nil {
		result.Ended = true
		return result
	}
	result.warnNotEnded(r.cmd, err.Error())
	return result
}

// warnNotEnded records and prints why the old cluster was not ended.
func (s *sourceResult) warnNotEnded(cmd *cobra.Command, problem string) {
	s.Problem = problem
	s.EndCommand = fmt.Sprintf("%s archive end --cluster %s %s", cli.Program, s.ClusterID, oldStoreWords(s.Copy))
	output.Warn(cmd, fmt.Sprintf("the old cluster %s was NOT ended: %s", s.ClusterID, problem))
}

func (r *failover) endThrough(oldStore *config.Loaded, cluster, by string) error {
	ctx, cancel := context.WithTimeout(r.cmd.Context(), liveness.SourceTimeout)
	defer cancel()
	location := storelocation.Of(oldStore.ObjectStore)
	objects, err := settings.OpenLoadedStore(ctx, oldStore)
	if objects != nil {
		defer objects.Close() //nolint:errcheck // the put was confirmed
	}
	if err != nil {
		return err
	}
	owners, err := archive.Inspect(ctx, objects)
	if err != nil {
		return err
	}
	// A bucket that was emptied has no claim, so only its name shows that it is the right one.
	isSource := r.mirrored != nil && strings.TrimSuffix(r.mirrored.Copy.Source, "/") == strings.TrimSuffix(location, "/")
	if !isSource && claimOf(owners, cluster) == nil {
		return fmt.Errorf("%s has no claim from that cluster, so it may run on another bucket or prefix", location)
	}
	if err := archive.End(ctx, objects, cluster, by); err != nil {
		return err
	}
	r.warnOfNewOwner(owners, cluster)
	return nil
}

func (r *failover) endThroughRecordedSource(by string) error {
	if err := r.recordedSource.End(r.cmd.Context(), by); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.cmd.Context(), liveness.SourceTimeout)
	defer cancel()
	owners, _ := archive.Inspect(ctx, r.recordedSource.Objects) // only a warning depends on the result
	r.warnOfNewOwner(owners, r.mirrored.ClusterID)
	return nil
}

// warnOfNewOwner warns if the old object store, whose claims are owners, has another owner than the cluster that has just been ended.
func (r *failover) warnOfNewOwner(owners []archive.Summary, ended string) {
	if n := len(owners); n > 0 && !owners[n-1].Ended && owners[n-1].ClusterID != ended {
		output.Warn(r.cmd, fmt.Sprintf("cluster %s owns the old object store now, and was NOT ended: the copy contains none of its data",
			owners[n-1].ClusterID))
	}
}

// oldStoreWords do not repeat --end-source, which may be what was wrong.
func oldStoreWords(copied *archive.Copy) string {
	if copied != nil && isURL(copied.Source) {
		return "--object.store.url " + cli.ShellWord(copied.Source)
	}
	return "--config OLD_CONFIG"
}

func printSource(p *output.Printer, s *sourceResult) {
	if s == nil {
		return
	}
	if s.Ended {
		p.Line("the old " + describeEnd(s.ClusterID))
		return
	}
	place := "its object store"
	if s.Copy != nil {
		place = sourceOf(s.Copy)
	}
	p.Linef("The old cluster was NOT ended: if it comes back, it accepts writes that the new cluster never sees. Stop its "+
		"nodes, and once %s can be reached, run this with its credentials:", place)
	p.Line("  " + s.EndCommand)
}
