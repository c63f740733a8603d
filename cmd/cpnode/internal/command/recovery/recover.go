package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/nodefiles"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/settings"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
)

// recoverFlags are the command line of recover.
type recoverFlags struct {
	peers  string
	dryRun bool
	yes    bool
	output *output.Format

	extraOffsets *extraOffsets
}

// RecoverCommand returns `cpnode recover`.
func RecoverCommand() *cobra.Command {
	var f recoverFlags
	c := &cobra.Command{
		Use:   "recover DIR [DIR...] [--dry-run]",
		Short: "Recover a cluster from one data directory after permanent loss of quorum",
		Long: `Turns the data directory of a stopped node into a new cluster with a new cluster ID, so
old members that return are rejected. Writes that the lost nodes committed but that are
missing from this directory are lost; the command cannot determine how many.

Each partition continues after a gap in its offsets, so that no new record gets the offset
of a lost record. cpnode topic restored-offsets prints the gaps.

If the archive in the object store has such writes, use cpnode restore --from-bucket
instead. A cluster that is recovered nevertheless is read-only until cpnode archive claim.
If the object store is configured as for serve, recover first compares the directory with
the archive.

With --dry-run, the command changes nothing and accepts the directories of all surviving
nodes: it shows where each node's log ends, and which directory to recover from.`,
		Example: `  cpnode recover --dry-run data-n1 data-n2
  cpnode recover data-n2 --peers n2=10.0.0.2:7490,n4=10.0.0.4:7490`,
	}
	f.output = output.AddFlag(c)
	c.Flags().StringVar(&f.peers, "peers", "", "new membership, id=host:port,...: this node is a voter, and the others join "+
		"when they start with empty data directories; empty: this node alone")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "only show what each directory contains and what may be lost")
	c.Flags().BoolVarP(&f.yes, "yes", "y", false, "skip the confirmation prompt")
	f.extraOffsets = addExtraOffsetsFlag(c)
	config.AddObjectStoreFlags(c.Flags())
	c.RunE = f.run
	return c
}

func (f *recoverFlags) run(cmd *cobra.Command, dirs []string) error {
	if len(dirs) > 1 && !f.dryRun {
		return cli.Usagef("specify one directory to recover from; --dry-run compares several")
	}
	peers, err := config.ParsePeers(f.peers)
	if err != nil {
		return cli.Usagef("--peers: %w", err)
	}
	found, err := examineDirs(cmd.Context(), dirs, peers)
	if err != nil {
		return err
	}
	for _, r := range found[1:] {
		if r.ClusterID != found[0].ClusterID {
			return fmt.Errorf("%s belongs to cluster %s, %s to %s: their logs cannot be compared",
				found[0].Dir, found[0].ClusterID, r.Dir, r.ClusterID)
		}
	}
	objects, openErr := settings.OpenObjects(cmd)
	if objects != nil {
		defer objects.Close() //nolint:errcheck // every change was confirmed
	}
	side, err := compareWithArchive(cmd, Furthest(found), objects, openErr)
	if err != nil {
		return err
	}
	if f.dryRun {
		return f.output.Print(cmd, found, func(p *output.Printer) { PrintCandidates(p, found) })
	}
	PrintCandidates(&output.Printer{Out: cmd.ErrOrStderr()}, found)
	guard.NameCluster(cmd, "Cluster "+found[0].ClusterID)
	if err := guard.Confirm(cmd, f.yes, "Create a new cluster from "+dirs[0]+"?"); err != nil {
		return err
	}
	done, err := datadir.Recover(cmd.Context(), store.Child{}, dirs[0], peers, false, gapOptions(cmd, *f.extraOffsets, objects, openErr))
	if err != nil {
		return errors.Join(explainRecover(dirs[0], err), nodefiles.HandOver(dirs[0]))
	}
	noteRaisedLevel(cmd, done.RaisedFrom)
	if side == archive.ArchivedSide {
		if err := archive.ResolveFork(cmd.Context(), objects, done.ClusterID); err != nil {
			output.Warn(cmd, fmt.Sprintf("the new cluster is read-only until `%s archive claim`: %v", cli.Program, err))
		}
	}
	if err := nodefiles.HandOver(dirs[0]); err != nil {
		return err
	}
	return f.output.Print(cmd, done, func(p *output.Printer) {
		p.Linef("%s is node %s of the new cluster %s; start it as before", dirs[0], done.NodeID, done.NewClusterID)
	})
}

