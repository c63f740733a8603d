package topic

import (
	"context"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables"
)

// warnOfTable says what the deletion of a topic means for its table.
func warnOfTable(ctx context.Context, s *connection.Session, topic *ops.DescribeTopicResponse) {
	if _, isSet := topic.Config[topicconfig.TableEnable.Name]; !isSet {
		return
	}
	t, err := s.DescribeTable(ctx, &ops.DescribeTableRequest{TopicName: topic.TopicName})
	if err != nil || t.Error != ops.None {
		return
	}
	output.Warn(s.Cmd, fmt.Sprintf("the table %s stays, with its rows; `%s table drop %s` deletes it",
		topicinfo.TableName(&t.TableInfo), cli.Program, t.Name))
	if ms := topicconfig.TableRetentionMs.Of(t.Config); ms >= 0 {
		output.Warn(s.Cmd, fmt.Sprintf("table.retention.ms=%d goes on dropping its days, and cannot be changed without the topic", ms))
	}
	if backlog := tables.BacklogOf(t); backlog.Records > 0 {
		output.Warn(s.Cmd, fmt.Sprintf("the table lacks the last %s of the topic, and will not get them",
			output.Counted(backlog.Records, "offset")))
	}
}

// warnOfTableGap warns if a deletion takes records that the topic's table does not have yet.
func warnOfTableGap(ctx context.Context, s *connection.Session, topicName string, deletions []ops.DeleteRecords) {
	t, err := s.DescribeTable(ctx, &ops.DescribeTableRequest{TopicName: topicName})
	if err != nil || t.Error != ops.None {
		return
	}
	var lacking int64
	for _, d := range deletions {
		i := slices.IndexFunc(t.Partitions, func(p ops.TablePartition) bool { return p.Partition == d.Partition })
		if i < 0 {
			continue
		}
		end := t.Partitions[i].EndOffset
		if d.Offset >= 0 {
			end = min(end, d.Offset)
		}
		lacking += max(end-t.Partitions[i].Offset, 0)
	}
	if lacking > 0 {
		output.Warn(s.Cmd, fmt.Sprintf("the table %s lacks %s of those, and will not get them",
			topicinfo.TableName(&t.TableInfo), output.Counted(lacking, "offset")))
	}
}
