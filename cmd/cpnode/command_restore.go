package main

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/hostport"
	"github.com/cpnode/cpnode/internal/restore"
	"github.com/cpnode/cpnode/raftnode"
)

func restoreCommand() *cobra.Command {
	var dir string
	var self raftnode.Peer
	c := &cobra.Command{
		Use:   "restore FILE --data-dir DIR --node-id NAME",
		Short: "Create a new single-node cluster from a backup",
		Long: `Creates the data directory of a single-node cluster with a new cluster ID and the
contents of the backup. The directory must be empty. The new cluster is independent
of the one that the backup came from. Add nodes with empty data directories using
cpnode cluster join.

A backup does not include objects. If the object store is configured as for serve,
restore checks that they still exist. If one is missing from a store set by flags or
--config, the directory is still created, and the exit code is 1.`,
		Example: "  cpnode restore state.cpnode --data-dir data-n1 --node-id n1 --raft-advertise 10.0.0.1:7490",
	}
	c.Flags().StringVar(&dir, "data-dir", "", "data directory to create; may exist if empty")
	c.Flags().StringVar(&self.ID, "node-id", "", "ID of the node")
	c.Flags().StringVar(&self.Addr, "raft-advertise", config.Default().Node.RaftAddr, "raft address advertised to other nodes, host:port")
	config.AddObjectStoreFlags(c.Flags())
	output := addOutputFlag(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case dir == "":
			return usagef("--data-dir: is required")
		case self.ID == "":
			return usagef("--node-id: is required")
		}
		return runRestore(cmd, output, args[0], dir, self)
	}
	return c
}

// restoreResult is the output of `cpnode restore -o json`.
type restoreResult struct {
	raftnode.RestoreReport
	Objects restore.Objects `json:"objects"`
}

// runRestore fails for the sake of objects only where the command line asks about them: a store that the environment
// names for serve must not stop a script that restores.
func runRestore(cmd *cobra.Command, output *outputFormat, file, dir string, self raftnode.Peer) error {
	asked := namesObjectStore(cmd.Flags())
	objects, unopened := openObjects(cmd)
	if objects != nil {
		defer objects.Close() //nolint:errcheck // only read
	}
	if asked && unopened != nil {
		return unopened
	}
	made, err := restore.FromFile(file, dir, self, showBytes(cmd.ErrOrStderr()))
	if err != nil {
		return err
	}
	found := restore.CheckObjects(cmd.Context(), dir, objects, unopened)
	err = output.print(cmd, restoreResult{made, found}, func(p *printer) {
		p.linef("%s contains everything up to index %d, digest %s, as node %s of the new cluster %s", dir, made.Index, made.Digest, made.NodeID, made.ClusterID)
		printRestoredObjects(p, found)
		p.line("next: " + serveLine(cmd.Flags(), dir, self))
	})
	return verdict(!asked || found.Complete(), err)
}

// serveLine starts the restored node on the same object store. It leaves out --config, which names the old peers.
func serveLine(flags *pflag.FlagSet, dir string, self raftnode.Peer) string {
	words := []string{program, "serve", "--node-id", self.ID, "--data-dir", shellWord(dir), "--raft-addr", shellWord(self.Addr)}
	if !hostport.Loopback(self.Addr) {
		words = append(words, "--raft.secret.file", "SECRET")
	}
	flags.Visit(func(f *pflag.Flag) {
		if strings.HasPrefix(f.Name, "object.store.") {
			words = append(words, "--"+f.Name, shellWord(f.Value.String()))
		}
	})
	return strings.Join(words, " ")
}

// shellWord is text as it must be typed.
func shellWord(text string) string {
	if text != "" && !strings.ContainsAny(text, " \t\n'\"`\\$&|;<>()[]{}*?!#~") {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
