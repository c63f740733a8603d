package topic

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/ops"
)

func compactCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "compact NAME|ID",
		Short: "Start log compaction for an older topic",
		Long: `Marks a topic for log compaction, which permanently deletes records that are
superseded by a later record with the same key. From then on the topic rejects
records without a key. This command is needed only for a topic that got
cleanup.policy=compact before its cluster supported compaction, or while
compaction.enable was false. Other topics are marked when they get that policy.
To stop compaction, remove compact from the policy.`,
		Example: "  cpnode topic compact prices\n  cpnode topic compact prices --yes -o json",
	}
	yes := guard.AddYesFlag(c)
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		topic, err := topicinfo.Describe(ctx, s.Client, args[0])
		if err != nil {
			return err
		}
		outcome := "was already"
		if topic.CompactedSince == 0 {
			if topic, err = markForCompaction(ctx, s, topic, *yes); err != nil {
				return err
			}
			outcome = "is now"
		}
		return s.Print(topic, func(p *output.Printer) { p.Linef("topic %s %s marked for compaction", topic.TopicName, outcome) })
	})
}

// markForCompaction returns the topic as it is afterwards.
func markForCompaction(
	ctx context.Context, s *connection.Session, t *ops.DescribeTopicResponse, yes bool,
) (*ops.DescribeTopicResponse, error) {
	if !ops.HasCleanupPolicy(t.Config, "compact") {
		return nil, fmt.Errorf(
			"topic %s: its cleanup.policy does not include compact; to compact it: %s topic alter %s --config cleanup.policy=compact",
			t.TopicName, cli.Program, t.TopicName)
	}
	if topicadmin.MayBeMarked(&t.TopicInfo) { // else the control plane reports why not
		if err := guard.Confirm(s.Cmd, yes, topicadmin.CompactionEffect(t)+" Continue?"); err != nil {
			return nil, err
		}
	}
	if err := topicadmin.Put(ctx, s.Client, ops.CreateTopic{TopicID: t.TopicID, TopicName: t.TopicName, Compact: true}); err != nil {
		return nil, err
	}
	return topicinfo.Describe(ctx, s.Client, t.TopicID.String())
}

// compactionStatus is empty for a topic without the policy.
func compactionStatus(t *ops.DescribeTopicResponse) string {
	if t.DeletedAt >= 0 || !ops.HasCleanupPolicy(t.Config, "compact") {
		return ""
	}
	if reason := topicadmin.WhyNotCompacted(&t.TopicInfo); reason != "" {
		return strings.ReplaceAll(reason, "`cpnode ", "`"+cli.Program+" ")
	}
	var last, dirty int64
	for _, l := range t.Logs {
		last, dirty = max(last, l.CompactedAt), dirty+l.DirtyBytes
	}
	when := "not compacted yet"
	if last != 0 {
		when = "last compacted at " + output.Time(last)
	}
	return fmt.Sprintf("%s; %s of %s dirty", when, output.Size(dirty), output.Size(topicadmin.ByteSize(t)))
}
