package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/objectcheck"
	"github.com/cpnode/cpnode/internal/storeretry"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/purger"
	"github.com/cpnode/cpnode/server"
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
	c.Flags().DurationVar(&f.olderThan, "older-than", purger.OrphanAge,
		"with --objects: skip newer objects, whose commit may still be in flight")
	c.Flags().BoolVar(&f.remove, "delete", false, "with --objects: delete orphaned objects, fencing each key against a late commit")
	c.Flags().StringSliceVar(&f.formerClusters, "former-cluster", nil,
		"with --objects: ID of a former cluster, whose objects can also be orphans")
	c.Flags().BoolVarP(&f.yes, "yes", "y", false, "with --delete: skip the confirmation prompt")
	c.Flags().IntVar(&f.limit, "limit", pageRows, "with --objects: maximum findings to list (all are counted); 0 = no limit")
	config.AddObjectStoreFlags(c.Flags())
	return f
}

func (f *objectsFlags) checkArgs(cmd *cobra.Command, args []string) error {
	if !f.wanted {
		return exactly(1, cmd, args)
	}
	switch {
	case len(args) > 0:
		return usagef("--objects checks a running cluster and does not accept %s", args[0])
	case f.olderThan < 0:
		return usagef("--older-than: must be >= 0")
	case f.limit < 0:
		return usagef("--limit: must be >= 0")
	}
	for _, id := range f.formerClusters {
		if !clusterIDText.MatchString(id) {
			return usagef("--former-cluster: %q is not a cluster ID (32 lower-case hexadecimal digits)", id)
		}
	}
	return nil
}

var clusterIDText = regexp.MustCompile(`^[0-9a-f]{32}$`)

func checkObjects(cmd *cobra.Command, flags *clientFlags, f *objectsFlags) error {
	l, err := loadStoreConfig(cmd)
	if err != nil {
		return err
	}
	cmd.SetContext(storeretry.Patient(cmd.Context()))
	objects, err := openLoadedStore(cmd.Context(), l)
	if err != nil {
		return err
	}
	defer objects.Close() //nolint:errcheck // only read, or answered
	return flags.run(cmd, nil, func(ctx context.Context, s *session, _ []string) error {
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
		return verdict(found.Clean, flags.output.print(cmd, found, func(p *printer) { printObjects(p, found, f) }))
	})
}

// openObjects opens the store for a command that makes many requests, of which none may fail. It replaces the command's context.
func openObjects(cmd *cobra.Command) (*objectstore.Lazy, error) {
	cmd.SetContext(storeretry.Patient(cmd.Context()))
	return openStore(cmd)
}

// openStore opens the store that flags, environment and file name.
func openStore(cmd *cobra.Command) (*objectstore.Lazy, error) {
	l, err := loadStoreConfig(cmd)
	if err != nil {
		return nil, err
	}
	return openLoadedStore(cmd.Context(), l)
}

func loadStoreConfig(cmd *cobra.Command) (*config.Loaded, error) {
	l, err := config.Load(config.Default(), cmd.Flags(), os.Environ())
	if err == nil {
		printWarnings(cmd, l.InputWarnings)
		err = l.ValidateObjectStore()
	}
	if err != nil {
		return nil, usageError{err}
	}
	if t := l.ObjectStore.Type; t == server.NoObjectStore || t == objectstore.TypeMemory {
		return nil, usagef("object.store.type: %q has no objects to check; configure the object store as for serve, with "+
			"flags, environment or --config", t)
	}
	return l, nil
}

func openLoadedStore(ctx context.Context, l *config.Loaded) (*objectstore.Lazy, error) {
	objects, err := l.LazyObjectStore()
	if err != nil {
		return nil, err
	}
	return objects, objects.Ready(ctx)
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
		counted(found.Totals.Orphans, "orphaned object"), size(found.Totals.OrphanBytes), f.olderThan, check.Location)
	if err := confirmed(cmd, f.yes, question); err != nil {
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
	if !isTerminal(cmd.ErrOrStderr()) {
		return pass(ctx)
	}
	total, err := check.Count(ctx)
	if err != nil {
		return nil, err
	}
	show, began := progressOn(cmd.ErrOrStderr()), time.Now()
	defer show("")
	check.Progress = func(examined int64) {
		if spent := time.Since(began); spent > progressAfter {
			show(progressText(examined, total, "objects and files", spent))
		}
	}
	return pass(ctx)
}

func printObjects(p *printer, found *objectcheck.Report, f *objectsFlags) {
	if len(found.Findings) > 0 {
		for _, o := range found.Findings { // with exact sizes: they may differ by one
			p.row(string(o.Kind), found.OpenPrefix+o.ObjectKey, known(o.Size), known(o.FileSize), at(o.ModifiedAt), outcome(o))
		}
		p.table("FINDING", "OBJECT KEY", "SIZE", "EXPECTED SIZE", "MODIFIED", "ACTION")
	}
	if found.More > 0 {
		p.linef("and %d more: --limit 0 lists all", found.More)
	}
	t := found.Totals
	p.linef("objects: %d checked, %d of them newer than %s; %s (%s), %d of them deleted", t.Objects, t.YoungObjects, f.olderThan,
		counted(t.Orphans, "orphan"), size(t.OrphanBytes), t.Deleted)
	if found.OrphansInDoubt != "" {
		p.line("warning: these orphans may be needed, and --delete is rejected: " + found.OrphansInDoubt)
	}
	if t.OtherClusterObjects > 0 {
		p.linef("skipped: %s of other clusters (%s); --former-cluster ID includes those of a former cluster",
			counted(t.OtherClusterObjects, "object"), strings.Join(found.OtherClusters, ", "))
	}
	if t.ForeignObjects > 0 {
		p.linef("skipped: %s that cpnode cannot have written; the prefix %q does not end in a slash, so they may be a neighbour's",
			counted(t.ForeignObjects, "foreign object"), found.OpenPrefix)
	}
	p.linef("files: %d checked; %s missing, %d with a size mismatch", t.Files, counted(t.Missing, "object"), t.SizesDiffer)
	if t.Missing > 0 && t.Missing == t.Files {
		p.line(objectcheck.ErrOtherStore.Error())
	}
	printLost(p, found.Lost)
	printCheckedTables(p, found.Tables)
}

func printCheckedTables(p *printer, all []objectcheck.TableReport) {
	elsewhere := 0
	for _, t := range all {
		for _, damage := range t.Damage {
			p.linef("table %s: %s", t.Name, damage)
		}
		if !t.Checked {
			elsewhere++
		}
	}
	if len(all) > elsewhere {
		p.linef("tables: %d checked", len(all)-elsewhere)
	}
	if elsewhere > 0 {
		p.linef("tables: %d not checked, because they lie in another store; `%s worker run table-sweeper` checks them", elsewhere, program)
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
