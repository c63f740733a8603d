package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/spelling"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func topicAlterCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "alter NAME|ID",
		Short: "Change a topic's configuration, or add partitions",
		Long: `Sets config keys of a topic, or resets them to their defaults. If the change would
make retention or compaction delete records, it says so and asks for confirmation.
Without a terminal, a change of compaction only prints a warning.

Partitions can only be added. Existing records stay where they are, so the new
records of a key may go to another partition than its old ones.`,
		Example: `  cpnode topic alter orders --config retention.ms=86400000
  cpnode topic alter orders --unset retention.ms
  cpnode topic alter orders --partitions 12`,
	}
	set := c.Flags().StringToString("config", nil, "config keys to set, key=value")
	unset := c.Flags().StringSlice("unset", nil, "config keys to reset to their defaults")
	partitions := c.Flags().Int32("partitions", 0, "new total number of partitions")
	yes := addYesFlag(c)
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		grows := s.cmd.Flags().Changed("partitions")
		if len(*set) == 0 && len(*unset) == 0 && !grows {
			return usagef("specify --config KEY=VALUE or --unset KEY, or --partitions N")
		}
		config, err := alteredConfig(*set, *unset)
		if err != nil {
			return err
		}
		topic, err := describeTopic(ctx, s.Client, args[0])
		if err != nil {
			return err
		}
		if grows && int(*partitions) < len(topic.Logs) {
			return fmt.Errorf("topic %s has %s, and none can be removed: --partitions is the new total",
				topic.TopicName, counted(len(topic.Logs), "partition"))
		}
		return applyAlter(ctx, s, topic,
			ops.CreateTopic{TopicID: topic.TopicID, TopicName: topic.TopicName, NumPartitions: *partitions, Config: config}, *unset, *yes)
	})
}

func applyAlter(ctx context.Context, s *session, topic *ops.DescribeTopicResponse, change ops.CreateTopic, unset []string, yes bool) error {
	for _, key := range unset { // or a longer one, if the nodes' default has grown since
		change.Config[key] = cmp.Or(topic.Defaults[key], change.Config[key])
	}
	if err := checkSchemasTopic(&topic.TopicInfo, change); err != nil {
		return err
	}
	if int(change.NumPartitions) > len(topic.Logs) && byteSize(topic) > 0 {
		warnOfMovedKeys(s.cmd, &topic.TopicInfo)
	}
	if err := confirmLoss(ctx, s, yes, topic, change.Config); err != nil {
		return err
	}
	answer, err := alterTopic(ctx, s.Client, change, unset)
	if err != nil {
		return err
	}
	warnIfUnmarked(ctx, s, topic.TopicID, change.Config)
	if topic.Origin != store.OriginClassic.String() {
		warnIfInert(s.cmd, change.Config, unset...)
	}
	return s.print(answer, func(p *printer) {
		grew := int(change.NumPartitions) > len(topic.Logs)
		if !grew && len(change.Config) == 0 {
			p.linef("topic %s already has %s", topic.TopicName, counted(len(topic.Logs), "partition"))
			return
		}
		p.line("topic " + topic.TopicName + " was updated")
		if grew {
			p.linef("  %s, previously %d", counted(int(change.NumPartitions), "partition"), len(topic.Logs))
		}
		for _, key := range slices.Sorted(maps.Keys(change.Config)) {
			if _, hasDefault := topic.Defaults[key]; hasDefault && slices.Contains(unset, key) {
				p.line("  " + key + " has its default")
			} else {
				p.line("  " + key + "=" + change.Config[key])
			}
		}
	})
}

// confirmLoss asks before a change of config that deletes records. A script that makes compaction delete more is only
// warned: released versions did not ask it.
func confirmLoss(ctx context.Context, s *session, yes bool, t *ops.DescribeTopicResponse, config map[string]string) error {
	before, err := beyondRetention(ctx, s.Client, t, nil)
	if err != nil {
		return err
	}
	after, err := beyondRetention(ctx, s.Client, t, config)
	if err != nil {
		return err
	}
	loss := ""
	if after > before {
		loss = fmt.Sprintf("With this change, retention permanently deletes about %s of topic %s. ", counted(after, "record"), t.TopicName)
	}
	switch effect := compactionLoss(t, config); {
	case effect == "":
	case canPrompt(s.cmd):
		loss += effect + " "
	case !yes:
		warn(s.cmd, effect)
	}
	if loss == "" {
		return nil
	}
	return confirmed(s.cmd, yes, loss+"Continue?")
}

// compactionLoss says what more compaction deletes with a change of config; it is empty if nothing.
func compactionLoss(t *ops.DescribeTopicResponse, config map[string]string) string {
	if byteSize(t) == 0 {
		return ""
	}
	if !ops.HasCleanupPolicy(t.Config, "compact") {
		if ops.HasCleanupPolicy(config, "compact") {
			return compactionEffect(t)
		}
		return ""
	}
	var effects []string
	for _, k := range []struct{ key, deletes string }{
		{"min.compaction.lag.ms", "replaced records"},
		{"delete.retention.ms", "tombstones"},
	} {
		from := topicSetting(t.Config, k.key)
		if to, changes := config[k.key]; changes && keepsLess(k.key, from, to) {
			effects = append(effects, fmt.Sprintf("With %s lowered from %s to %s, compaction permanently deletes %s of topic %s sooner.",
				k.key, from, to, k.deletes, t.TopicName))
		}
	}
	return strings.Join(effects, " ")
}

