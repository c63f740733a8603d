package main

import (
	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/demo"
	"github.com/cpnode/cpnode/store"
)

func demoCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "demo",
		Short: "Run three nodes, kill the leader, delete all disks, and check the records",
		Long: `Starts three Kafka brokers on this machine, in a temporary directory. While a
producer writes, the demo kills the leader. Later it deletes the disks of all
three nodes, and restores the cluster from its bucket. Each time, a consumer
checks that every acknowledged record is there. The nodes then keep running
until Ctrl-C. The exit code is 1 if a check fails.

--control-plane is for those who embed cpnode in a broker of their own. It
commits batches directly, purges a deleted topic, switches a classic topic to
diskless, and compares the nodes' files.`,
		Example: "  cpnode demo\n  cpnode demo --once",
	}
	controlPlane := c.Flags().Bool("control-plane", false, "show the control plane's operations instead of Kafka")
	once := c.Flags().Bool("once", false, "exit after the demo instead of serving on")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		ctx, end := untilUnattended(cmd.Context())
		defer end()
		sayThrough(cmd, nil, end)
		w := &watch{names: map[store.TopicID]string{}}
		return demo.Run(ctx, demo.Options{
			Out: cmd.OutOrStdout(), Once: *once, Program: program, ControlPlane: *controlPlane, FormatEvent: w.lines,
		})
	}
	return c
}
