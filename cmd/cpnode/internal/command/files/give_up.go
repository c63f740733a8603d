package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/damage"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/storeio/storeretry"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/scrub"
)

// giveUpResult is the output of files give-up.
type giveUpResult struct {
	DryRun  bool          `json:"dry_run"`
	Losses  []*scrub.Loss `json:"losses"`
	GivenUp int64         `json:"given_up_objects"`
	// Refused are the objects whose records may still exist.
	Refused []*scrub.RecoverableError `json:"refused,omitzero"`

	hasReadAll bool
}

func giveUpCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "give-up [KEY...]", Args: cobra.ArbitraryArgs, SuggestFor: []string{"skip"},
		Short: "Discard the records of lost objects, so that consumers can continue",
		Long: `Replaces the lost records of missing or corrupt objects with an offset gap, like the gaps that
compaction leaves. All other records, offsets and transaction outcomes are preserved. This cannot be
undone, so first try cpnode archive repair with each copy that you have.

Without object keys, the command selects all missing or truncated objects, and the objects that
cpnode cluster status lists. It checks the store (configured as for serve), examines each object
again, and lists the affected records before it asks for confirmation.

The command skips an object, and exits 1, if the object's records may still exist: the copy at
repair.copy.url has the object, the bucket has a delete marker for the object, the status lists the
object as stored in a replica, or the download keeps failing. --force overrides these checks. An
object in an archive tier or under an unavailable encryption key is never given up.`,
		Example: "  cpnode files give-up --config cpnode.yaml --dry-run\n  cpnode files give-up --config cpnode.yaml",
	}
	damage.AddFlags(c)
	yes := guard.AddYesFlag(c)
	dryRun := c.Flags().Bool("dry-run", false, "only list the records")
	force := c.Flags().Bool("force", false, "give up records even if they may still exist, or the download of their object keeps failing")
	return connection.Command(c, func(ctx context.Context, s *connection.Session, keys []string) error {
		ctx = storeretry.Patient(ctx)
		target, err := damage.Open(ctx, s, keys)
		if err != nil {
			return err
		}
		defer target.Close()
		giveUp := &scrub.GiveUp{Cluster: target.Cluster, Mover: s.Client, ClusterID: target.ClusterID, Force: *force}
		giveUp.Stranded = target.Status.StrandedObjects
		giveUp.ExpectsCopy = target.HasRepairCopy
		result := &giveUpResult{DryRun: *dryRun, hasReadAll: target.ReadsAll || len(keys) > 0}
		if err := result.plan(ctx, s, target, giveUp); err != nil {
			return err
		}
		if len(result.Losses) > 0 && !*dryRun {
			if err := confirmLosses(s, *yes, result.Losses); err != nil {
				return err
			}
			if err := result.giveUpAll(ctx, giveUp); err != nil {
				return err
			}
			target.RefreshList(ctx)
		}
		return cli.Verdict(len(result.Refused) == 0, s.Flags.Output.Print(s.Cmd, result, result.print))
	})
}

// findCandidates returns the missing and corrupt objects, once it has checked that the store can be trusted.
func findCandidates(ctx context.Context, target *damage.Target) ([]scrub.Finding, error) {
	if slices.ContainsFunc(target.Keys, func(key string) bool { return strings.HasPrefix(key, walk.TablesPrefix) }) {
		return nil, errors.New("a table file cannot be given up: drop the table, and enable it again")
	}
	findings, err := target.RunOnObjects(ctx)
	if err := cmp.Or(err, target.EndSurvey()); err != nil {
		return nil, err
	}
	if len(findings) == 0 {
		return nil, nil
	}
	// A store that fails other requests may have given a false answer.
	if problem := storeprobe.Problem(storeprobe.Probe(ctx, target.Place.Objects)); problem != "" {
		return nil, fmt.Errorf("nothing is given up while the object store fails its check: %s", problem)
	}
	return findings, target.CheckNodesSeeIt(ctx)
}

