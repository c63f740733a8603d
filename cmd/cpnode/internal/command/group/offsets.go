package group

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/remedy"
)

func copyOffsetsCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "copy-offsets SOURCE TARGET",
		Short: "Copy a group's committed offsets to another group",
		Long: `Shows the new offsets of the target group, asks for confirmation, and commits them.
The target must have no members, and keeps its offsets in other partitions. A target
that does not exist is created with the type that its config implies, or else with
the type of the source.
Configs are not copied, and neither are offsets in topics that are in the trash.
Requires the permission describe on the source, and read on the target and the topics.`,
		Example: `  cpnode group copy-offsets billing billing-v2
  cpnode group copy-offsets billing audit --topic orders --dry-run
  cpnode group copy-offsets billing workers --share     continue as a share group`,
	}
	f := connection.AddKafkaFlags(c)
	yes := guard.AddYesFlag(c)
	topics := c.Flags().StringArrayP("topic", "t", nil, "only this topic, or its partitions: orders:0,2; may be repeated")
	share := c.Flags().Bool("share", false, "create the target as a share group; --share=false creates a consumer group")
	dryRun := c.Flags().Bool("dry-run", false, "show the change without making it")
	c.ValidArgsFunction = f.Completion((*kafkaclient.Client).GroupIDs, 2)
	cli.CompleteFlagWith(c, "topic", f.Completion((*kafkaclient.Client).TopicNames, 3))
	c.RunE = func(cmd *cobra.Command, args []string) (err error) {
		o := kafkaclient.CopyOptions{Source: args[0], Target: args[1]}
		if o.Source == o.Target {
			return cli.Usagef("SOURCE and TARGET are the same group")
		}
		if cmd.Flags().Changed("share") {
			o.Share = share
		}
		if o.Topics, err = parseTopicPartitions(*topics); err != nil {
			return err
		}
		return f.Run(cmd, func(ctx context.Context, s *connection.KafkaSession) error {
			if len(o.Topics) == 0 {
				o.Trashed = trashedTopics(ctx, s)
				o.TrashedOfShareGroup = func() []string { return trashedTopicsOf(ctx, s, o.Source) }
			}
			plan, err := newPlanner(s).PlanCopy(ctx, o)
			if err != nil {
				return err
			}
			return applyReset(ctx, s, plan, len(o.Topics) == 0, *dryRun, *yes)
		})
	}
	return c
}

// trashedTopics returns the sorted names of the topics in the trash that the user may describe. It warns if no node lists them.
func trashedTopics(ctx context.Context, s *connection.KafkaSession) (names []string) {
	const unchecked = "offsets in topics that are in the trash are not copied, and the trash was not checked: "
	if !newSource(ctx, s).hasNode {
		output.Warn(s.Cmd, unchecked+"that requires --endpoints, with the same credentials as for Kafka")
		return nil
	}
	all, err := topicadmin.ListVisible(ctx, s.HTTP)
	if err != nil {
		output.Warn(s.Cmd, unchecked+connection.ExplainNoAnswer(err).Error())
		return nil
	}
	for _, t := range topicadmin.InTrash(all.Topics) {
		names = append(names, t.TopicName)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// trashedTopicsOf returns the sorted names of the topics in the trash in which a group has offsets.
func trashedTopicsOf(ctx context.Context, s *connection.KafkaSession, group string) (names []string) {
	for _, o := range newSource(ctx, s).trashedOffsets(ctx, group) {
		names = append(names, o.Topic)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// isInTrash is false if no node lists the topics.
func isInTrash(ctx context.Context, s *connection.KafkaSession, topic string) bool {
	if !newSource(ctx, s).hasNode {
		return false
	}
	planner := &topicadmin.Planner{Plane: s.HTTP}
	return planner.IsInTrash(ctx)(topic)
}

func deleteOffsetsCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "delete-offsets GROUP --topic TOPIC",
		Short: "Delete a group's offsets in a topic that it no longer consumes",
		Long: `Shows the offsets, asks for confirmation, and deletes them, so that the topic no longer
counts as lag. A consumer group may have members, unless they subscribe to the topic. A
share group must have no members. Requires the permission delete on the group, and read
on the topic.`,
		Example: `  cpnode group delete-offsets billing --topic old-orders
  cpnode group delete-offsets billing --topic orders:0,2 --dry-run`,
	}
	f := connection.AddKafkaFlags(c)
	yes := guard.AddYesFlag(c)
	items := c.Flags().StringArrayP("topic", "t", nil, "topic, or its partitions: orders:0,2; may be repeated")
	dryRun := c.Flags().Bool("dry-run", false, "show the offsets without deleting them")
	c.ValidArgsFunction = f.Completion((*kafkaclient.Client).GroupIDs, 1)
	cli.CompleteFlagWith(c, "topic", f.Completion((*kafkaclient.Client).TopicNames, 2))
	c.RunE = func(cmd *cobra.Command, args []string) error {
		topics, err := parseTopicPartitions(*items)
		if err != nil {
			return err
		}
		if len(topics) == 0 {
			return cli.Usagef("--topic: is required; `%s group delete` deletes a whole group", cli.Program)
		}
		return f.Run(cmd, func(ctx context.Context, s *connection.KafkaSession) error {
			plan, err := newPlanner(s).PlanOffsetDeletion(ctx, args[0], topics)
			if err != nil {
				return err
			}
			if *dryRun { // a real run leaves the denial to the broker, which audits it
				if err := s.CheckOffsetDeletion(ctx, plan); err != nil {
					return err
				}
			}
			return deleteOffsets(ctx, s, plan, *dryRun, *yes)
		})
	}
	return c
}

func deleteOffsets(ctx context.Context, s *connection.KafkaSession, plan *kafkaclient.OffsetDeletion, dryRun, yes bool) error {
	remedy.Warn(s.Cmd, plan.Warnings)
	err := showPlan(s, !dryRun && !yes, func(p *output.Printer) {
		for _, at := range plan.Partitions {
			p.Row(at.Topic, at.Partition, at.Offset)
		}
		p.Table("TOPIC", "PARTITION", "COMMITTED")
	})
	if err != nil {
		return err
	}
	outcome := dryRunOutcome
	if !dryRun {
		if err := guard.Confirm(s.Cmd, yes, "Delete the offsets of "+plan.Scope()+"? This cannot be undone."); err != nil {
			return err
		}
		if err := s.ApplyOffsetDeletion(ctx, plan); err != nil {
			return err
		}
		outcome = "deleted the offsets of " + plan.Scope()
	}
	return s.Print(plan, func(p *output.Printer) { p.Line(outcome) })
}
