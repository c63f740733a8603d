package main

import (
	"cmp"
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
	"github.com/cpnode/cpnode/cmd/cpnode/restore"
)

func archiveCommand() *cobra.Command {
	return family("archive", "Inspect and manage the archive of the state in the object store",
		archiveStatusCommand(), archiveVerifyCommand(), archiveClaimCommand(), archiveAbandonCommand())
}

func archiveStatusCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the owners of the prefix, and what can be restored",
		Long: `Lists the archive in the object store, which is configured as for serve. It needs no running
cluster and changes nothing. The last owner listed is the current one.`,
		Example: "  cpnode archive status --config cpnode.yaml",
	}
	config.AddObjectStoreFlags(c.Flags())
	output := addOutputFlag(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		objects, err := openObjects(cmd)
		if err != nil {
			return err
		}
		defer objects.Close() //nolint:errcheck // only read
		owners, err := archive.Inspect(cmd.Context(), objects)
		if err != nil {
			return err
		}
		return output.print(cmd, struct {
			Owners []archive.Summary `json:"owners"`
		}{owners}, func(p *printer) { printOwners(p, owners) })
	}
	return c
}

func printOwners(p *printer, owners []archive.Summary) {
	if len(owners) == 0 {
		p.line("this prefix has no owner and no archive")
	}
	for _, o := range owners {
		state := "owner"
		switch {
		case o.Ended:
			state = "ended"
		case o.Abandoned:
			state = "owner, archive abandoned"
		}
		p.linef("claim %d: cluster %s (%s)", o.Number, o.ClusterID, state)
		p.linef("  %s and %s, %s; floor %d, newest entry %d",
			counted(o.Bases, "base"), counted(o.Segments, "segment"), size(o.Bytes), o.Floor, o.Tail)
		if o.Forked {
			p.line("  FORKED: two copies of its data directories have run, and the archive lacks the records of one of them")
		}
		for _, r := range o.Ranges {
			p.line("  restorable: " + r.String())
		}
		if n := len(o.Ranges); n == 0 {
			p.line("  nothing can be restored")
		} else if o.Ranges[n-1].Last < o.Tail {
			p.linef("  entries after %d cannot be restored: a segment is missing, and no newer base is complete", o.Ranges[n-1].Last)
		}
	}
}

// sourceFlags select a state in the archive.
type sourceFlags struct {
	to, cluster string
	flags       *pflag.FlagSet
}

func addSourceFlags(c *cobra.Command, when string) *sourceFlags {
	f := &sourceFlags{flags: c.Flags()}
	c.Flags().StringVar(&f.to, "to", "", when+"stop at this log index, RFC 3339 time, or time ago such as -10m (default: the newest entry)")
	c.Flags().StringVar(&f.cluster, "cluster", "", when+"read the archive of this cluster ID (default: the newest owner that has one)")
	return f
}

// source lacks the object store.
func (f *sourceFlags) source() (s archive.Source, _ error) {
	s.ClusterID = f.cluster
	if f.cluster != "" && !clusterIDText.MatchString(f.cluster) {
		return s, usagef("--cluster: %q is not a cluster ID, which has 32 lower-case hexadecimal digits", f.cluster)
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
		return s, usagef("--to: %q is not a log index, a time such as 2026-03-01T14:30:00Z, or a time ago such as -10m", f.to)
	}
	if s.ToTime.After(time.Now()) {
		return s, usagef("--to: %s is in the future; omit --to to restore everything", f.to)
	}
	return s, nil
}

func describePoint(p archive.Point) string {
	return fmt.Sprintf("cluster %s at index %d, last changed %s (%s ago)",
		p.ClusterID, p.Index, at(p.TimeMs), max(0, time.Since(time.UnixMilli(p.TimeMs))).Round(time.Second))
}

// warnOfGap says that a state is older than the archive's newest segments.
func warnOfGap(cmd *cobra.Command, p archive.Point) {
	if p.BeyondGap == 0 {
		return
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "warning: the cluster had reached index %d, but the upload of the segment after index %d "+
		"has not ended. A restore lacks all later changes, including acknowledged records.\n", p.BeyondGap, p.Index)
}

func archiveVerifyCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "verify",
		Short: "Check that the cluster can be restored from the object store",
		Long: `Replays the archive in a temporary directory, checks the resulting state as cpnode check
does, and looks up every object that it refers to, and the metadata of its tables. It needs
no running cluster and changes nothing in the store. Exits 1 on any finding.`,
		Example: "  cpnode archive verify --config cpnode.yaml\n  cpnode archive verify --config cpnode.yaml --to -30m",
	}
	config.AddObjectStoreFlags(c.Flags())
	flags, output := addSourceFlags(c, ""), addOutputFlag(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		source, err := flags.source()
		if err != nil {
			return err
		}
		objects, err := openObjects(cmd)
		if err != nil {
			return err
		}
		defer objects.Close() //nolint:errcheck // only read
		source.Objects = objects
		stores, closeOwn := openTableStores(cmd, objects, nil)
		defer closeOwn()
		found, err := restore.VerifyWithTables(cmd.Context(), source, stores)
		if err != nil {
			return err
		}
		warnOfGap(cmd, found.Point)
		return verdict(found.Clean, output.print(cmd, found, func(p *printer) { printVerified(p, found) }))
	}
	return c
}

func printVerified(p *printer, v restore.Verification) {
	p.line(describePoint(v.Point))
	p.linef("replayed %s onto the base at index %d; digest %s", counted(v.Point.Segments, "segment"), v.Point.BaseIndex, v.Point.Digest)
	for _, problem := range v.State.Problems {
		p.line("problem: " + problem)
	}
	printMissingObjects(p, v.Objects)
	printTableCount(p, v.Tables)
	for _, line := range tableFindings(v.Tables) {
		p.line("  " + line)
	}
	switch {
	case v.Clean && v.Point.BeyondGap > 0:
		p.linef("the archive has a GAP: it is intact up to index %d, and a restore lacks the changes from there to index %d",
			v.Point.Index, v.Point.BeyondGap)
	case v.Clean:
		p.line("the archive is intact")
	case v.Fork != "":
		p.line("the archive is FORKED: " + v.Fork)
	case v.State.Err() == nil && v.Objects.Complete():
		p.line("the topics can be restored, but the tables are NOT VERIFIED")
	case v.State.Err() == nil && v.Objects.Missing == 0:
		p.line("the archive is NOT VERIFIED: its objects could not be looked up")
	default:
		p.line("the archive is CORRUPT")
	}
}

func archiveClaimCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "claim",
		Short: "Make a running cluster the owner of its object store prefix",
		Long: `Takes the prefix over. Any other cluster that owns it ends: it closes its Kafka listeners
and refuses all writes, for good, and its archive is deleted after one window. A read-only
cluster starts to accept records, an unclaimed one starts to archive and to delete, and an
abandoned archive is started anew. Objects of the clusters that this one was restored from
are deleted once their records are gone.

On a store without a claim of this cluster, as with a mistyped prefix, it needs --force if
the owner is a cluster that this one was not restored from, or if some of the oldest 1,000
objects are missing and nothing shows that the store is this cluster's.`,
		Example: "  cpnode archive claim --endpoints http://10.0.0.1:7480",
	}
	yes := addYesFlag(c)
	force := c.Flags().Bool("force", false, "claim a store that lacks the cluster's objects, or that an unrelated cluster owns")
	return clientCommand(c, func(ctx context.Context, s *session, _ []string) error {
		status, err := s.ClusterStatus(ctx, &api.ClusterStatusRequest{})
		if err != nil {
			return err
		}
		if hasForkedArchive(status.Archive) {
			return fmt.Errorf("a claim alone changes nothing: %s", status.Archive.Problem)
		}
		if a := status.Archive; a.State == "none" && a.Problem != "" && !a.Forked { // it names the owner that the cluster has found
			warn(s.cmd, a.Problem)
		}
		other := "Any other cluster on it"
		if status.Archive.Owner != "" {
			other = "Cluster " + status.Archive.Owner
		}
		question := fmt.Sprintf("Make cluster %s the owner of %s? %s ends, and its objects may be deleted. "+
			"So is its archive, with all records that this cluster lacks.", status.ClusterID, claimedPrefix(status.Archive), other)
		if err := confirmed(s.cmd, *yes, question); err != nil {
			return err
		}
		response, err := s.ArchiveClaim(ctx, &api.ArchiveClaimRequest{Force: *force})
		if err == nil {
			warnOfMissingObjects(s.cmd, response.Objects)
			warnOfDisabledArchive(s.cmd, response.Archive)
		}
		return s.report(response, err, func(p *printer) { p.linef("cluster %s owns %s", status.ClusterID, claimedPrefix(status.Archive)) })
	})
}

