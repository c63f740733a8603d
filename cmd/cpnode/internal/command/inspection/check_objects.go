package inspection

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/listing"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/settings"
	"github.com/cpnode/cpnode/cmd/cpnode/objectcheck"
	"github.com/cpnode/cpnode/internal/storeio/storeretry"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/purger"
)

// objectsFlags are those of `cpnode check --objects`.
type objectsFlags struct {
	wanted, remove, yes bool
	olderThan           time.Duration
	limit               int
	formerClusters      []string
}

func addObjectsFlags(c *cobra.Command) *objectsFlags {
	f := &objectsFlags{}
	c.Flags().BoolVar(&f.wanted, "objects", false, "compare the object store with the files of a running cluster")
	cli.DurationVar(c, &f.olderThan, "older-than", purger.OrphanAge,
		"with --objects: skip newer objects, whose commit may still be in flight")
	c.Flags().BoolVar(&f.remove, "delete", false, "with --objects: delete orphaned objects, fencing each key against a late commit")
	c.Flags().StringSliceVar(&f.formerClusters, "former-cluster", nil,
		"with --objects: ID of a former cluster, whose objects can also be orphans")
	c.Flags().BoolVarP(&f.yes, "yes", "y", false, "with --delete: skip the confirmation prompt")
	c.Flags().IntVar(&f.limit, "limit", listing.PageRows, "with --objects: maximum findings to list (all are counted); 0 = no limit")
	config.AddObjectStoreFlags(c.Flags())
	return f
}

func (f *objectsFlags) checkArgs(cmd *cobra.Command, args []string) error {
	if !f.wanted {
		return cli.Exactly(1, cmd, args)
	}
	switch {
	case len(args) > 0:
		return cli.Usagef("--objects checks a running cluster and does not accept %s", args[0])
	case f.olderThan < 0:
		return cli.Usagef("--older-than: must be >= 0")
	case f.limit < 0:
		return cli.Usagef("--limit: must be >= 0")
	}
	for _, id := range f.formerClusters {
		if !settings.IsClusterID(id) {
			return cli.Usagef("--former-cluster: %q is not a cluster ID (32 lower-case hexadecimal digits)", id)
		}
	}
	return nil
}

func checkObjects(cmd *cobra.Command, flags *connection.Flags, f *objectsFlags) error {
	l, err := settings.LoadStore(cmd)
	if err != nil {
		return err
	}
	cmd.SetContext(storeretry.Patient(cmd.Context()))
	objects, err := settings.OpenLoadedStore(cmd.Context(), l)
	if err != nil {
		return err
	}
	defer objects.Close() //nolint:errcheck // only read, or answered
	return flags.Run(cmd, nil, func(ctx context.Context, s *connection.Session, _ []string) error {
		check := &objectcheck.Check{
			Client: s.Client, Objects: objects, Prefix: l.ObjectStore.Prefix, ModifiedBefore: time.Now().Add(-f.olderThan),
			FormerClusters: f.formerClusters, MaxFindings: f.limit,
			Location:    cmp.Or(l.ObjectStore.S3.Bucket, l.ObjectStore.Directory) + "/" + l.ObjectStore.Prefix,
			IsDirectory: l.ObjectStore.Type == objectstore.TypeDirectory,
		}
		found, err := f.run(ctx, cmd, check)
		if err != nil {
			return err
		}
		return cli.Verdict(found.Clean, flags.Output.Print(cmd, found, func(p *output.Printer) { printObjects(p, found, f) }))
	})
}

// run compares, and with --delete deletes the orphans after confirmation.
func (f *objectsFlags) run(ctx context.Context, cmd *cobra.Command, check *objectcheck.Check) (*objectcheck.Report, error) {
	if !f.remove {
		return withCheckProgress(ctx, cmd, check, check.Compare)
	}
	if err := check.SafeToDelete(ctx); err != nil {
		return nil, err
	}
	found, err := withCheckProgress(ctx, cmd, check, check.Compare)
	if err != nil || found.Totals.Orphans == 0 {
		return found, err
	}
	if err := found.SafeToDelete(); err != nil {
		return nil, err
	}
	question := fmt.Sprintf("Delete %s (%s) older than %s from %s?",
		output.Counted(found.Totals.Orphans, "orphaned object"), output.Size(found.Totals.OrphanBytes), f.olderThan, check.Location)
	if err := guard.Confirm(cmd, f.yes, question); err != nil {
		return nil, err
	}
	return withCheckProgress(ctx, cmd, check, check.DeleteOrphans)
}

