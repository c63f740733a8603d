// Package cluster is `cpnode cluster`, which shows and changes the members and the feature level.
package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
)

// Command returns `cpnode cluster`.
func Command() *cobra.Command {
	return cli.Family("cluster", "Inspect the cluster and manage its membership",
		statusCommand(), readyCommand(), joinCommand(), removeCommand(), transferCommand(), upgradeCommand(), logLevelCommand())
}

func joinCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "join NAME=ADDR",
		Short: "Add a node to the cluster",
		Long: `Adds a node that is running with an empty data directory and with --peers listing
the cluster's nodes and itself. ADDR is the node's raft address. The node joins as a
learner and is promoted to voter once it has caught up. Adding an existing member
has no effect.`,
		Example: "  cpnode cluster join n4=10.0.0.4:7490",
	}
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		name, addr, ok := strings.Cut(args[0], "=")
		if !ok || name == "" || addr == "" {
			return cli.Usagef("%q is not NAME=ADDR, such as n4=10.0.0.4:7490", args[0])
		}
		answer, err := s.ClusterJoin(ctx, &api.ClusterJoinRequest{NodeID: name, RaftAddr: addr})
		return s.Report(answer, err, func(p *output.Printer) {
			p.Linef("%s is a member (directory %s); a new member is promoted to voter once it has caught up: %s cluster status",
				name, answer.Instance, cli.Program)
		})
	})
}

func removeCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a node from the cluster permanently",
		Long: `Removes a node. The node can rejoin only with an empty data directory. If the
node is running, its broker first moves its clients to the other brokers, and a
leader transfers leadership. The removal is rejected if the remaining reachable
voters would not be a quorum: start the other nodes first, or use --force.`,
		Example: "  cpnode cluster remove n3",
	}
	yes := guard.AddYesFlag(c)
	force := c.Flags().Bool("force", false, "remove even if the remaining reachable voters are not a quorum")
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		request := &api.ClusterRemoveRequest{NodeID: args[0], Force: *force}
		status, err := s.ClusterStatus(ctx, &api.ClusterStatusRequest{})
		if err == nil {
			request.AwaitDrain = true
			warnOfRemoval(s.Cmd, status, request.NodeID)
		} else if ctx.Err() == nil { // the removal may still work
			output.Warn(s.Cmd, "the node's broker was not checked, so its clients may get errors: "+connection.ExplainNoAnswer(err).Error())
		}
		if err := guard.Confirm(s.Cmd, *yes,
			fmt.Sprintf("Remove %s from the cluster? It can rejoin only with an empty data directory.", args[0])); err != nil {
			return err
		}
		answer, err := s.ClusterRemove(ctx, request)
		for err == nil && answer.Draining {
			answer, err = s.ClusterRemove(ctx, request)
		}
		if err != nil && status != nil && hasBrokerInService(status, request.NodeID) {
			output.Warn(s.Cmd, "if the removal had begun, the node's broker has stopped: see "+cli.Program+" cluster status")
		}
		return s.Report(answer, err, func(p *output.Printer) {
			p.Line(args[0] + " was removed; its process can be stopped")
			p.Line("Update peers on the other nodes, and the endpoints of brokers: `" + cli.Program + " " +
				"init remove` updates the directories that it generated.")
		})
	})
}

func warnOfRemoval(cmd *cobra.Command, status *api.ClusterStatusResponse, node string) {
	hasOtherBroker := slices.ContainsFunc(status.Brokers, func(b api.BrokerStatus) bool { return b.Name != node && !b.Fenced })
	if hasBrokerInService(status, node) && !hasOtherBroker {
		output.Warn(cmd, "the broker of "+node+" is the only broker in service, so its clients have no healthy broker to move to")
	}
}

func hasBrokerInService(status *api.ClusterStatusResponse, node string) bool {
	return slices.ContainsFunc(status.Brokers, func(b api.BrokerStatus) bool { return b.Name == node && !b.Fenced })
}

func transferCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "transfer [NAME]",
		Short:   "Transfer leadership to another node",
		Long:    "Transfers leadership to the named node, or to any up-to-date voter. Writes pause briefly.",
		Example: "  cpnode cluster transfer n2",
	}
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		r := &api.ClusterTransferRequest{NodeID: strings.Join(args, "")}
		answer, err := s.ClusterTransfer(ctx, r)
		return s.Report(answer, err, func(p *output.Printer) {
			if leader := cmp.Or(answer.LeaderID, r.NodeID); leader != "" {
				p.Line("leadership was transferred to " + leader)
			} else {
				p.Line("leadership was transferred; cpnode cluster status shows the new leader")
			}
		})
	})
}
