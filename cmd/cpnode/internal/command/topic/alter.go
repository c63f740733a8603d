package topic

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/input"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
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
		config, err := topicadmin.AlteredConfig(*set, *unset)
		if err != nil {
			return cli.Usage(err)
		}
		topic, err := topicinfo.Describe(ctx, s.Client, args[0])
		if err != nil {
			return err
		}
		if grows && int(*partitions) < len(topic.Logs) {
			return fmt.Errorf("topic %s has %s, and none can be removed: --partitions is the new total",
				topic.TopicName, output.Counted(len(topic.Logs), "partition"))
		}
		return applyAlter(ctx, s, topic,
			ops.CreateTopic{TopicID: topic.TopicID, TopicName: topic.TopicName, NumPartitions: *partitions, Config: config}, *unset, *yes)
	})
}

func applyAlter(
	ctx context.Context, s *connection.Session, topic *ops.DescribeTopicResponse, change ops.CreateTopic, unset []string, yes bool,
) error {
	topicadmin.RestoreDefaults(&topic.TopicInfo, change.Config, unset)
	if err := topicadmin.CheckSchemasTopic(&topic.TopicInfo, change); err != nil {
		return err
	}
	output.WarnOfEach(s.Cmd, topicadmin.GrowthWarnings(topic, change.NumPartitions))
	if err := checkRepeatedKeys(ctx, s, topic, change.Config); err != nil {
		return err
	}
	s.WarnOfMissingSubjects(ctx, topic.TopicName, topic.Config, change.Config)
	output.WarnOfEach(s.Cmd, topicadmin.TableChangeWarnings(ctx, s.Client, &topic.TopicInfo, change.Config))
	if err := confirmLoss(ctx, s, yes, topic, change.Config); err != nil {
		return err
	}
	answer, err := topicadmin.Alter(ctx, s.Client, change, unset)
	if err != nil {
		return err
	}
	warnIfUnmarked(ctx, s, topic.TopicID, change.Config)
	output.WarnOfEach(s.Cmd, topicadmin.TableNameWarnings(ctx, s.Client, topic.TopicName, change.Config))
	output.WarnOfEach(s.Cmd, topicadmin.TableErasureWarnings(ctx, s.Client, topic.TopicName, change.Config))
	if topic.Origin != store.OriginClassic.String() {
		output.WarnOfEach(s.Cmd, topicadmin.InertWarnings(change.Config, unset...))
	}
	return s.Print(answer, func(p *output.Printer) {
		grew := int(change.NumPartitions) > len(topic.Logs)
		if !grew && len(change.Config) == 0 {
			p.Linef("topic %s already has %s", topic.TopicName, output.Counted(len(topic.Logs), "partition"))
			return
		}
		p.Line("topic " + topic.TopicName + " was updated")
		if grew {
			p.Linef("  %s, previously %d", output.Counted(int(change.NumPartitions), "partition"), len(topic.Logs))
		}
		for _, key := range slices.Sorted(maps.Keys(change.Config)) {
			if _, hasDefault := topic.Defaults[key]; hasDefault && slices.Contains(unset, key) {
				p.Line("  " + key + " has its default")
			} else {
				p.Line("  " + key + "=" + change.Config[key])
			}
		}
	})
}

// checkRepeatedKeys rejects a key with several values if the last one deletes records, since it then selects what is deleted.
func checkRepeatedKeys(ctx context.Context, s *connection.Session, t *ops.DescribeTopicResponse, config map[string]string) error {
	repeated := maps.Clone(config)
	maps.DeleteFunc(repeated, func(key, _ string) bool { return !guard.KeyIsRepeated(s.Cmd, "config", key) })
	if len(repeated) == 0 {
		return nil
	}
	_, loss, err := topicadmin.RetentionLoss(ctx, s.Client, t, repeated)
	loss = cmp.Or(loss, topicadmin.TableLoss(t, repeated), topicadmin.CompactionLoss(t, repeated))
	if err != nil || loss == "" {
		return err
	}
	return cli.Usagef("--config: give each key once, since the last value deletes records. %s Nothing was changed", loss)
}

// confirmLoss asks before a change of config that deletes records. A script that makes compaction delete more is only
// warned: released versions did not ask it.
func confirmLoss(ctx context.Context, s *connection.Session, yes bool, t *ops.DescribeTopicResponse, config map[string]string) error {
	records, loss, err := topicadmin.RetentionLoss(ctx, s.Client, t, config)
	if err != nil {
		return err
	}
	if records > 0 {
		loss += " "
	}
	if effect := topicadmin.TableLoss(t, config); effect != "" {
		loss += effect + " "
	}
	switch effect := topicadmin.CompactionLoss(t, config); {
	case effect == "":
	case input.CanPrompt(s.Cmd):
		loss += effect + " "
	case !yes:
		output.Warn(s.Cmd, effect)
	}
	if loss == "" {
		return nil
	}
	return guard.Confirm(s.Cmd, yes, loss+"Continue?")
}
