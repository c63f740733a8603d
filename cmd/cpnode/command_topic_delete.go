package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func topicDeleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "delete NAME|ID",
		Short: "Delete a topic",
		Long: `Deletes a topic immediately, whatever its size: clients can no longer read it, and
its name can be reused. Its records are kept for topic.undelete.window.ms (one day),
during which cpnode topic undelete restores it. Then it is purged; see cpnode purge.

Deletion is permanent with --now, for a topic whose partitions are registered with
brokers, and below feature level 5. The confirmation prompt says when it is.`,
		Example: "  cpnode topic delete orders\n  cpnode topic delete orders --now --yes",
	}
	yes := addYesFlag(c)
	now := c.Flags().Bool("now", false, "delete permanently to free the space; also works on an already deleted topic")
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		topic, err := topicToDelete(ctx, s.Client, args[0], *now)
		if err != nil {
			return err
		}
		outlook, err := deletionOutlook(ctx, s.Client, topic.TopicID, *now)
		if err != nil {
			return err
		}
		warnIfSchemasTopic(s.cmd, topic.TopicName)
		if err := confirmed(s.cmd, *yes, deleteQuestion(topic)+" "+outlook); err != nil {
			return err
		}
		deleted, err := deleteTopic(ctx, s.Client, topic.TopicID, *now)
		return s.report(deleted, err, func(p *printer) { printDeleted(p, topic, deleted.PurgeAt) })
	})
}

// topicToDelete is the live topic of a name; where there is none, --now means the deleted one.
func topicToDelete(ctx context.Context, client *api.Client, nameOrID string, now bool) (*ops.DescribeTopicResponse, error) {
	topic, err := describeTopic(ctx, client, nameOrID)
	if !now || !errors.Is(err, errNoTopic) {
		return topic, err
	}
	deleted, err := topicInTrash(ctx, client, nameOrID)
	if err != nil {
		return nil, err
	}
	return client.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicID: deleted.TopicID})
}

// lacksTrash says that an error is that of a cluster or a node from before ops.UndeleteLevel.
func lacksTrash(err error) bool {
	return ops.HasCode(err, ops.UnsupportedFeatureLevel, ops.UnknownOperation)
}

// deletionOutlook says whether a deletion could be undone. The leader is asked, since its setting counts.
func deletionOutlook(ctx context.Context, client *api.Client, id store.TopicID, now bool) (string, error) {
	const final = "This cannot be undone."
	if now {
		return final, nil
	}
	answer, err := client.TrashTopics(ctx, &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{id}, DryRun: true})
	switch {
	case lacksTrash(err):
		return fmt.Sprintf("The cluster is below feature level %d. %s", ops.UndeleteLevel, final), nil
	case err != nil:
		return "", err
	case answer.Topics[0].PurgeAt == 0:
		return final, nil
	}
	return "It can be restored until " + at(answer.Topics[0].PurgeAt) + ".", nil
}

// deleteTopic deletes for good where the cluster has no trash.
func deleteTopic(ctx context.Context, client *api.Client, id store.TopicID, now bool) (*ops.TrashedTopic, error) {
	ids := []store.TopicID{id}
	trashed, err := client.TrashTopics(ctx, &ops.TrashTopicsRequest{TopicIDs: ids, Now: now})
	if err == nil {
		return &trashed.Topics[0], nil
	}
	if !lacksTrash(err) {
		return nil, err
	}
	deleted, err := client.DeleteTopics(ctx, &ops.DeleteTopicsRequest{TopicIDs: ids})
	if err != nil {
		return nil, err
	}
	return &ops.TrashedTopic{TopicID: id, LogsDeleted: deleted.LogsDeleted}, nil
}

func deleteQuestion(t *ops.DescribeTopicResponse) string {
	var bytes int64
	for _, l := range t.Logs {
		bytes += max(l.ByteSize, 0)
	}
	holds := size(bytes)
	if t.DeletedAt >= 0 { // its logs do not tell their size
		holds = "deleted at " + at(t.DeletedAt)
	}
	return fmt.Sprintf("Delete topic %s (%s): %s, %s?", t.TopicName, t.TopicID, counted(t.Partitions, "partition"), holds)
}

func printDeleted(p *printer, t *ops.DescribeTopicResponse, purgeAt int64) {
	done := fmt.Sprintf("topic %s deleted (%s)", t.TopicName, counted(len(t.Logs), "log"))
	if purgeAt == 0 {
		p.linef("%s, permanently; `%s purge run` removes its data", done, program)
		return
	}
	p.linef("%s; `%s topic undelete %s` restores it until %s", done, program, t.TopicName, at(purgeAt))
}
