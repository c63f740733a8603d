package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/listing"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func topicUndeleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "undelete NAME|ID",

		SuggestFor: []string{"restore", "undo"},
		Short:      "Restore a deleted topic",
		Long: `Restores a deleted topic with its ID, records, configuration, producers and group
offsets. cpnode topic list --deleted shows which topics can be restored, and until when.`,
		Example: "  cpnode topic undelete orders\n  cpnode topic undelete orders --name orders-old",
	}
	newName := c.Flags().String("name", "", "name to restore it under; default: its previous name")
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		topic, err := topicInTrash(ctx, s.Client, args[0])
		if err != nil {
			return err
		}
		name := cmp.Or(*newName, topic.TopicName)
		if name != topic.TopicName {
			s.warnOfLostDenials(ctx, topic.TopicName, name)
		}
		answer, err := undeleteTopic(ctx, s.Client, topic.TopicID, name)
		return s.report(answer, err, func(p *printer) {
			p.linef("topic %s  %s  restored with %s", name, topic.TopicID, counted(topic.Partitions, "partition"))
		})
	})
}

func undeleteTopic(ctx context.Context, client *api.Client, id store.TopicID, name string) (*ops.UndeleteTopicResponse, error) {
	answer, err := client.UndeleteTopic(ctx, &ops.UndeleteTopicRequest{TopicID: id, TopicName: name})
	switch {
	case err != nil:
		return nil, err
	case answer.Error == ops.TopicAlreadyExists:
		return nil, fmt.Errorf("another topic is named %s: delete that one first, or restore this one under another name with --name", name)
	case answer.Error != ops.None:
		return nil, fmt.Errorf("topic %s: %s: %s", name, answer.Error, answer.Message)
	}
	return answer, nil
}

// topicInTrash is the one topic of a name or an id that can be brought back. Among several it does not guess.
func topicInTrash(ctx context.Context, client *api.Client, nameOrID string) (*ops.TopicInfo, error) {
	all, err := listing.Topics(ctx, client)
	if err != nil {
		return nil, err
	}
	id, notID := store.ParseTopicID(nameOrID)
	named := slices.DeleteFunc(all.Topics, func(t ops.TopicInfo) bool {
		return t.TopicName != nameOrID && (notID != nil || t.TopicID != id)
	})
	switch found := inTrash(named); {
	case len(found) == 1:
		return &found[0], nil
	case len(found) > 1:
		var list strings.Builder
		for _, t := range found {
			fmt.Fprintf(&list, "\n  %s  deleted at %s, %s", t.TopicID, at(t.DeletedAt), counted(t.Partitions, "partition"))
		}
		return nil, fmt.Errorf("%d deleted topics were named %s; specify one by its ID:%s", len(found), nameOrID, &list)
	case slices.ContainsFunc(named, func(t ops.TopicInfo) bool { return t.DeletedAt >= 0 }):
		return nil, fmt.Errorf("topic %s: is permanently deleted and is being purged", nameOrID)
	case len(named) > 0:
		return nil, fmt.Errorf("topic %s is not deleted", nameOrID)
	}
	return nil, fmt.Errorf("topic %s does not exist, or was purged; `%s topic list --deleted` shows those that can be restored",
		nameOrID, program)
}

// inTrash is those of the topics that can be brought back, oldest deletion first.
func inTrash(topics []ops.TopicInfo) []ops.TopicInfo {
	kept := slices.DeleteFunc(slices.Clone(topics), func(t ops.TopicInfo) bool { return t.PurgeAt == 0 })
	slices.SortStableFunc(kept, func(a, b ops.TopicInfo) int { return cmp.Compare(a.DeletedAt, b.DeletedAt) })
	return kept
}

// printDeletedTopics prints none when there are none.
func printDeletedTopics(p *printer, topics []ops.TopicInfo, none string) {
	for _, t := range topics {
		p.row(t.TopicName, t.TopicID.String(), t.Partitions, at(t.DeletedAt), at(cmp.Or(t.PurgeAt, -1)))
	}
	p.tableOr(none, "NAME", "ID", "LOGS LEFT", "DELETED", "RESTORABLE UNTIL")
}

func trashState(t ops.TopicInfo) string {
	return fmt.Sprintf("was deleted at %s, and its records are in the trash until %s", at(t.DeletedAt), at(t.PurgeAt))
}

// warnOfEmptyTopic precedes the creation of a topic with the name of a deleted one.
func warnOfEmptyTopic(cmd *cobra.Command, deleted ops.TopicInfo) {
	warn(cmd, fmt.Sprintf("topic %s %s; the new topic is empty. `%s topic undelete %s --name NAME` restores them",
		deleted.TopicName, trashState(deleted), program, deleted.TopicID))
}

// warnIfInTrash is silent if the topics cannot be listed: a user who may create a topic need not be allowed to see any.
func warnIfInTrash(ctx context.Context, s *session, name string) {
	all, _, err := listing.VisibleTopics(ctx, s.Client)
	if err != nil {
		return
	}
	named := inTrash(slices.DeleteFunc(all.Topics, func(t ops.TopicInfo) bool { return t.TopicName != name }))
	if len(named) > 0 {
		warnOfEmptyTopic(s.cmd, named[len(named)-1])
	}
}
