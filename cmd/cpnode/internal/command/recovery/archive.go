package recovery

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/settings"
)

// ArchiveCommand returns `cpnode archive`.
func ArchiveCommand() *cobra.Command {
	return cli.Family("archive", "Inspect and manage the archive of the state in the object store",
		archiveStatusCommand(), archiveVerifyCommand(), archiveMirrorCommand(), archiveRepairCommand(),
		archiveClaimCommand(), archiveAbandonCommand(), archiveEndCommand())
}

func archiveStatusCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the owners of the prefix, and what can be restored",
		Long: `Lists the archive in the object store, which is configured as for serve. The command needs no
running cluster and changes nothing. The last owner listed is the current owner. On a
mirror's copy, it also shows the source, and when the mirror last caught up.`,
		Example: "  cpnode archive status --config cpnode.yaml",
	}
	config.AddObjectStoreFlags(c.Flags())
	format := output.AddFlag(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		objects, err := settings.OpenObjects(cmd)
		if err != nil {
			return err
		}
		defer objects.Close() //nolint:errcheck // only read
		owners, err := archive.Inspect(cmd.Context(), objects)
		if err != nil {
			return err
		}
		return format.Print(cmd, struct {
			Owners []archive.Summary `json:"owners"`
			Copy   *archive.Copy     `json:"copy,omitempty"`
		}{owners, currentCopy(owners)}, func(p *output.Printer) { printOwners(p, owners) })
	}
	return c
}

func printOwners(p *output.Printer, owners []archive.Summary) {
	if len(owners) == 0 {
		p.Line("this prefix has no owner and no archive")
	}
	if copied := currentCopy(owners); copied != nil {
		p.Line(describeCopy(copied))
	}
	for i, o := range owners {
		p.Linef("claim %d: cluster %s (%s)", o.Number, o.ClusterID, stateOfClaim(&o, i == len(owners)-1))
		p.Linef("  %s and %s, %s; floor %d, newest entry %d",
			output.Counted(o.Bases, "base"), output.Counted(o.Segments, "segment"), output.Size(o.Bytes), o.Floor, o.Tail)
		if o.Forked {
			p.Line("  FORKED: two copies of the cluster's data directories have run; if both accepted records, some are missing here")
		}
		for _, r := range o.Ranges {
			p.Line("  restorable: " + r.String())
		}
		if n := len(o.Ranges); n == 0 {
			p.Line("  nothing can be restored")
		} else if o.Ranges[n-1].Last < o.Tail {
			p.Linef("  entries after %d cannot be restored: a segment is missing, and no newer base is complete", o.Ranges[n-1].Last)
		}
	}
}

func stateOfClaim(o *archive.Summary, isNewest bool) string {
	switch {
	case o.Copy != nil && o.Ended:
		return "mirrored, and replaced here"
	case o.Copy != nil && isNewest:
		return "mirrored"
	case o.Copy != nil:
		return "mirrored, superseded"
	case o.Ended:
		return "ended"
	case o.Abandoned:
		return "owner, archive abandoned"
	}
	return "owner"
}

// currentCopy is nil unless the prefix is a mirror's copy that no cluster has claimed.
func currentCopy(owners []archive.Summary) *archive.Copy {
	if len(owners) == 0 {
		return nil
	}
	return owners[len(owners)-1].Copy
}

func describeCopy(c *archive.Copy) string {
	if c.CaughtUpAt == 0 {
		return "this prefix is a copy, whose mirror has not caught up yet"
	}
	text := fmt.Sprintf("this prefix is a copy of %s; its mirror last caught up at %s (%s ago)",
		c.Source, output.Time(c.CaughtUpAt), ageOf(c.CaughtUpAt))
	if c.LostObjects > 0 {
		text += "; it is missing " + output.Counted(c.LostObjects, "object") + " that the source had LOST"
	}
	return text
}

func ageOf(ms int64) time.Duration { return max(0, time.Since(time.UnixMilli(ms))).Round(time.Second) }

