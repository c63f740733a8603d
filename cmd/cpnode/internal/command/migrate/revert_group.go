package migrate

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/safetext"
)

func revertGroupCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "revert-group GROUP",
		Short: "Move one group's offsets back to the source, and keep the copies",
		Long: `Lets one application return to the source before the switch. Without this command,
the application would reprocess everything that it has read from cpnode. Stop the
application's consumers on both sides first. The command commits the group's
offsets at the source, for all topics that are being copied. An offset that has
changed at the source since it was copied is left unchanged.`,
		Example: "  cpnode migrate revert-group billing",
	}
	yes := guard.AddYesFlag(c)
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		group := args[0]
		topics, err := topicsToReturn(ctx, s, group)
		if err != nil {
			return err
		}
		question := fmt.Sprintf("Replace the offsets of group %s at the source with its offsets on this cluster, in %s? The "+
			"group will not reread at the source what it has read here.", safetext.Name(group), output.FirstNames(topics))
		if err := checkGroupCanLeave(ctx, s, group); err != nil {
			return err
		}
		if err := guard.Confirm(s.Cmd, *yes, question); err != nil {
			return err
		}
		total := &revertedGroup{GroupID: group, Topics: topics}
		for _, topic := range topics {
			response, err := s.RevertMigration(ctx, &api.RevertMigrationRequest{Topic: topic, GroupID: group})
			if err != nil {
				return err
			}
			total.GroupOffsets += response.GroupOffsets
		}
		return s.Print(total, func(p *output.Printer) {
			p.Linef("group %s continues at the source, in %s", safetext.Name(group), output.Counted(total.GroupOffsets, "partition"))
		})
	})
}

// revertedGroup is the output of `cpnode migrate revert-group -o json`.
type revertedGroup struct {
	GroupID      string   `json:"group_id"`
	Topics       []string `json:"topics"`
	GroupOffsets int64    `json:"group_offsets"` // the number of partitions
}

// topicsToReturn checks all copies before one is changed, and returns those in which the group has offsets to give back.
func topicsToReturn(ctx context.Context, s *connection.Session, group string) (topics []string, _ error) {
	status, err := s.MigrationStatus(ctx, &api.MigrationStatusRequest{})
	if err != nil {
		return nil, err
	}
	for _, t := range status.Topics {
		response, err := s.RevertMigration(ctx, &api.RevertMigrationRequest{Topic: t.TopicName, GroupID: group, DryRun: true})
		if err != nil {
			return nil, err
		}
		if response.Notes != "" {
			output.Warn(s.Cmd, output.Printable(response.Notes))
		}
		if response.GroupOffsets > 0 {
			topics = append(topics, t.TopicName)
		}
	}
	if len(topics) == 0 {
		return nil, fmt.Errorf("group %s has no offsets to move back in the topics that are being copied", safetext.Name(group))
	}
	return topics, nil
}

// warnOfGroupsLeftHere names the groups of reverted topics that have also moved here with topics that stay.
func warnOfGroupsLeftHere(ctx context.Context, s *connection.Session, reverted []string) {
	status, err := s.MigrationStatus(ctx, &api.MigrationStatusRequest{})
	if err != nil {
		output.Warn(s.Cmd, "cannot determine whether groups have offsets here in other topics: "+output.Printable(err.Error()))
		return
	}
	wasReverted := func(topic string) bool { return slices.Contains(reverted, topic) }
	for _, g := range status.Groups {
		if g.Moved && slices.ContainsFunc(g.OtherTopics, wasReverted) {
			output.Warn(s.Cmd, fmt.Sprintf("group %s has also read %s here, and would read those records again at the "+
				"source: run `%s migrate revert-group` for it, or revert those topics too",
				safetext.Name(g.GroupID), output.FirstNames(g.Topics), cli.Program))
		}
	}
}
