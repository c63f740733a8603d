package topic

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/remedy"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/ops"
)

func deleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "delete NAME|ID",
		Short: "Delete a topic",
		Long: `Deletes a topic immediately, whatever its size: clients can no longer read it, and
its name can be reused. Its records are kept for topic.undelete.window.ms (one day),
during which a user with the permission alter on the cluster can restore it with
cpnode topic undelete. The topic is then purged; see cpnode purge.

Deletion is permanent with --now, and for a topic whose partitions are registered
with brokers. The confirmation prompt states whether the deletion is permanent.

The topic's Iceberg table stays, and still gets the last records. A permanent
deletion drops those rows instead, and the command states how many.`,
		Example: "  cpnode topic delete orders\n  cpnode topic delete orders --now --yes",
	}
	yes := guard.AddYesFlag(c)
	now := c.Flags().Bool("now", false, "delete permanently to free the space; also works on an already deleted topic")
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		topic, err := topicToDelete(ctx, s.Client, args[0], *now)
		if err != nil {
			return err
		}
		mode := topicadmin.ToTrash
		if *now {
			mode = topicadmin.Permanently
		}
		return deleteTopic(ctx, s, topic, mode, *yes)
	})
}

func deleteTopic(ctx context.Context, s *connection.Session, t *ops.DescribeTopicResponse, mode topicadmin.DeletionMode, yes bool) error {
	planner := s.TopicPlanner()
	plans, err := planner.PlanDeletions(ctx, mode, t.TopicInfo)
	if err != nil {
		return err
	}
	plan := plans[0]
	remedy.Warn(s.Cmd, plan.Warnings)
	if err := guard.Confirm(s.Cmd, yes, topicadmin.DeleteQuestion(t)+" "+plan.Outlook); err != nil {
		return err
	}
	err = planner.Delete(ctx, plan)
	return s.Report(&plan.Result, err, func(p *output.Printer) { printDeleted(ctx, s, p, t, plan.Result.PurgeAt) })
}

// topicToDelete is the live topic of a name; where there is none, --now means the deleted one.
func topicToDelete(ctx context.Context, client *api.Client, nameOrID string, now bool) (*ops.DescribeTopicResponse, error) {
	topic, err := topicinfo.Describe(ctx, client, nameOrID)
	if !now || !errors.Is(err, topicinfo.ErrNoTopic) {
		return topic, err
	}
	deleted, err := topicInTrash(ctx, client, nameOrID)
	if err != nil {
		return nil, err
	}
	return client.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicID: deleted.TopicID})
}

func printDeleted(ctx context.Context, s *connection.Session, p *output.Printer, t *ops.DescribeTopicResponse, purgeAt int64) {
	done := fmt.Sprintf("topic %s deleted (%s)", t.TopicName, output.Counted(len(t.Logs), "partition"))
	switch {
	case purgeAt != 0:
		p.Linef("%s; `%s topic undelete %s` restores it until %s%s",
			done, cli.Program, t.TopicName, output.Time(purgeAt), topicadmin.WhoRestores(ctx, s.Client))
	case connection.ViewOf(ctx, s.Client).LacksCluster(): // such a user may not run the purge
		p.Linef("%s, permanently", done)
	default:
		p.Linef("%s, permanently; `%s purge run` removes its data", done, cli.Program)
	}
}
