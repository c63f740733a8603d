package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/nodefiles"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/settings"
	"github.com/cpnode/cpnode/cmd/cpnode/restore"
	"github.com/cpnode/cpnode/raftnode"
)

// restoreFlags are the command line of restore.
type restoreFlags struct {
	dir                  string
	self                 raftnode.Peer
	fromBucket, readOnly bool
	allowMissing, force  bool
	endSource            string
	extraOffsets         *extraOffsets
	source               *sourceFlags
	yes                  *bool
	output               *output.Format
}

// RestoreCommand returns `cpnode restore`.
func RestoreCommand() *cobra.Command {
	var f restoreFlags
	c := &cobra.Command{
		Use:   "restore FILE --data-dir DIR --node-id NAME",
		Short: "Create a new single-node cluster from a backup file, or from the object store",
		Long: `Creates the data directory of the first node of a new cluster, with a new cluster ID. The
directory must be empty. Other nodes join with empty directories: cpnode cluster join.

With --from-bucket instead of FILE, the state comes from the archive in the object store, which
is configured as for serve. --to selects a point-in-time restore. The command shows the time of
the restored state, and asks for confirmation. It then takes over the prefix, which ends the
previous cluster. The command fails if that cluster is still running, unless --force is set.

If objects are missing, and an earlier state has all its objects, restore changes nothing and
prints two commands: --to restores that earlier state, and --allow-missing-objects keeps the
newest state. A restore from a mirror's copy also tries to end the cluster at the copy's source.

A backup file does not include objects. If the object store is configured, restore checks that
the objects still exist. If an object is missing from a store set by flags or --config, the
directory is still created, and the exit code is 1. If another cluster owns the prefix and has
stopped, the command offers to take over. Otherwise the new cluster is read-only until cpnode
archive claim.`,
		Example: `  cpnode restore --from-bucket --config cpnode.yaml --data-dir data-n1 --node-id n1 --raft-advertise 10.0.0.1:7490
  cpnode restore --from-bucket --to -15m --read-only --config cpnode.yaml --data-dir drill --node-id drill
  cpnode restore --from-bucket --config copy.yaml --data-dir data-n1 --node-id n1
  cpnode restore state.cpnode --config cpnode.yaml --data-dir data-n1 --node-id n1 --raft-advertise 10.0.0.1:7490`,
		Args: f.checkArgs,
	}
	c.Flags().StringVar(&f.dir, "data-dir", "", "data directory to create; may exist if empty")
	c.Flags().StringVar(&f.self.ID, "node-id", "", "ID of the node")
	c.Flags().StringVar(&f.self.Addr, "raft-advertise", config.Default().Node.RaftAddr, "raft address advertised to other nodes, host:port")
	c.Flags().BoolVar(&f.fromBucket, "from-bucket", false, "restore from the archive in the object store")
	c.Flags().BoolVar(&f.readOnly, "read-only", false, "do not change the store or its owner; the new cluster serves only consumers")
	c.Flags().BoolVar(&f.allowMissing, allowMissingFlag, false,
		"with --from-bucket: keep the selected state even if objects are missing, whose records are then unreadable")
	c.Flags().StringVar(&f.endSource, endSourceFlag, "",
		"with --from-bucket on a copy: end even a running old cluster through this store (file or URL)")
	c.Flags().BoolVar(&f.force, "force", false, "take over even if the previous cluster is running, which loses its latest writes")
	f.extraOffsets = addExtraOffsetsFlag(c)
	f.source, f.yes = addSourceFlags(c, "with --from-bucket: "), guard.AddYesFlag(c)
	config.AddObjectStoreFlags(c.Flags())
	f.output = output.AddFlag(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case f.dir == "":
			return cli.Usagef("--data-dir: is required")
		case f.self.ID == "":
			return cli.Usagef("--node-id: is required")
		}
		nodefiles.MakeForParentsOwner(f.dir)
		if f.fromBucket {
			return errors.Join(f.runFromBucket(cmd), nodefiles.HandOver(f.dir))
		}
		return errors.Join(f.runFromFile(cmd, args[0]), nodefiles.HandOver(f.dir))
	}
	return c
}