// compareWithArchive warns if the archive is ahead of a directory. The recovered cluster decides by itself, so only a
// store that the command line names must be available.
func compareWithArchive(cmd *cobra.Command, r Candidate, objects objectstore.Store, openErr error) (side archive.ForkSide, _ error) {
	err := openErr
	var ahead bool
	var newest uint64
	origin := store.RestoreOrigin{ClusterID: r.ClusterID, Term: r.LastTerm, Index: r.LastIndex}
	if err == nil {
		ahead, newest, err = archive.Ahead(cmd.Context(), objects, origin)
	}
	if err == nil && ahead && !r.Forked { // a fork marker alone makes the archive count as ahead
		entryAt := func(index uint64) (*raft.Log, error) { return datadir.ReadEntry(r.Dir, index) }
		side, err = archive.SideOfFork(cmd.Context(), objects, origin, entryAt)
	}
	p := &output.Printer{Out: cmd.ErrOrStderr()}
	switch {
	case err != nil && namesObjectStore(cmd.Flags()):
		return side, err
	case err != nil:
		p.Line("note: an archive in the object store may be more up to date; --config or --object.store.* compares it")
	case side == archive.ArchivedSide:
		p.Linef("warning: another copy of this cluster's data directories has run. Stop that copy permanently: the recovery discards "+
			"any records that only that copy has accepted. %s has every archived entry.", r.Dir)
	case side == archive.UnknownSide:
		p.Linef("warning: two copies of this cluster's data directories have run. %s reaches the archive's last index %d, but the "+
			"entries can no longer be compared. A cluster recovered from this directory is read-only until `%s archive claim`.",
			r.Dir, newest, cli.Program)
	case ahead:
		p.Linef("warning: the archive reaches index %d, and has committed entries that are missing from %s: `%s restore "+
			"--from-bucket` keeps them. A cluster recovered from this directory is read-only until `%[3]s archive claim` "+
			"discards them.", newest, r.Dir, cli.Program)
	}
	return side, nil
}

// Candidate is a directory and what it holds.
type Candidate struct {
	Dir string `json:"dir"`
	raftnode.RecoverReport
}

func examineDirs(ctx context.Context, dirs []string, peers []raftnode.Peer) ([]Candidate, error) {
	found := make([]Candidate, len(dirs))
	for i, dir := range dirs {
		r, err := raftnode.RecoverDir(ctx, store.Child{}, dir, peers, true)
		if err != nil {
			return nil, explainRecover(dir, err)
		}
		found[i] = Candidate{dir, r}
	}
	return found, nil
}

func explainRecover(dir string, err error) error {
	if errors.Is(err, raftnode.ErrLocked) {
		return err
	}
	return fmt.Errorf("%s: %w", dir, nodefiles.ExplainDamage(err))
}

// PrintCandidates compares the directories from which a cluster can be recovered.
func PrintCandidates(p *output.Printer, found []Candidate) {
	for _, r := range found {
		var members []string
		for _, m := range r.Members {
			if m.Addr == "" {
				members = append(members, m.ID+" in another directory")
				continue
			}
			members = append(members, m.ID+"="+m.Addr)
		}
		p.Row(r.Dir, r.NodeID, r.LastIndex, r.LastTerm, r.AppliedIndex, r.Uncertain, strings.Join(members, ","))
	}
	p.Table("DIRECTORY", "NODE", "LAST INDEX", "LAST TERM", "APPLIED", "UNCERTAIN", "MEMBERS")
	for _, r := range found {
		if r.Removed {
			p.Linef("%s was removed from its cluster, which has continued without it", r.Dir)
		}
		if r.Forked {
			p.Linef("%s is missing archived writes: prefer a node that still has its current disk", r.Dir)
		}
	}
	best := Furthest(found)
	switch {
	case len(found) > 1:
		p.Linef("recover from %s: it is the most up to date of these directories", best.Dir)
	case len(best.Members) > 1:
		p.Line("another surviving node may be more up to date, with acknowledged writes that are missing " +
			"from this node: compare all surviving nodes with --dry-run")
	}
	if best.Uncertain > 0 {
		p.Linef("%d entries after the last applied entry may never have been committed; they become part of the state", best.Uncertain)
	}
	p.Linef("anything the lost nodes committed after index %d is lost; how much cannot be determined from here", best.LastIndex)
}

// Furthest is the directory that an election would prefer: by last term, then by
// last index. A directory that is known to be missing archived writes is the last choice,
// because its log has grown without them.
func Furthest(found []Candidate) Candidate {
	if current := slices.DeleteFunc(slices.Clone(found), func(c Candidate) bool { return c.Forked }); len(current) > 0 {
		found = current
	}
	return slices.MaxFunc(found, func(a, b Candidate) int {
		return cmp.Or(cmp.Compare(a.LastTerm, b.LastTerm), cmp.Compare(a.LastIndex, b.LastIndex))
	})
}
