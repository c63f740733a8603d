package group

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/groupadmin"
	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/remedy"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
)

func resetCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "reset GROUP --to POSITION",

		SuggestFor: []string{"seek", "reset-offsets", "rewind"},
		Short:      "Move a group's committed offsets",
		Long: `Shows the new offsets, asks for confirmation, and commits them. The group must have
no members. The reset covers all partitions of the topics in which the group has
committed offsets. With --topic, the command creates the group if necessary, as a
share group if its config has the keys of one. Requires the permission read on the
group and the topics. With only --bootstrap-server, reading the config also requires
describe_configs. Resetting a share group also clears its acknowledgements and
delivery counts, and drops its waiting dead-letter records.

` + topicinfo.PositionHelp,
		Example: `  cpnode group reset billing --to start
  cpnode group reset billing --to -1h --dry-run
  cpnode group reset billing --to 1500 --topic orders:2 --yes
  cpnode group reset billing --shift-by 1 --topic orders:2     skip a record`,
	}
	f, yes, o := connection.AddKafkaFlags(c), guard.AddYesFlag(c), kafkaclient.ResetOptions{}
	to := c.Flags().String("to", "", "position to move to")
	c.Flags().Int64Var(&o.ShiftBy, "shift-by", 0, "move the committed offsets by this many records instead; may be negative")
	topics := c.Flags().StringArrayP("topic", "t", nil, "only this topic, or its partitions: orders:0,2; may be repeated")
	share := c.Flags().Bool("share", false, "create a share group, if the group does not exist; --share=false creates a consumer group")
	dryRun := c.Flags().Bool("dry-run", false, "show the change without making it")
	c.ValidArgsFunction = f.Completion((*kafkaclient.Client).GroupIDs, 1)
	cli.CompleteFlagWith(c, "topic", f.Completion((*kafkaclient.Client).TopicNames, 2))
	cli.CompleteWords(c, "to", "start", "end")
	c.RunE = func(cmd *cobra.Command, args []string) (err error) {
		o.Group = args[0]
		if cmd.Flags().Changed("share") {
			o.Share = share
		}
		if (*to == "") == (o.ShiftBy == 0) {
			return cli.Usagef("specify one of --to and --shift-by, such as --to start")
		}
		if o.To, err = kafkaclient.ParsePosition(*to, time.Now()); err != nil && *to != "" {
			return cli.Usagef("--to: %w", err)
		}
		if o.Topics, err = parseTopicPartitions(*topics); err != nil {
			return err
		}
		return f.Run(cmd, func(ctx context.Context, s *connection.KafkaSession) error {
			return resetGroup(ctx, s, o, *dryRun, *yes)
		})
	}
	return c
}

// parseTopicPartitions reads TOPIC or TOPIC:0,1,2, as kafka-consumer-groups does.
func parseTopicPartitions(items []string) (map[string][]int32, error) {
	topics := map[string][]int32{}
	for _, item := range items {
		name, list, some := strings.Cut(item, ":")
		earlier, repeated := topics[name]
		if name == "" || strings.Contains(name, ",") || repeated && (earlier == nil || !some) {
			return nil, cli.Usagef("--topic: %q is not TOPIC or TOPIC:0,1, or repeats a topic; repeat the flag for several topics", item)
		}
		topics[name] = earlier
		if !some {
			continue
		}
		for text := range strings.SplitSeq(list, ",") {
			p, err := strconv.ParseUint(strings.TrimSpace(text), 10, 31)
			if err != nil {
				return nil, cli.Usagef("--topic: %q is not a partition", text)
			}
			topics[name] = append(topics[name], int32(p))
		}
	}
	return topics, nil
}

// newPlanner returns a planner that reads the status of dead-letter records from a node, if the command knows one.
func newPlanner(s *connection.KafkaSession) *groupadmin.Planner {
	deadLetters := func(ctx context.Context, id string) (*console.DeadLetters, error) {
		if !newSource(ctx, s).hasNode {
			return nil, errors.New("that requires --endpoints, with the same credentials as for Kafka")
		}
		g, err := s.HTTP.VisibleGroup(ctx, id)
		if err != nil {
			return nil, connection.ExplainNoAnswer(err)
		}
		return g.DeadLetters, nil
	}
	return &groupadmin.Planner{Kafka: s.Client, DeadLetters: deadLetters}
}

func resetGroup(ctx context.Context, s *connection.KafkaSession, o kafkaclient.ResetOptions, dryRun, yes bool) error {
	plan, err := newPlanner(s).PlanReset(ctx, o)
	if err != nil {
		return err
	}
	return applyReset(ctx, s, plan, len(o.Topics) == 0, dryRun, yes)
}

const dryRunOutcome = "dry run: nothing was changed"

// applyReset shows, confirms and commits new offsets. allTopics means that the user has named no topics.
func applyReset(ctx context.Context, s *connection.KafkaSession, plan *kafkaclient.Reset, allTopics, dryRun, yes bool) error {
	remedy.Warn(s.Cmd, plan.Warnings)
	mayBePartial := allTopics && newSource(ctx, s).mayHideTopics()
	err := showPlan(s, !dryRun && !yes, func(p *output.Printer) {
		if mayBePartial {
			connection.NotePartial(s.Cmd, "the offsets in topics")
		}
		printReset(p, plan)
	})
	if err != nil {
		return err
	}
	what, outcome := plan.Scope(), dryRunOutcome
	if !dryRun {
		if err := guard.Confirm(s.Cmd, yes, "Reset the offsets of "+what+"?"); err != nil {
			return err
		}
		if err := s.ApplyReset(ctx, plan); err != nil {
			return err
		}
		outcome = "reset the offsets of " + what
	}
	return s.Print(plan, func(p *output.Printer) { p.Line(outcome) })
}

// showPlan prints the table of a change. Beside JSON it goes to standard error, and only before a question.
func showPlan(s *connection.KafkaSession, asks bool, table func(*output.Printer)) error {
	p := output.Printer{Out: s.Cmd.OutOrStdout()}
	if *s.Flags.Output == output.JSON {
		p.Out = s.Cmd.ErrOrStderr()
		if !asks {
			return nil
		}
	}
	table(&p)
	return p.Err
}

func printReset(p *output.Printer, plan *kafkaclient.Reset) {
	for _, c := range plan.Partitions {
		p.Row(c.Topic, c.Partition, output.Known(c.Offset), c.NewOffset, output.KnownAs(c.Offset, fmt.Sprintf("%+d", c.Change())),
			c.LagRecords)
	}
	p.Table("TOPIC", "PARTITION", "COMMITTED", "NEW", "CHANGE", "NEW LAG")
}
