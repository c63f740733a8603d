package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/safetext"
)

func migrateRevertGroupCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "revert-group GROUP",
		Short: "Give one group's offsets back to the source, and keep the copies",
		Long: `Lets one application return to the source before the switch. Without this, it would
read again all that it has read here. Stop its consumers on both sides first. The
command commits the group's offsets at the source, for all topics that are being
copied. An offset that has changed at the source since it was copied is left alone.`,
		Example: "  cpnode migrate revert-group billing",
	}
	yes := addYesFlag(c)
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		group := args[0]
		topics, err := topicsToReturn(ctx, s, group)
		if err != nil {
			return err
		}
		question := fmt.Sprintf("Replace the offsets of group %s at the source with those here, in %s? "+
			"It will not read there what it has read here.", safetext.Name(group), firstNames(topics))
		if err := checkGroupCanLeave(ctx, s, group); err != nil {
			return err
		}
		if err := confirmed(s.cmd, *yes, question); err != nil {
			return err
		}
		total := &api.RevertMigrationResponse{}
		for _, topic := range topics {
			response, err := s.RevertMigration(ctx, &api.RevertMigrationRequest{Topic: topic, GroupID: group})
			if err != nil {
				return err
			}
			total.GroupOffsets += response.GroupOffsets
		}
		return s.print(total, func(p *printer) {
			p.linef("group %s continues at the source, in %s", safetext.Name(group), counted(total.GroupOffsets, "partition"))
		})
	})
}

// topicsToReturn checks all copies before one is changed, and returns those in which the group has offsets to give back.
func topicsToReturn(ctx context.Context, s *session, group string) (topics []string, _ error) {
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
			warn(s.cmd, printable(response.Notes))
		}
		if response.GroupOffsets > 0 {
			topics = append(topics, t.TopicName)
		}
	}
	if len(topics) == 0 {
		return nil, fmt.Errorf("group %s has no offsets to give back in the topics that are being copied", safetext.Name(group))
	}
	return topics, nil
}

// warnOfGroupsLeftHere names the groups of reverted topics that have also moved here with topics that stay.
func warnOfGroupsLeftHere(ctx context.Context, s *session, reverted []string) {
	status, err := s.MigrationStatus(ctx, &api.MigrationStatusRequest{})
	if err != nil {
		warn(s.cmd, "cannot tell whether groups have offsets here in other topics: "+printable(err.Error()))
		return
	}
	wasReverted := func(topic string) bool { return slices.Contains(reverted, topic) }
	for _, g := range status.Groups {
		if g.Moved && slices.ContainsFunc(g.OtherTopics, wasReverted) {
			warn(s.cmd, fmt.Sprintf("group %s has also read %s here, and would read that again at the source: "+
				"run `%s migrate revert-group` for it, or revert those topics too",
				safetext.Name(g.GroupID), firstNames(g.Topics), program))
		}
	}
}