// warnOfMovedKeys precedes the addition of partitions.
func warnOfMovedKeys(cmd *cobra.Command, t *ops.TopicInfo) {
	if ops.HasCleanupPolicy(t.Config, "compact") {
		warn(cmd, "topic "+t.TopicName+" is compacted, and keys move to other partitions: a later record or tombstone "+
			"does not replace the record that its key has now")
	}
}

// alterTopic removes the unset keys from a topic, so that a broker's own defaults apply again. A cluster below
// ops.KafkaLevel refuses that, and an earlier release does not know the field: they store the defaults in topic.Config.
func alterTopic(ctx context.Context, client *api.Client, topic ops.CreateTopic, unset []string) (*ops.CreateTopicsResponse, error) {
	removing, known := topic, ops.TopicConfigKeys()
	removing.Config = maps.Clone(topic.Config)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(unset))) {
		if !known[name].Fixed {
			delete(removing.Config, name)
			removing.Unset = append(removing.Unset, name)
		}
	}
	answer, err := createTopic(ctx, client, removing)
	if len(removing.Unset) > 0 && ops.HasCode(err, ops.UnsupportedFeatureLevel, ops.InvalidRequest) {
		return createTopic(ctx, client, topic)
	}
	return answer, err
}

// alteredConfig is what keys are to be: a key that is unset is given its default.
func alteredConfig(set map[string]string, unset []string) (map[string]string, error) {
	config, known := topicConfig(set), ops.TopicConfigKeys()
	if config == nil {
		config = map[string]string{}
	}
	for _, name := range unset {
		key, ok := known[name]
		if !ok {
			return nil, usagef("--unset: %s is not a config key%s", name, spelling.Suggest(name, slices.Collect(maps.Keys(known))))
		}
		if _, both := set[name]; both {
			return nil, usagef("--config, --unset: %s is in both", name)
		}
		config[name] = key.Default
	}
	return config, nil
}

// topicConfig is a topic's configuration as people write it, with units too: retention.ms=7d.
func topicConfig(written map[string]string) map[string]string {
	clean := ops.CleanTopicConfig(written)
	for key, value := range clean {
		clean[key] = config.InUnitOf(key, value)
	}
	return clean
}

// beyondRetention is about how many records a topic has that retention deletes, if config changes that of the topic.
func beyondRetention(
	ctx context.Context, client *api.Client, t *ops.DescribeTopicResponse, config map[string]string,
) (records int64, err error) {
	rule := map[string]string{}
	maps.Copy(rule, t.Config)
	maps.Copy(rule, config)
	if !strings.Contains(topicSetting(rule, "cleanup.policy"), "delete") {
		return 0, nil
	}
	kept, err := firstKept(ctx, client, t, topicSetting(rule, "retention.ms"))
	if err != nil {
		return 0, err
	}
	bytes, err := strconv.ParseInt(topicSetting(rule, "retention.bytes"), 10, 64)
	for i, l := range t.Logs {
		held := l.HighWatermark - l.DisklessStartOffset
		old := min(kept[i], l.HighWatermark) - l.DisklessStartOffset
		if err == nil && bytes >= 0 && l.ByteSize > bytes { // as if all records had the same size
			old = max(old, int64(float64(held)*float64(l.ByteSize-bytes)/float64(l.ByteSize)))
		}
		records += max(old, 0)
	}
	return records, nil
}

// topicSetting is a key's value, or its default.
func topicSetting(config map[string]string, name string) string {
	if value, ok := config[name]; ok {
		return value
	}
	return ops.TopicConfigKeys()[name].Default
}

// firstKept is the offset of each log from which on records are younger than retention.ms.
func firstKept(ctx context.Context, client *api.Client, t *ops.DescribeTopicResponse, retention string) ([]int64, error) {
	kept := make([]int64, len(t.Logs))
	ms, err := strconv.ParseInt(retention, 10, 64)
	if err != nil || ms < 0 { // what is wrong is refused by the control plane
		return kept, nil
	}
	since := max(time.Now().UnixMilli()-ms, 0)
	for first := 0; first < len(t.Logs); first += pageRows {
		some := t.Logs[first:min(first+pageRows, len(t.Logs))]
		r := &ops.ListOffsetsRequest{}
		for _, l := range some {
			r.Requests = append(r.Requests, ops.ListOffset{TopicID: t.TopicID, Partition: l.Partition, Timestamp: since})
		}
		answer, err := client.ListOffsets(ctx, r)
		if err != nil {
			return nil, err
		}
		for i, a := range answer.Responses {
			kept[first+i] = a.Offset
			if a.Offset < 0 { // none is as young
				kept[first+i] = some[i].HighWatermark
			}
		}
	}
	return kept, nil
}
