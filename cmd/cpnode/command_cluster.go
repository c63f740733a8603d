package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

func clusterCommand() *cobra.Command {
	return family("cluster", "Look at the cluster's nodes and change which they are",
		clusterStatusCommand(), clusterJoinCommand(), clusterRemoveCommand(), clusterTransferCommand(), clusterUpgradeCommand())
}

func clusterJoinCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "join NAME=ADDR",
		Short: "Add a node to the cluster",
		Long: `Adds a node that runs with an empty directory and with --peers that name the
cluster's nodes and itself. ADDR is its raft address. It learns until it has caught
up, and is then made a voter. Adding a member again changes nothing.`,
		Example: "  cpnode cluster join n4=10.0.0.4:7490",
	}
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		name, addr, ok := strings.Cut(args[0], "=")
		if !ok || name == "" || addr == "" {
			return usagef("%q is not NAME=ADDR, such as n4=10.0.0.4:7490", args[0])
		}
		answer, err := s.ClusterJoin(ctx, &api.ClusterJoinRequest{NodeID: name, RaftAddr: addr})
		return s.report(answer, err, func(p *printer) {
			p.linef("%s is a member (directory %s); a new one is made a voter once it has caught up: %s cluster status", name, answer.Instance, program)
		})
	})
}

func clusterRemoveCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a node from the cluster for good",
		Long: `Removes a node; its directory cannot come back, an empty one can join again. A
leader hands over first. It is refused when the voters left that answer would be no
majority: start those first, or --force it.`,
		Example: "  cpnode cluster remove n3",
	}
	yes := addYesFlag(c)
	force := c.Flags().Bool("force", false, "also when the voters left that answer are no majority")
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		if err := confirmed(s.cmd, *yes, fmt.Sprintf("Remove %s from the cluster? Its directory cannot come back.", args[0])); err != nil {
			return err
		}
		answer, err := s.ClusterRemove(ctx, &api.ClusterRemoveRequest{NodeID: args[0], Force: *force})
		return s.report(answer, err, func(p *printer) { p.line(args[0] + " is removed; its process can be stopped") })
	})
}

func clusterTransferCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "transfer [NAME]",
		Short:   "Hand leadership to another node",
		Long:    "Hands leadership to the named node, or to any voter that is up to date. Writes pause for a moment.",
		Example: "  cpnode cluster transfer n2",
	}
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		r := &api.ClusterTransferRequest{NodeID: strings.Join(args, "")}
		answer, err := s.ClusterTransfer(ctx, r)
		return s.report(answer, err, func(p *printer) {
			p.line("leadership was handed over to " + cmp.Or(answer.LeaderID, r.NodeID, "a node that is not known yet"))
		})
	})
}

func clusterUpgradeCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "upgrade",
		Short: "Raise the feature level to that of this release",
		Long: `Turns on what this release can do, once it runs on every node. Until then the
cluster goes on as before and every node can go back to the old release; afterwards
none can. It is refused, with the node's name, while a member does not answer or runs
an older release. What changes for topics that you have is said before.`,
		Example: "  cpnode cluster upgrade",
	}
	yes := addYesFlag(c)
	return clientCommand(c, func(ctx context.Context, s *session, _ []string) error {
		status, err := s.ClusterStatus(ctx, &api.ClusterStatusRequest{})
		if err != nil {
			return err
		}
		effects, err := upgradeEffects(ctx, s.Client, status.FeatureLevel)
		if err != nil {
			return err
		}
		fmt.Fprint(s.cmd.ErrOrStderr(), effects)
		if err := confirmed(s.cmd, *yes || status.FeatureLevel >= ops.FeatureLevel, "Raise the feature level? No node can go back to an older release."); err != nil {
			return err
		}
		answer, err := s.ClusterUpgrade(ctx, &api.ClusterUpgradeRequest{Level: ops.FeatureLevel})
		return s.report(answer, err, func(p *printer) {
			if answer.From == answer.To {
				p.linef("the cluster is at feature level %d already; this release supports %d", answer.To, ops.FeatureLevel)
				return
			}
			p.linef("feature level %d -> %d", answer.From, answer.To)
		})
	})
}
