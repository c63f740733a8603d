package cluster

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/ops"
)

func upgradeCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "upgrade",
		Short: "Raise the feature level to the highest that this version supports",
		Long: `Enables the features of this version once the version runs on every node. Until then
the cluster behaves as before and any node can be downgraded; afterwards no node
can. The upgrade is rejected while a member is unreachable, or a node or a broker in
service runs an older version; the error identifies the process. Any effects on
existing topics are shown before the confirmation prompt.

A cluster below the previous release's feature level is raised only to that level,
which nodes of both releases serve. Run the command again after the rolling upgrade.`,
		Example: "  cpnode cluster upgrade",
	}
	yes := guard.AddYesFlag(c)
	return connection.Command(c, func(ctx context.Context, s *connection.Session, _ []string) error {
		status, err := s.ClusterStatus(ctx, &api.ClusterStatusRequest{})
		if err != nil {
			return err
		}
		plan := planUpgrade(uint64(status.FeatureLevel))
		if err := checkBrokers(status.OlderBrokers, plan); err != nil {
			return err
		}
		for _, effect := range plan.Effects() {
			fmt.Fprintln(s.Cmd.ErrOrStderr(), effect)
		}
		question := fmt.Sprintf("Raise the feature level to %d? Nodes cannot be downgraded below that level afterwards.", plan.To)
		if err := guard.Confirm(s.Cmd, *yes || plan.From >= plan.To, question); err != nil {
			return err
		}
		response, err := s.ClusterUpgrade(ctx, &api.ClusterUpgradeRequest{Level: int64(plan.To)})
		return s.Report(response, err, func(p *output.Printer) { printUpgrade(p, response) })
	})
}

// planUpgrade raises a cluster that this release does not serve to the previous release's level. Such a cluster is led by a node of
// an earlier release, which supports no higher level.
func planUpgrade(level uint64) ops.FeatureLevelRaised {
	if level < ops.PreviousFeatureLevel {
		return ops.FeatureLevelRaised{From: level, To: ops.PreviousFeatureLevel}
	}
	return ops.FeatureLevelRaised{From: level, To: ops.FeatureLevel}
}

// checkBrokers fails before the confirmation prompt. The leader checks again, for brokers that join meanwhile.
func checkBrokers(older []api.OlderBroker, plan ops.FeatureLevelRaised) error {
	var names []string
	for _, b := range older {
		if b.FeatureLevel < int64(plan.To) {
			names = append(names, b.Name)
		}
	}
	if len(names) == 0 || plan.From >= plan.To {
		return nil
	}
	return fmt.Errorf("these brokers run an older release: %s; upgrade or stop them first", output.FirstNames(names))
}

func printUpgrade(p *output.Printer, r *api.ClusterUpgradeResponse) {
	if r.From == r.To {
		p.Linef("the cluster is already at feature level %d; this version supports %d", r.To, ops.FeatureLevel)
		return
	}
	p.Linef("feature level %d -> %d", r.From, r.To)
	if r.To < ops.FeatureLevel {
		p.Linef("Run this command again once all nodes and brokers run this version, to reach level %d.", ops.FeatureLevel)
	}
}
