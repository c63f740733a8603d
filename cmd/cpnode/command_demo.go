package main

import (
	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/demo"
	"github.com/cpnode/cpnode/store"
)

func demoCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "demo",
		Short: "Run three nodes, kill the leader under load, and verify the data",
		Long: `Starts three node processes on loopback, in a temporary directory. While writers commit
batches through all nodes, the leader is killed with SIGKILL and restarted. Every
acknowledged batch is then verified on every node. The demo also deletes and purges a
topic, switches a classic topic to diskless, checks the nodes' files, and produces and
consumes a record with a Kafka client. Finally it deletes all three data directories and
restores the cluster from the object store. The nodes then keep running until Ctrl-C.
Exits 1 if any check fails.`,
		Example: "  cpnode demo\n  cpnode demo --once",
	}
	once := c.Flags().Bool("once", false, "exit after the demo instead of serving on")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		ctx, end := untilUnattended(cmd.Context())
		defer end()
		sayThrough(cmd, nil, end)
		w := &watch{names: map[store.TopicID]string{}}
		return demo.Run(ctx, demo.Options{Out: cmd.OutOrStdout(), Once: *once, Program: program, FormatEvent: w.lines})
	}
	return c
}