// hasForkedArchive is false for a copy of a cluster without an archive, which a claim does cure.
func hasForkedArchive(a api.ArchiveStatus) bool { return a.Forked && a.State == "owner" }

func warnOfDisabledArchive(cmd *cobra.Command, a api.ArchiveStatus) {
	if a.State == "abandoned" {
		warn(cmd, "archive.enable is false, so the archive counts as abandoned: if you enable it, run `"+program+" archive claim` again")
	}
}

// claimedPrefix has no location if the leader is of an earlier release, or embedded with a store of its own.
func claimedPrefix(a api.ArchiveStatus) string {
	return strings.TrimSpace("its object store prefix " + a.Location)
}

func warnOfMissingObjects(cmd *cobra.Command, found api.ClaimedObjects) {
	if found.Missing > 0 {
		warn(cmd, fmt.Sprintf("the store lacks %d of the %s looked up (the state refers to %d): "+
			"`%s check --objects` lists the lost records",
			found.Missing, counted(found.Checked, "object"), found.Needed, program))
	}
}

func archiveAbandonCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "abandon",
		Short: "Give the archive up, so that deletion no longer waits for it",
		Long: `Stops archiving and deletes the archive. The cluster can then be restored only from a
backup file. cpnode archive claim starts a new archive.`,
		Example: "  cpnode archive abandon --endpoints http://10.0.0.1:7480",
	}
	yes := addYesFlag(c)
	return clientCommand(c, func(ctx context.Context, s *session, _ []string) error {
		status, err := s.ClusterStatus(ctx, &api.ClusterStatusRequest{})
		if err != nil {
			return err
		}
		if hasForkedArchive(status.Archive) {
			warn(s.cmd, "the archive may have records that this cluster lacks, because two copies of its data directories have run: "+
				"to keep those, stop the nodes and run `"+program+" restore --from-bucket` instead")
		}
		if err := confirmed(s.cmd, *yes, "Delete the archive? The cluster can no longer be restored from its object store."); err != nil {
			return err
		}
		response, err := s.ArchiveAbandon(ctx, &api.ArchiveAbandonRequest{})
		return s.report(response, err, func(p *printer) { p.line("the archive is abandoned") })
	})
}

// printArchiveStatus adds the archive's line to cluster status.
func printArchiveStatus(p *printer, a api.ArchiveStatus) {
	switch {
	case a.State == "unclaimed":
		p.linef("archive: unclaimed; nothing is archived or deleted while cluster %s owns the prefix", a.Owner)
	case a.State != "owner" && a.Forked:
		p.linef("archive: %s; deletion waits", a.State)
	case a.State != "owner":
		p.line("archive: " + cmp.Or(a.State, "none"))
	case a.LagMs == 0 && a.Problem != "":
		p.linef("archive: at index %d, failing", a.ArchivedIndex)
	case a.LagMs == 0:
		p.linef("archive: up to date at index %d", a.ArchivedIndex)
	default:
		p.linef("archive: at index %d, oldest unarchived change %s ago",
			a.ArchivedIndex, (time.Duration(a.LagMs) * time.Millisecond).Round(100*time.Millisecond))
	}
}
