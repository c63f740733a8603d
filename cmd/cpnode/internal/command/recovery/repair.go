package recovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/damage"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/settings"
	"github.com/cpnode/cpnode/internal/storeio/storeretry"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/storelocation"
	"github.com/cpnode/cpnode/scrub"
)

// repairFlags are the command line of archive repair, without the keys of the cluster's store.
type repairFlags struct {
	from, fromFile string
	dryRun         bool
}

// repairResult is the output of archive repair.
type repairResult struct {
	// Clean means that nothing is left to repair, as far as the command has looked.
	Clean    bool            `json:"clean"`
	DryRun   bool            `json:"dry_run"`
	Examined int64           `json:"examined"`
	Repaired int64           `json:"repaired"`
	Findings []scrub.Outcome `json:"findings"`
	// CopyProblem is set if objects are left, and --from may not be a copy of this cluster. It then proves nothing that they are not there.
	CopyProblem string `json:"copy_problem,omitzero"`
}

func archiveRepairCommand() *cobra.Command {
	var f repairFlags
	c := &cobra.Command{
		Use: "repair [KEY...] --from URL", Args: cobra.ArbitraryArgs, SuggestFor: []string{"heal", "mend"},
		Short: "Restore missing and corrupt objects from a mirror's copy",
		Long: `Finds the objects and table files that the running cluster needs, and that are missing or corrupt in
its store, and restores them from a copy. The command uploads only bytes that pass their checksums.
The cluster's store is configured as for serve. With repair.copy.url, the leader does the same
automatically for each object that it lists.

The command lists the store, and downloads the objects that cpnode cluster status lists. To find
other corrupt objects, specify their keys, or use --read-data. Exits 1 if any object is still missing
or corrupt.`,
		Example: `  cpnode archive repair --config cpnode.yaml --from s3://records-copy/prod --dry-run
  cpnode archive repair --config cpnode.yaml --from-config copy.yaml --read-data`,
	}
	c.Flags().StringVar(&f.from, "from", "", "URL of the copy, in the form of object.store.url")
	c.Flags().StringVar(&f.fromFile, "from-config", "", "configuration file with the object.store.* keys of the copy")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "only report what is missing or corrupt, and whether the copy has it")
	damage.AddFlags(c)
	c.PreRunE = func(*cobra.Command, []string) error {
		if f.from == "" && f.fromFile == "" {
			return cli.Usagef("specify the copy with --from or --from-config; without a copy, `%s files give-up` unblocks consumers",
				cli.Program)
		}
		return nil
	}
	return connection.Command(c, f.run)
}

func (f *repairFlags) run(ctx context.Context, s *connection.Session, keys []string) error {
	ctx = storeretry.Patient(ctx)
	copied, location, err := f.openCopy(ctx, s.Cmd)
	if copied != nil {
		defer copied.Close() //nolint:errcheck // only read
	}
	if err != nil {
		return fmt.Errorf("the copy: %w", err)
	}
	target, err := damage.Open(ctx, s, keys)
	if err != nil {
		return err
	}
	defer target.Close()
	if location == target.Location {
		return cli.Usagef("--from: %s is the cluster's own store, and not a copy of it", location)
	}
	if !f.dryRun {
		if err := target.CheckNodesSeeIt(ctx); err != nil {
			return err
		}
	}
	repair := &scrub.Repair{Survey: &target.Survey, Copy: walk.Place{Objects: copied}, IsDryRun: f.dryRun}
	outcomes, err := repair.Run(ctx)
	err = cmp.Or(err, target.EndSurvey())
	if err != nil && len(outcomes) == 0 {
		return err
	}
	result := &repairResult{DryRun: f.dryRun, Examined: target.Examined, Findings: append([]scrub.Outcome{}, outcomes...)}
	for _, o := range outcomes {
		if o.IsRepaired && !f.dryRun {
			result.Repaired++
		}
	}
	result.Clean = err == nil && result.Repaired == int64(len(outcomes))
	if slices.ContainsFunc(outcomes, func(o scrub.Outcome) bool { return o.IsLostInBoth() }) {
		if err := scrub.CheckCopy(ctx, copied, target.ClusterID); err != nil {
			result.CopyProblem = fmt.Sprintf("%s: %v", location, err)
		}
	}
	if !f.dryRun {
		target.RefreshList(ctx)
	}
	if slices.ContainsFunc(outcomes, func(o scrub.Outcome) bool { return o.Table != "" }) && !f.dryRun {
		target.Refresh(ctx, "table-sweeper")
	}
	printErr := s.Flags.Output.Print(s.Cmd, result, func(p *output.Printer) { result.print(p, target.ReadsAll || len(keys) > 0) })
	return cli.Verdict(result.Clean, cmp.Or(err, printErr))
}

func (f *repairFlags) openCopy(ctx context.Context, cmd *cobra.Command) (_ objectstore.Store, location string, _ error) {
	l, err := settings.LoadOtherStore(cmd, f.fromFile, f.from)
	if err != nil {
		return nil, "", err
	}
	location = storelocation.Of(l.ObjectStore)
	copied, err := settings.OpenLoadedStore(ctx, l)
	if err != nil {
		return copied, location, err
	}
	// Otherwise a mistyped prefix would read as a copy that has lost the same objects.
	isEmpty := true
	err = copied.List(ctx, "", "", func(objectstore.Object) bool {
		isEmpty = false
		return false
	})
	if err == nil && isEmpty {
		err = fmt.Errorf("%s is empty: check its bucket and its prefix", location)
	}
	return copied, location, err
}

func (r *repairResult) print(p *output.Printer, hasReadAll bool) {
	const shown = 100
	var left, possible []scrub.Outcome
	for _, o := range r.Findings {
		if o.IsRepaired {
			possible = append(possible, o)
		} else {
			left = append(left, o)
		}
	}
	verb := "repaired"
	if r.DryRun {
		verb = "would repair"
	}
	for _, o := range possible[:min(len(possible), shown)] {
		p.Linef("%s: %s", verb, o.Damage)
	}
	for _, o := range left[:min(len(left), shown)] {
		p.Linef("NOT repaired: %s; %s", o.Damage, o.Obstacle)
	}
	if max(len(possible), len(left)) > shown {
		p.Line("-o json lists all")
	}
	p.Linef("examined %d objects and files: %s %d, and %d cannot be repaired", r.Examined, verb, len(possible), len(left))
	if !hasReadAll {
		p.Line("only the objects that cluster status lists were downloaded; after bit rot or a failed disk, add --read-data")
	}
	if r.CopyProblem != "" {
		p.Line(r.CopyProblem + "; check the bucket and the prefix of --from, because the right copy may have the objects")
		return
	}
	if slices.ContainsFunc(left, func(o scrub.Outcome) bool { return o.IsLostInBoth() && o.Table == "" }) {
		p.Linef("if no other copy has those objects, `%s files give-up` discards their lost records to unblock consumers", cli.Program)
	}
	if slices.ContainsFunc(left, func(o scrub.Outcome) bool { return o.IsLostInBoth() && o.Table != "" }) {
		p.Line("if no other copy has those files, drop their tables and enable them again")
	}
}
