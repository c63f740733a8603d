package topic

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/input"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/remedy"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/ops"
)

func alterCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "alter NAME|ID",
		Short: "Change a topic's configuration, or add partitions",
		Long: `Sets config keys of a topic, or resets them to their defaults. If the change would
make retention or compaction delete records, the command warns you and asks for
confirmation. Without a terminal, a change of compaction only prints a warning.

Partitions can only be added. Existing records stay where they are, so the new
records of a key may go to a different partition than its old records.`,
		Example: `  cpnode topic alter orders --config retention.ms=86400000
  cpnode topic alter orders --unset retention.ms
  cpnode topic alter orders --partitions 12`,
	}
	set := c.Flags().StringToString("config", nil, "config keys to set, key=value")
	unset := c.Flags().StringSlice("unset", nil, "config keys to reset to their defaults")
	partitions := c.Flags().Int32("partitions", 0, "new total number of partitions")
	yes := guard.AddYesFlag(c)
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		grows := s.Cmd.Flags().Changed("partitions")
		if len(*set) == 0 && len(*unset) == 0 && !grows {
			return cli.Usagef("specify --config KEY=VALUE or --unset KEY, or --partitions N")
		}
		if grows && *partitions < 1 {
			return errors.New("--partitions: must be > 0, since it is the new total and none can be removed")
		}
		config := topicadmin.ParseConfig(*set)
		if err := topicadmin.ValidateConfig(config, nil); err != nil {
			return errors.New(err.Error()) // without its code: scripts expect the exit code 1 for a rejected value
		}
		if err := topicadmin.ValidateConfig(config, *unset); err != nil {
			return err
		}
		topic, err := topicinfo.Describe(ctx, s.Client, args[0])
		if err != nil {
			return err
		}
		return alterTopic(ctx, s, &topic.TopicInfo, topicadmin.Request{Partitions: *partitions, Config: *set, Unset: *unset}, *yes)
	})
}

func alterTopic(ctx context.Context, s *connection.Session, topic *ops.TopicInfo, request topicadmin.Request, yes bool) error {
	planner := s.TopicPlanner()
	change, err := planner.PlanAlter(ctx, topic, request)
	if review.HasCode(err, review.FewerPartitions) {
		return fmt.Errorf("%w: --partitions is the new total", err)
	}
	if err != nil {
		return err
	}
	if err := checkRepeatedKeys(ctx, s, topic, request.Config); err != nil {
		return err
	}
	remedy.Warn(s.Cmd, change.Warnings)
	if err := confirmLosses(s, yes, change.Losses); err != nil {
		return err
	}
	return applyChange(ctx, s, planner, change, func(p *output.Printer) { printAltered(p, change) })
}

// applyChange makes a planned change, and prints the control plane's response, or the text.
func applyChange(
	ctx context.Context, s *connection.Session, planner *topicadmin.Planner, change *topicadmin.Change, text func(*output.Printer),
) error {
	err := planner.Apply(ctx, change)
	remedy.Warn(s.Cmd, change.FollowUps)
	return s.Report(&ops.CreateTopicsResponse{Topics: []ops.CreatedTopic{change.Result}}, err, text)
}

func printAltered(p *output.Printer, change *topicadmin.Change) {
	before := change.Before
	if !change.Grows() && len(change.Keys) == 0 {
		p.Linef("topic %s already has %s", before.TopicName, output.Counted(before.Partitions, "partition"))
		return
	}
	p.Line("topic " + before.TopicName + " was updated")
	if change.Grows() {
		p.Linef("  %s, previously %d", output.Counted(int(change.Topic.NumPartitions), "partition"), before.Partitions)
	}
	for _, k := range change.Keys {
		if _, hasDefault := before.Defaults[k.Name]; hasDefault && k.Unset {
			p.Line("  " + k.Name + " has its default")
		} else {
			p.Line("  " + k.Name + "=" + k.To)
		}
	}
}

// checkRepeatedKeys rejects a key with several values if the last one deletes records, since it then selects what is deleted.
func checkRepeatedKeys(ctx context.Context, s *connection.Session, topic *ops.TopicInfo, config map[string]string) error {
	repeated := maps.Clone(config)
	maps.DeleteFunc(repeated, func(key, _ string) bool { return !guard.KeyIsRepeated(s.Cmd, "config", key) })
	change, err := s.TopicPlanner().PlanAlter(ctx, topic, topicadmin.Request{Config: repeated})
	if err != nil || len(change.Losses) == 0 {
		return err
	}
	return cli.Usagef("--config: give each key once, since the last value deletes records. %s", change.Ask("Nothing was changed"))
}

// confirmLosses prompts before a change of config that deletes records. A script that makes compaction delete more is only
// warned: released versions did not ask it.
func confirmLosses(s *connection.Session, yes bool, losses []review.Notice) error {
	var asked review.Review
	for _, loss := range losses {
		if yes || (loss.Code == review.CompactionLoss && !input.CanPrompt(s.Cmd)) {
			output.Warn(s.Cmd, loss.Text)
		} else {
			asked.Losses = append(asked.Losses, loss)
		}
	}
	return guard.Confirm(s.Cmd, len(asked.Losses) == 0, asked.Ask("Continue?"))
}
