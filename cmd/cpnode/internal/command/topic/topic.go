// Package topic is `cpnode topic`, which manages topics, and produces and consumes their records.
package topic

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/remedy"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Command returns `cpnode topic`.
func Command() *cobra.Command {
	return cli.Family("topic", "Produce and consume records; create, alter and delete topics",
		createCommand(), listCommand(), describeCommand(), alterCommand(), deleteCommand(), undeleteCommand(),
		deleteRecordsCommand(), compactCommand(), produceCommand(), consumeCommand(), resendCommand(), restoredOffsetsCommand())
}

func createCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a topic, or add partitions to it",
		Long: `Creates a topic with the given number of partitions, or adds partitions to an existing
topic. If the topic exists with a different configuration, nothing is changed: see
cpnode topic alter.

The object store replicates records, so --replication-factor only sets how many
replicas are reported to Kafka clients.`,
		Example: `  cpnode topic create orders --partitions 3
  cpnode topic create orders -p 6 --replication-factor 3 --config retention.ms=86400000`,
	}
	partitions := c.Flags().Int32P("partitions", "p", 1, "total number of partitions")
	replicas := c.Flags().Int16P("replication-factor", "r", -1, "replicas to report for a new topic; -1 is the cluster's default")
	id := c.Flags().String("id", "", "topic ID to use; default: the existing topic's ID, or a new one")
	settings := c.Flags().StringToString("config", nil, "config keys to set, key=value")
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		if *partitions < 1 {
			return cli.Usagef("--partitions: must be > 0")
		}
		if *replicas == 0 || *replicas < -1 {
			return cli.Usagef("--replication-factor: must be > 0, or -1 for the cluster's default")
		}
		request := topicadmin.Request{
			Name: args[0], Partitions: *partitions, Config: topicadmin.ParseConfig(*settings), ReplicationFactor: max(*replicas, 0),
		}
		if *id != "" {
			var err error
			if request.ID, err = store.ParseTopicID(*id); err != nil {
				return cli.Usagef("--id: %w", err)
			}
		}
		return createTopic(ctx, s, request)
	})
}

func createTopic(ctx context.Context, s *connection.Session, request topicadmin.Request) error {
	planner := s.TopicPlanner()
	change, err := planCreate(ctx, s, planner, request)
	if err != nil {
		return err
	}
	remedy.Warn(s.Cmd, change.Warnings)
	return applyChange(ctx, s, planner, change, func(p *output.Printer) {
		text := fmt.Sprintf("topic %s  %s  partitions created: %d", request.Name, change.Result.TopicID, change.Result.PartitionsCreated)
		if change.Before != nil {
			text += fmt.Sprintf(", previously %d", change.Before.Partitions)
		}
		p.Line(text)
	})
}

// planCreate plans a new topic, or the missing partitions of the topic that has the request's id or name.
func planCreate(ctx context.Context, s *connection.Session, planner *topicadmin.Planner, r topicadmin.Request) (*topicadmin.Change, error) {
	if err := r.Validate(); err != nil {
		return nil, err
	}
	lookup := &ops.DescribeTopicRequest{TopicID: r.ID}
	if r.ID.IsZero() {
		lookup.TopicName = r.Name
	}
	present, err := s.DescribeTopic(ctx, lookup)
	switch {
	case ops.HasCode(err, ops.Unauthorized): // a user who may create a topic need not be allowed to describe it
		return planner.PlanCreate(ctx, r)
	case err != nil:
		return nil, err
	case present.Error != ops.None || present.TopicName != r.Name: // the control plane rejects the id of another topic
		return planner.PlanCreate(ctx, r)
	}
	if err := sameConfig(present, r.Config); err != nil {
		return nil, err
	}
	if r.ReplicationFactor != 0 {
		output.Warn(s.Cmd, "--replication-factor is ignored: it applies to a new topic only")
	}
	return planner.PlanRepeatedCreate(ctx, &present.TopicInfo, r)
}

// sameConfig refuses to change a topic for somebody who wanted to create one: a script that runs twice must not make
// its records too old.
func sameConfig(t *ops.DescribeTopicResponse, config map[string]string) error {
	var differ, change []string
	for _, key := range slices.Sorted(maps.Keys(config)) {
		present := topicadmin.Setting(t.Config, key)
		if present == config[key] {
			continue
		}
		differ = append(differ, fmt.Sprintf("%s is %q, not %q", key, present, config[key]))
		if !ops.TopicConfigKeys()[key].Fixed {
			change = append(change, fmt.Sprintf("--config %s=%s", key, config[key]))
		}
	}
	if len(differ) == 0 {
		return nil
	}
	advice := ""
	if len(change) > 0 {
		advice = fmt.Sprintf("; to change it: %s topic alter %s %s", cli.Program, t.TopicName, strings.Join(change, " "))
	}
	return fmt.Errorf("topic %s already exists, and nothing was changed: %s%s", t.TopicName, strings.Join(differ, ", "), advice)
}

func describeCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "describe NAME|ID",

		SuggestFor: []string{"show", "get", "info"},
		Short:      "Show a topic's partitions",
		Example:    "  cpnode topic describe orders",
	}
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		topic, err := topicinfo.Describe(ctx, s.Client, args[0])
		return s.Report(topic, err, func(p *output.Printer) { printTopic(p, topic) })
	})
}

func printTopic(p *output.Printer, t *ops.DescribeTopicResponse) {
	origin := t.Origin
	if origin == store.OriginCopy.String() && !t.Migration.Active() {
		origin = "migrated"
	}
	p.Linef("topic %s  %s  %s", t.TopicName, t.TopicID, origin)
	if t.PurgeAt != 0 {
		p.Line("deleted at " + output.Time(t.DeletedAt) + ", can be restored until " + output.Time(t.PurgeAt))
	} else if t.DeletedAt >= 0 {
		p.Line("deleted at " + output.Time(t.DeletedAt) + ", not purged yet")
	}
	for _, key := range slices.Sorted(maps.Keys(t.Config)) {
		if slices.Contains(t.Inherited, key) {
			p.Line("  " + key + "=" + t.Config[key] + " (default)")
		} else {
			p.Line("  " + key + "=" + t.Config[key])
		}
	}
	if keys := topicadmin.InertKeys(t.Config); len(keys) > 0 && t.Origin != store.OriginClassic.String() {
		p.Line("no effect: " + strings.Join(keys, ", "))
	}
	if t.DeletedAt < 0 && t.Origin != store.OriginClassic.String() {
		p.Line("retention: " + retentionOf(&t.TopicInfo))
	}
	if status := compactionStatus(t); status != "" {
		p.Line(status)
	}
	printLogs(p, t)
}

// retentionOf says what the keys amount to, also where the topic sets none: Kafka's users expect a week then.
func retentionOf(t *ops.TopicInfo) string {
	if !topicconfig.HasCleanupPolicy(t.Config, topicconfig.PolicyDelete) {
		return "unlimited, because cleanup.policy does not include delete"
	}
	var limits []string
	if ms := topicconfig.RetentionMs.Of(t.Config); ms >= 0 {
		limits = append(limits, exactSpan(ms))
	}
	if bytes := topicconfig.RetentionBytes.Of(t.Config); bytes >= 0 {
		limits = append(limits, output.Size(bytes)+" in each partition")
	}
	switch {
	case len(limits) == 0:
		return "unlimited"
	case t.Migration.Active():
		return "suspended until the migration is finished, then " + strings.Join(limits, ", or ")
	}
	return strings.Join(limits, ", or ")
}

// exactSpan uses the largest unit that needs no rounding.
func exactSpan(ms int64) string {
	for _, unit := range []struct {
		ms   int64
		name string
	}{{86_400_000, "day"}, {3_600_000, "hour"}, {60_000, "minute"}, {1000, "second"}} {
		if ms >= unit.ms && ms%unit.ms == 0 {
			return output.Counted(ms/unit.ms, unit.name)
		}
	}
	return fmt.Sprintf("%d ms", ms)
}

func printLogs(p *output.Printer, t *ops.DescribeTopicResponse) {
	tiered, compacted := HasOtherTiers(t), t.CompactedSince != 0 && t.DeletedAt < 0
	header := []string{"PARTITION", "LOG START", "HIGH WATERMARK"}
	if tiered {
		header = append(header, "DISKLESS START", "REMOTE START")
	}
	header = append(header, "SIZE")
	if compacted {
		header = append(header, "DIRTY", "LAST COMPACTED")
	}
	for _, l := range t.Logs {
		cells := []any{l.Partition, l.LogStartOffset, l.HighWatermark}
		if tiered {
			cells = append(cells, l.DisklessStartOffset, l.RemoteLogStartOffset)
		}
		cells = append(cells, output.Size(l.ByteSize))
		if compacted {
			cells = append(cells, output.Size(l.DirtyBytes), output.Time(cmp.Or(l.CompactedAt, -1)))
		}
		p.Row(append(cells, strings.TrimPrefix(string(l.Error), string(ops.None)))...)
	}
	p.TableOr(noLogs(t), append(header, "")...)
}

// HasOtherTiers reports whether records of a topic can be in local logs or tiered storage, which only brokers that embed
// cpnode have.
func HasOtherTiers(t *ops.DescribeTopicResponse) bool {
	return t.Origin == store.OriginClassic.String() || topicconfig.RemoteStorageEnable.Of(t.Config) ||
		slices.ContainsFunc(t.Logs, func(l ops.LogInfo) bool {
			return l.Error == ops.None && (l.DisklessStartOffset > 0 || l.RemoteLogStartOffset >= 0)
		})
}

// noLogs is what to say of a topic without diskless logs.
func noLogs(t *ops.DescribeTopicResponse) string {
	if t.Origin == store.OriginClassic.String() {
		return fmt.Sprintf("no diskless logs yet; `%s switch status %s` shows its classic partitions", cli.Program, t.TopicName)
	}
	return fmt.Sprintf("no partitions yet; `%s topic create %s --partitions 3` adds some", cli.Program, t.TopicName)
}