// progressAfter is how long a check runs before its progress is shown.
const progressAfter = 2 * time.Second

// withCheckProgress runs one pass of a check, with a progress line on a terminal.
func withCheckProgress(
	ctx context.Context, cmd *cobra.Command, check *objectcheck.Check, pass func(context.Context) (*objectcheck.Report, error),
) (*objectcheck.Report, error) {
	if !output.IsTerminal(cmd.ErrOrStderr()) {
		return pass(ctx)
	}
	total, err := check.Count(ctx)
	if err != nil {
		return nil, err
	}
	show, began := output.ProgressOn(cmd.ErrOrStderr()), time.Now()
	defer show("")
	check.Progress = func(examined int64) {
		if spent := time.Since(began); spent > progressAfter {
			show(output.ProgressText(examined, total, "objects and files", spent))
		}
	}
	return pass(ctx)
}

func printObjects(p *output.Printer, found *objectcheck.Report, f *objectsFlags) {
	if len(found.Findings) > 0 {
		for _, o := range found.Findings { // with exact sizes: they may differ by one
			p.Row(string(o.Kind), found.OpenPrefix+o.ObjectKey, output.Known(o.Size), output.Known(o.FileSize), output.Time(o.ModifiedAt),
				outcome(o))
		}
		p.Table("FINDING", "OBJECT KEY", "SIZE", "EXPECTED SIZE", "MODIFIED", "ACTION")
	}
	if found.More > 0 {
		p.Linef("and %d more: --limit 0 lists all", found.More)
	}
	t := found.Totals
	p.Linef("objects: %d checked, %d of them newer than %s; %s (%s), %d of them deleted", t.Objects, t.YoungObjects, f.olderThan,
		output.Counted(t.Orphans, "orphan"), output.Size(t.OrphanBytes), t.Deleted)
	if found.OrphansInDoubt != "" {
		p.Line("warning: these orphans may be needed, and --delete is rejected: " + found.OrphansInDoubt)
	}
	if t.OtherClusterObjects > 0 {
		p.Linef("skipped: %s of other clusters (%s); --former-cluster ID includes those of a former cluster",
			output.Counted(t.OtherClusterObjects, "object"), strings.Join(found.OtherClusters, ", "))
	}
	if t.ForeignObjects > 0 {
		p.Linef("skipped: %s that cpnode cannot have written; the prefix %q does not end in a "+
			"slash, so they may belong to a neighboring prefix",
			output.Counted(t.ForeignObjects, "foreign object"), found.OpenPrefix)
	}
	p.Linef("files: %d checked; %s missing, %d with a size mismatch", t.Files, output.Counted(t.Missing, "object"), t.SizesDiffer)
	if t.Missing > 0 && t.Missing == t.Files {
		p.Line(objectcheck.ErrOtherStore.Error())
	}
	printCheckedTables(p, found.Tables)
	hasDamagedTable := slices.ContainsFunc(found.Tables, func(t objectcheck.TableReport) bool { return len(t.Damage) > 0 })
	if t.Missing+t.SizesDiffer > 0 || hasDamagedTable {
		p.Linef("`%s archive repair --from URL` restores lost objects and files from a mirror's copy", cli.Program)
	}
	printLost(p, found.Lost)
}

func printCheckedTables(p *output.Printer, all []objectcheck.TableReport) {
	elsewhere := 0
	for _, t := range all {
		for _, damage := range t.Damage {
			p.Linef("table %s: %s", t.Name, damage)
		}
		if !t.Checked {
			elsewhere++
		}
	}
	if len(all) > elsewhere {
		p.Linef("tables: %d checked", len(all)-elsewhere)
	}
	if elsewhere > 0 {
		p.Linef("tables: %d not checked, because they are in another store; `%s worker run table-sweeper` checks them",
			elsewhere, cli.Program)
	}
}

func outcome(f objectcheck.Finding) string {
	switch {
	case f.Deleted:
		return "deleted"
	case f.Kind == purger.Foreign:
		return "skipped"
	case f.Problem != "":
		return "not deleted: " + f.Problem
	}
	return "-"
}
