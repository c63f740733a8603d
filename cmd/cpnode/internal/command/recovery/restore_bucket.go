package recovery

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/settings"
	"github.com/cpnode/cpnode/cmd/cpnode/restore"
	"github.com/cpnode/cpnode/internal/storeio/storeretry"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables"
)

// bucketRestore is one run of `cpnode restore --from-bucket`.
type bucketRestore struct {
	failover
	objects objectstore.Store

	tables        []store.Table
	tableWarnings []string
	confirmed     bool
	owner         *archive.Summary // the newest claim at the time of the confirmation
}

func (f *restoreFlags) runFromBucket(cmd *cobra.Command) error {
	source, err := f.source.source()
	if err != nil {
		return err
	}
	oldStore, err := loadEndSource(cmd, f.endSource)
	if err != nil {
		return err
	}
	loaded, err := settings.LoadStore(cmd)
	if err != nil {
		return err
	}
	cmd.SetContext(storeretry.Patient(cmd.Context()))
	objects, err := settings.OpenLoadedStore(cmd.Context(), loaded)
	if err != nil {
		return err
	}
	defer objects.Close() //nolint:errcheck // every put was confirmed
	source.Objects = objects
	r := &bucketRestore{failover: failover{restoreFlags: f, cmd: cmd}, objects: objects}
	if r.store, err = loaded.ObjectStoreWithSecret(); err != nil {
		return err
	}
	defer r.close()
	options := archive.RestoreOptions{Source: source, ReadOnly: f.readOnly, Notice: r.say, Confirm: r.confirm}
	options.ExtraOffsets = int64(*f.extraOffsets)
	options.MirrorSource = func() objectstore.Store { return r.readableSource(oldStore) }
	options.BeforeClaim = r.checkOwnerStopped
	options.OnTables = func(all []store.Table) { r.tables = all }
	var completeIndex uint64
	if !f.allowMissing {
		options.OnLoss = r.weighLoss
		options.OnComplete = func(index uint64) { completeIndex = index }
	}
	report, point, err := archive.Restore(cmd.Context(), options, f.dir, f.self)
	if err != nil {
		return err
	}
	result := restoreResult{RestoreReport: report, From: &point}
	result.Source = r.endOldCluster(oldStore, point.ClusterID, report.ClusterID)
	if completeIndex == point.Index {
		result.Objects = restore.CountObjects(f.dir)
	} else {
		result.Objects = restore.CheckObjects(cmd.Context(), f.dir, objects, nil)
	}
	result.Tables = checkRestoredTables(cmd, f.dir, objects, nil, r.tableWarnings)
	return cli.Verdict(result.Objects.Complete() || (f.allowMissing && result.Objects.Checked), f.print(cmd, result))
}

func (r *bucketRestore) say(text string) { fmt.Fprintln(r.cmd.ErrOrStderr(), output.Printable(text)) }

func (r *bucketRestore) confirm(p archive.Point) error {
	r.say("replayed " + describePoint(p))
	warnOfGap(r.cmd, p)
	owners, err := archive.Inspect(r.cmd.Context(), r.objects)
	if err != nil {
		return err
	}
	r.mirrored = mirroredCluster(owners, p.ClusterID)
	if len(owners) > 0 {
		r.owner = &owners[len(owners)-1]
	}
	question := r.announceTakeover(r.cmd, owners)
	r.warnOfTables()
	guard.NameCluster(r.cmd, "Cluster "+p.ClusterID)
	err = guard.Confirm(r.cmd, *r.yes || r.readOnly, question)
	r.confirmed = err == nil
	return err
}

// announceTakeover describes the prefix if it is a mirror's copy, and returns the question that confirms the takeover.
func (f *restoreFlags) announceTakeover(cmd *cobra.Command, owners []archive.Summary) string {
	copied := currentCopy(owners)
	if copied == nil {
		return takeoverQuestion
	}
	fmt.Fprintln(cmd.ErrOrStderr(), output.Printable(describeCopy(copied)))
	if !f.readOnly {
		fmt.Fprintln(cmd.ErrOrStderr(), "A takeover stops the mirror permanently.")
	}
	return "Take over the copy with this state? The old cluster ends if its bucket can be reached, and the writes that it " +
		"acknowledged after this state are lost."
}

// mirroredCluster goes by the claim of the restored cluster, since an interrupted restore may have left its own above that.
func mirroredCluster(owners []archive.Summary, restored string) (newest *archive.Summary) {
	if claim := claimOf(owners, restored); claim == nil || claim.Copy == nil {
		return nil
	}
	for i := range owners {
		if owners[i].Copy != nil {
			newest = &owners[i]
		}
	}
	return newest
}

func (r *bucketRestore) warnOfTables() {
	stores, closeOwn := openTableStores(r.cmd, r.objects, nil)
	defer closeOwn()
	if r.mirrored != nil && stores.Own != nil && len(r.tables) > 0 {
		output.Warn(r.cmd, "table.store.url is set, but the copy stores the tables under its own prefix "+tables.DefaultPrefix+
			": unset that key, unless you have moved the tables; in the old location, both clusters would write and delete the "+
			"same files")
	}
	r.tableWarnings = tableFindings(stores.Check(r.cmd.Context(), r.tables))
	for _, line := range r.tableWarnings {
		output.Warn(r.cmd, line)
	}
}