func (f *restoreFlags) checkArgs(cmd *cobra.Command, args []string) error {
	switch {
	case f.fromBucket && len(args) > 0:
		return cli.Usagef("--from-bucket takes no backup file, but %q was given", args[0])
	case cmd.Flags().Changed(endSourceFlag) && f.endSource == "":
		return cli.Usagef("--end-source: is empty; give the old cluster's configuration file, or the URL of its object store")
	case f.endSource != "" && f.readOnly:
		return cli.Usagef("--end-source contradicts --read-only, which leaves the old cluster alone")
	case *f.extraOffsets > 0 && f.readOnly:
		return cli.Usagef("--extra-offsets contradicts --read-only, which assigns no offsets")
	case f.fromBucket:
		return nil
	case f.allowMissing || f.endSource != "":
		return cli.Usagef("--allow-missing-objects and --end-source need --from-bucket")
	case cmd.Flags().Changed("to") || f.source.cluster != "":
		return cli.Usagef("--to and --cluster need --from-bucket")
	}
	return cli.Exactly(1, cmd, args)
}

// restoreResult is the output of `cpnode restore -o json`.
type restoreResult struct {
	raftnode.RestoreReport
	Objects restore.Objects `json:"objects"`
	From    *archive.Point  `json:"from,omitempty"`
	Tables  restore.Tables  `json:"tables,omitzero"`
	// Source is set after a restore from a copy of a bucket.
	Source *sourceResult `json:"source,omitempty"`
}

// runFromFile fails over objects only if the command line names their store: one that the environment names for serve
// must not stop a script that restores.
func (f *restoreFlags) runFromFile(cmd *cobra.Command, file string) error {
	began := time.Now()
	named := namesObjectStore(cmd.Flags())
	objects, openErr := settings.OpenObjects(cmd)
	if objects != nil {
		defer objects.Close() //nolint:errcheck // only read
	}
	if named && openErr != nil {
		return openErr
	}
	options := restore.FileOptions{ReadOnly: f.readOnly, Show: showBytes(cmd.ErrOrStderr())}
	options.Interrupted = cmd.Context().Err
	options.Gap = gapOptions(cmd, *f.extraOffsets, objects, openErr)
	if openErr == nil {
		if owners, _ := archive.Owners(cmd.Context(), objects); len(owners) > 0 { // only messages depend on it
			options.Owner = owners[len(owners)-1].ClusterID
		}
	}
	report, err := restore.FromFile(file, f.dir, f.self, options)
	if err != nil {
		return cmp.Or(guard.InterruptedBeforeChange(cmd.Context()), err)
	}
	found := restore.CheckObjects(cmd.Context(), f.dir, objects, openErr)
	result := restoreResult{RestoreReport: report, Objects: found, Tables: checkRestoredTables(cmd, f.dir, objects, openErr, nil)}
	switch {
	case f.readOnly:
	case openErr != nil:
		fmt.Fprintf(cmd.ErrOrStderr(), "note: if another cluster owns the object store prefix, the new cluster is read-only until `%s "+
			"archive claim`\n", cli.Program)
	default:
		if result.Source, err = f.offerTakeover(cmd, objects, report, found, began); err != nil {
			return err
		}
	}
	return cli.Verdict(!named || found.Complete(), f.print(cmd, result))
}

func (f *restoreFlags) print(cmd *cobra.Command, r restoreResult) error {
	nodefiles.NoteRootOwner(cmd, f.dir)
	warnOfDefaultAddress(cmd, f.self, f.readOnly)
	noteRaisedLevel(cmd, r.RaisedFrom)
	next, omitted := ServeLine(cmd.Flags(), f.dir, f.self, f.readOnly)
	return f.output.Print(cmd, r, func(p *output.Printer) {
		p.Linef("%s contains everything up to index %d, digest %s, as node %s of the new cluster %s",
			f.dir, r.Index, r.Digest, r.NodeID, r.ClusterID)
		printMissingObjects(p, r.Objects)
		if r.Objects.Needed > 0 && !r.Objects.Complete() {
			p.Linef("Once the node is running, `%s check --objects` lists the lost records.", cli.Program)
			if r.From == nil {
				printBackupAge(p, r.Objects.LastWriteAt)
			}
		}
		printTableCount(p, r.Tables)
		printSource(p, r.Source)
		if omitted {
			p.Line("The following command omits your listeners and TLS, so that clients do not mistake this drill for the real cluster.")
		}
		p.Line("next: " + next)
	})
}