// plan sets the losses and the refusals.
func (r *giveUpResult) plan(ctx context.Context, s *connection.Session, target *damage.Target, giveUp *scrub.GiveUp) error {
	findings, err := findCandidates(ctx, target)
	if err != nil {
		return err
	}
	r.Losses = []*scrub.Loss{}
	for _, f := range findings {
		if f.IsInaccessible() && len(target.Keys) == 0 {
			output.Warn(s.Cmd, f.String()+"; it may be intact, so it is not given up")
			continue
		}
		loss, err := giveUp.Plan(ctx, f)
		refusal, isRefused := errors.AsType[*scrub.RecoverableError](err)
		switch {
		case isRefused:
			r.Refused = append(r.Refused, refusal)
		case err != nil:
			return err
		case loss != nil:
			r.Losses = append(r.Losses, loss)
		}
	}
	if len(r.Losses) > 0 && !target.Objects.HasCopy {
		output.Warn(s.Cmd, "no copy was checked, because the leader has no repair.copy.url; if you have a mirror, run "+
			cli.Program+" archive repair first")
	}
	if len(r.Losses) > 0 && objectstore.HazardsOf(target.Place.Objects).Versioning != "" { // the probe's uploads have shown that
		output.Warn(s.Cmd, "the bucket has versioning, so check first whether an earlier version of each object is intact")
	}
	if slices.ContainsFunc(target.Objects.Lost, func(d api.Damage) bool { return d.Table != "" }) {
		output.Warn(s.Cmd, "the status also lists table files, which cannot be given up: drop those tables, and enable them again")
	}
	return nil
}

func confirmLosses(s *connection.Session, yes bool, losses []*scrub.Loss) error {
	offsets := printLosses(&output.Printer{Out: s.Cmd.ErrOrStderr()}, losses)
	return guard.Confirm(s.Cmd, yes, fmt.Sprintf("Give up %s of %s? This cannot be undone.",
		output.Counted(offsets, "offset"), output.Counted(len(losses), "object")))
}

// printLosses returns the number of their offsets.
func printLosses(p *output.Printer, losses []*scrub.Loss) (offsets int64) {
	var compacted []string
	for _, loss := range losses {
		p.Linef("%s %s", loss.ObjectKey, loss.Problem)
		for _, r := range loss.Records {
			p.Line("  " + r.String())
			offsets += r.LastOffset - r.FirstOffset + 1
		}
		if loss.Overridden != "" {
			p.Line("  warning: --force was used, although the object " + loss.Overridden)
		}
		if len(loss.Records) == 0 {
			p.Line("  no record that is still in a topic is lost, and the remaining records are moved")
		}
		compacted = append(compacted, loss.Compacted...)
	}
	slices.Sort(compacted)
	compacted = slices.Compact(compacted)
	if len(compacted) > 0 {
		p.Linef("warning: in a compacted topic, keys may show older values again, or reappear after their deletion: %s",
			output.FirstNames(compacted))
	}
	if slices.Contains(compacted, "_schemas") {
		p.Line("warning: the schema registry loses the contents of those records, but each node and broker keeps them in memory " +
			"until it restarts: export all schemas with their ids now, restart all nodes and brokers afterwards, and import the " +
			"missing schemas")
	}
	return offsets
}

func (r *giveUpResult) giveUpAll(ctx context.Context, giveUp *scrub.GiveUp) error {
	for _, loss := range r.Losses {
		isGivenUp, err := giveUp.Run(ctx, loss)
		if isGivenUp {
			r.GivenUp++
		}
		if err != nil && r.GivenUp > 0 {
			return guard.Unfinished(fmt.Errorf("stopped after %d of %s: %w", r.GivenUp, output.Counted(len(r.Losses), "object"), err))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *giveUpResult) print(p *output.Printer) {
	const shownRefusals = 20
	for _, refusal := range r.Refused[:min(len(r.Refused), shownRefusals)] {
		p.Line("NOT given up: " + refusal.Error())
	}
	if len(r.Refused) > 0 {
		p.Linef("refused %s whose records may still exist (-o json lists all); if the records really are lost, add --force",
			output.Counted(len(r.Refused), "object"))
	}
	switch {
	case len(r.Losses) == 0 && len(r.Refused) > 0:
	case len(r.Losses) == 0 && r.hasReadAll:
		p.Line("none of the objects that could be read has lost records")
	case len(r.Losses) == 0:
		p.Line("no object is known to be lost; to find silent corruption, specify the object's key, or use --read-data")
	case r.DryRun:
		p.Linef("would give up %s; nothing was changed", output.Counted(printLosses(p, r.Losses), "offset"))
	case r.GivenUp == 0:
		p.Line("nothing was given up, because the objects are intact again or no longer needed")
	default:
		p.Linef("gave up the lost records of %s; consumers skip their offsets", output.Counted(r.GivenUp, "object"))
	}
	if len(r.Losses) > 0 && !r.hasReadAll {
		p.Line("other objects may have undetected corruption; --read-data examines all objects")
	}
}
