package topic

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/ops"
)

func deleteRecordsCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "delete-records NAME|ID --before PARTITION=OFFSET",

		SuggestFor: []string{"empty", "truncate", "clear", "purge"},
		Short:      "Delete the oldest records of a topic, or empty it",
		Long: `Advances the log start offset of partitions and deletes the records before it.
-1 means the high watermark: all current records. The topic's table keeps its rows.

--all, instead of --before, empties every partition. The topic keeps its
configuration, and offsets continue where they were.`,
		Example: "  cpnode topic delete-records orders --before 0=1500,1=-1\n  cpnode topic delete-records orders --all",
	}
	before := c.Flags().StringToInt64("before", nil, "first offset to keep, by partition")
	all := c.Flags().Bool("all", false, "delete all current records of all partitions")
	yes := guard.AddYesFlag(c)
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		if *all && len(*before) > 0 {
			return cli.Usagef("--all, --before: use only one of them")
		}
		if !*all && len(*before) == 0 {
			return cli.Usagef("--before: is required, such as 0=1500; or use --all to empty the topic")
		}
		topic, err := topicinfo.Describe(ctx, s.Client, args[0])
		if err != nil {
			return err
		}
		r := &ops.DeleteRecordsRequest{}
		for _, text := range slices.Sorted(maps.Keys(*before)) {
			partition, err := strconv.ParseInt(text, 10, 32)
			if err != nil || partition < 0 {
				return cli.Usagef("--before: %q is not a partition", text)
			}
			r.Requests = append(r.Requests, ops.DeleteRecords{TopicID: topic.TopicID, Partition: int32(partition), Offset: (*before)[text]})
		}
		what := fmt.Sprintf("the records of topic %s before these offsets", topic.TopicName)
		if *all {
			r.Requests = allRecords(topic)
			what = fmt.Sprintf("all records of topic %s (%s)", topic.TopicName, output.Size(topicadmin.ByteSize(topic)))
		}
		output.WarnOfEach(s.Cmd, topicadmin.SchemasWarnings(topic.TopicName))
		warnOfTableRows(ctx, s, topic.TopicName, r.Requests)
		if err := guard.Confirm(s.Cmd, *yes, "Delete "+what+"? This cannot be undone."); err != nil {
			return err
		}
		answer, err := s.DeleteRecords(ctx, r)
		if err != nil {
			return err
		}
		err = s.Print(answer, func(p *output.Printer) {
			for _, a := range answer.Responses {
				if a.Error == ops.None {
					p.Linef("%s-%d starts at offset %d", topic.TopicName, a.Partition, a.LogStartOffset)
				}
			}
		})
		for _, a := range answer.Responses {
			err = errors.Join(err, topicinfo.Refused(fmt.Sprintf("%s-%d", topic.TopicName, a.Partition), a.Error))
		}
		return err
	})
}

// allRecords names the offsets that were seen, so that records which arrive during the confirmation are kept.
func allRecords(t *ops.DescribeTopicResponse) (requests []ops.DeleteRecords) {
	for _, l := range t.Logs {
		requests = append(requests, ops.DeleteRecords{TopicID: t.TopicID, Partition: l.Partition, Offset: l.HighWatermark})
	}
	return requests
}
