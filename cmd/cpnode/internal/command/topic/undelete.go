package topic

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func undeleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "undelete NAME|ID",

		SuggestFor: []string{"restore", "undo"},
		Short:      "Restore a deleted topic",
		Long: `Restores a deleted topic with its ID, records, configuration, producers and group
offsets. cpnode topic list --deleted shows which topics can be restored, and until when.
Requires the permission alter on the cluster.`,
		Example: "  cpnode topic undelete orders\n  cpnode topic undelete orders --name orders-old",
	}
	newName := c.Flags().String("name", "", "name to restore it under; default: its previous name")
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		topic, err := topicInTrash(ctx, s.Client, args[0])
		if err != nil {
			return err
		}
		name := cmp.Or(*newName, topic.TopicName)
		answer, err := topicadmin.Undelete(ctx, s.Client, topic.TopicID, name)
		return s.Report(answer, err, func(p *output.Printer) {
			p.Linef("topic %s  %s  restored with %s", name, topic.TopicID, output.Counted(topic.Partitions, "partition"))
		})
	})
}

// topicInTrash is the one topic of a name or an id that can be brought back. Among several it does not guess.
func topicInTrash(ctx context.Context, client *api.Client, nameOrID string) (*ops.TopicInfo, error) {
	all, err := topicadmin.ListVisible(ctx, client)
	if err != nil {
		return nil, err
	}
	id, notID := store.ParseTopicID(nameOrID)
	named := slices.DeleteFunc(all.Topics, func(t ops.TopicInfo) bool {
		return t.TopicName != nameOrID && (notID != nil || t.TopicID != id)
	})
	switch found := topicadmin.InTrash(named); {
	case len(found) == 1:
		return &found[0], nil
	case len(found) > 1:
		var list strings.Builder
		for _, t := range found {
			fmt.Fprintf(&list, "\n  %s  deleted at %s, %s", t.TopicID, output.Time(t.DeletedAt), output.Counted(t.Partitions, "partition"))
		}
		return nil, fmt.Errorf("%d deleted topics were named %s; specify one by its ID:%s", len(found), nameOrID, &list)
	case slices.ContainsFunc(named, func(t ops.TopicInfo) bool { return t.DeletedAt >= 0 }):
		return nil, fmt.Errorf("topic %s: is permanently deleted and is being purged", nameOrID)
	case len(named) > 0:
		return nil, fmt.Errorf("topic %s is not deleted", nameOrID)
	case connection.ViewOf(ctx, client).HidesTopics():
		return nil, fmt.Errorf("topic %s is not among the deleted topics that you may describe", nameOrID)
	}
	return nil, fmt.Errorf("topic %s does not exist, or was purged; `%s topic list --deleted` shows the topics that can be restored",
		nameOrID, cli.Program)
}
