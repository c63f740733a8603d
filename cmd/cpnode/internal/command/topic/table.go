package topic

import (
	"context"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/ops"
)

// warnOfTableRows says that a deletion of records leaves their rows, and whether it takes records that the table does not have yet.
func warnOfTableRows(ctx context.Context, s *connection.Session, topicName string, deletions []ops.DeleteRecords) {
	t, err := s.DescribeTable(ctx, &ops.DescribeTableRequest{TopicName: topicName})
	if err != nil || t.Error != ops.None {
		return
	}
	output.Warn(s.Cmd, fmt.Sprintf("the table %s keeps its rows of those records; `%s table erase` removes rows by key or value, "+
		"and `%[2]s table drop %[1]s` deletes the whole table",
		topicinfo.TableName(&t.TableInfo), cli.Program))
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
		p := &t.Partitions[i]
		lacking += max(end-p.Offset, 0) - p.LeaderEpochs.GapOffsets(p.Offset, end)
	}
	if lacking > 0 {
		output.Warn(s.Cmd, fmt.Sprintf("the table %s is missing %s of those records, and will not get them",
			topicinfo.TableName(&t.TableInfo), output.Counted(lacking, "offset")))
	}
}