// sourceFlags select a state in the archive.
type sourceFlags struct {
	to, cluster string
	flags       *pflag.FlagSet
}

func addSourceFlags(c *cobra.Command, when string) *sourceFlags {
	f := &sourceFlags{flags: c.Flags()}
	c.Flags().StringVar(&f.to, "to", "", when+"stop at this log index, RFC 3339 time, or time ago such as -10m (default: the newest entry)")
	c.Flags().StringVar(&f.cluster, "cluster", "", when+"read the archive of this cluster ID "+
		"(default: the newest owner that has an archive)")
	return f
}

// source lacks the object store.
func (f *sourceFlags) source() (s archive.Source, _ error) {
	s.ClusterID = f.cluster
	if f.cluster != "" && !settings.IsClusterID(f.cluster) {
		return s, errClusterFlag(f.cluster)
	}
	if f.to == "" && !f.flags.Changed("to") { // an unset shell variable must not restore everything
		return s, nil
	}
	if index, err := strconv.ParseUint(f.to, 10, 64); err == nil && index > 0 {
		s.ToIndex = index
	} else if t, err := time.Parse(time.RFC3339Nano, f.to); err == nil && !t.IsZero() {
		s.ToTime = t
	} else if ago, err := config.ParseDuration(strings.TrimPrefix(f.to, "-")); err == nil && strings.HasPrefix(f.to, "-") {
		s.ToTime = time.Now().Add(-ago)
	} else {
		return s, cli.Usagef("--to: %q is not a log index, a time such as 2026-03-01T14:30:00Z, or a time ago such as -10m", f.to)
	}
	if s.ToTime.After(time.Now()) {
		return s, cli.Usagef("--to: %s is in the future; omit --to to restore everything", f.to)
	}
	return s, nil
}

func errClusterFlag(value string) error {
	return cli.Usagef("--cluster: %q is not a cluster ID, which has 32 lower-case hexadecimal digits", value)
}

func describePoint(p archive.Point) string {
	return fmt.Sprintf("cluster %s at index %d, last changed %s (%s ago)",
		p.ClusterID, p.Index, output.Time(p.TimeMs), ageOf(p.TimeMs))
}

// warnOfGap says that a state is older than the archive's newest segments.
func warnOfGap(cmd *cobra.Command, p archive.Point) {
	if p.BeyondGap == 0 {
		return
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "warning: the cluster had reached index %d, but the upload of the segment after index %d has "+
		"not completed. A restore will be missing all later changes, including acknowledged records.\n", p.BeyondGap, p.Index)
}

func archiveClaimCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "claim",
		Short: "Make a running cluster the owner of its object store prefix",
		Long: `Takes over ownership of the prefix. Any other cluster that owns the prefix is ended: that
cluster permanently closes its Kafka listeners and rejects all writes, and its archive is
deleted after one restore window. If this cluster is read-only, it starts to accept
records. An abandoned archive is restarted. Objects of the clusters that this cluster was
restored from are deleted once their records are gone.

A read-only cluster needs --force if the owner was running recently. The claim is rejected
if the cluster could reuse offsets: after restore --read-only, on an older copy of its
disks, or if the owner has run since the restore. Run cpnode recover first in those cases.

If the store has no claim from this cluster, as with a mistyped prefix, --force is
required in two cases: the owner is a cluster that this cluster was not restored from; or
some of the oldest 1,000 objects are missing and nothing shows that the store belongs to
this cluster.`,
		Example: "  cpnode archive claim --endpoints http://10.0.0.1:7480",
	}
	yes := guard.AddYesFlag(c)
	force := c.Flags().Bool("force", false, "claim a store that is missing the cluster's objects, or whose owner is running or unrelated")
	return connection.Command(c, func(ctx context.Context, s *connection.Session, _ []string) error {
		status, err := s.ClusterStatus(ctx, &api.ClusterStatusRequest{})
		if err != nil {
			return err
		}
		if hasForkedArchive(status.Archive) {
			return fmt.Errorf("a claim alone changes nothing: %s", status.Archive.Problem)
		}
		if a := status.Archive; a.State == "none" && a.Problem != "" && !a.Forked { // it names the owner that the cluster has found
			output.Warn(s.Cmd, a.Problem)
		}
		other := "Any other cluster on it"
		if status.Archive.Owner != "" {
			other = "Cluster " + status.Archive.Owner
		}
		question := fmt.Sprintf("Make cluster %s the owner of %s? %s ends, and its objects may be deleted. Its archive is "+
			"deleted too, including all records that are missing from this "+
			"cluster.", status.ClusterID, claimedPrefix(status.Archive), other)
		if err := guard.Confirm(s.Cmd, *yes, question); err != nil {
			return err
		}
		response, err := s.ArchiveClaim(ctx, &api.ArchiveClaimRequest{Force: *force})
		var source *sourceResult
		if err == nil {
			source = warnOfMirroredCluster(s.Cmd, response.NotEnded)
			warnOfMissingObjects(s.Cmd, response.Objects)
			warnOfDisabledArchive(s.Cmd, response.Archive)
		}
		return s.Report(response, err, func(p *output.Printer) {
			p.Linef("cluster %s owns %s", status.ClusterID, claimedPrefix(status.Archive))
			printSource(p, source)
		})
	})
}

