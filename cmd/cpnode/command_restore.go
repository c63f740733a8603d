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
		Short: "Make a new cluster of one node out of a backup",
		Long: `Makes the data directory of a node that is a cluster of its own, with a new cluster
id, and holds what the backup holds. The directory must be empty. Nodes of the
cluster that the backup is of have nothing to do with it. Others join it with
empty directories: cpnode cluster join.

Objects are not part of a backup. Name their store as for serve, and it looks
whether they are still there. If a store that flags or --config name lacks one,
the directory is made all the same, and the exit code is 1.`,
		Example: "  cpnode restore state.cpnode --data-dir data-n1 --node-id n1 --raft-advertise 10.0.0.1:7490",
	}
	c.Flags().StringVar(&dir, "data-dir", "", "directory to make, or an empty one")
	c.Flags().StringVar(&self.ID, "node-id", "", "name of the node")
	c.Flags().StringVar(&self.Addr, "raft-advertise", config.Default().Node.RaftAddr, "where other nodes will reach it, host:port")
	config.AddObjectStoreFlags(c.Flags())
	output := addOutputFlag(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case dir == "":
			return usagef("--data-dir: must be given")
		case self.ID == "":
			return usagef("--node-id: must be given")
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
		p.linef("%s holds everything up to index %d, digest %s, as node %s of the new cluster %s", dir, made.Index, made.Digest, made.NodeID, made.ClusterID)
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
