package recovery

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/archive/liveness"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/settings"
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
func (r *bucketRestore) endOldCluster(oldStore *config.Loaded, restored, by string) *sourceResult {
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
	result.Problem = err.Error()
	result.EndCommand = fmt.Sprintf("%s archive end --cluster %s %s", cli.Program, result.ClusterID, oldStoreWords(result.Copy))
	output.Warn(r.cmd, fmt.Sprintf("the old cluster %s was NOT ended: %s", result.ClusterID, result.Problem))
	return result
}

func (r *bucketRestore) endThrough(oldStore *config.Loaded, cluster, by string) error {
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

func (r *bucketRestore) endThroughRecordedSource(by string) error {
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
func (r *bucketRestore) warnOfNewOwner(owners []archive.Summary, ended string) {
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