// warnOfMirroredCluster returns nil unless the claimed prefix was a mirror's copy.
func warnOfMirroredCluster(cmd *cobra.Command, old api.MirroredCluster) *sourceResult {
	if old.ClusterID == "" {
		return nil
	}
	source := &sourceResult{ClusterID: old.ClusterID, Copy: &archive.Copy{Source: old.Source}}
	source.warnNotEnded(cmd, "the prefix was a mirror's copy, which that cluster does not read")
	return source
}

// hasForkedArchive is false for a copy of a cluster without an archive, which a claim does cure.
func hasForkedArchive(a api.ArchiveStatus) bool {
	return a.Forked && (a.State == "owner" || a.State == "read-only")
}

func warnOfDisabledArchive(cmd *cobra.Command, a api.ArchiveStatus) {
	if a.State == "abandoned" {
		output.Warn(cmd,
			"archive.enable is false, so the archive counts as abandoned: if you enable it, run `"+cli.Program+" archive claim` again")
	}
}

// claimedPrefix has no location if the leader is embedded with a store of its own.
func claimedPrefix(a api.ArchiveStatus) string {
	return strings.TrimSpace("its object store prefix " + a.Location)
}

func warnOfMissingObjects(cmd *cobra.Command, found api.ClaimedObjects) {
	if found.Missing > 0 {
		output.Warn(cmd, fmt.Sprintf("the store is missing %d of the %s looked up (the state refers "+
			"to %d): `%s check --objects` lists the lost records",
			found.Missing, output.Counted(found.Checked, "object"), found.Needed, cli.Program))
	}
}

func archiveAbandonCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "abandon",
		Short: "Abandon the archive, so that object deletion no longer waits for it",
		Long: `Stops archiving and deletes the archive. The cluster can then be restored only from a
backup file. cpnode archive claim starts a new archive.`,
		Example: "  cpnode archive abandon --endpoints http://10.0.0.1:7480",
	}
	yes := guard.AddYesFlag(c)
	return connection.Command(c, func(ctx context.Context, s *connection.Session, _ []string) error {
		status, err := s.ClusterStatus(ctx, &api.ClusterStatusRequest{})
		if err != nil {
			return err
		}
		if hasForkedArchive(status.Archive) {
			output.Warn(s.Cmd,
				"the archive may have records that are missing from this cluster, because two copies of its data directories "+
					"have run: to keep those records, stop the nodes and run `"+cli.Program+" restore --from-bucket` instead")
		}
		const question = "Delete the archive? The cluster can no longer be restored from its object store."
		if err := guard.Confirm(s.Cmd, *yes, question); err != nil {
			return err
		}
		response, err := s.ArchiveAbandon(ctx, &api.ArchiveAbandonRequest{})
		return s.Report(response, err, func(p *output.Printer) { p.Line("the archive is abandoned") })
	})
}
