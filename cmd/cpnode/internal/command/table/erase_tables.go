package table

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/ops"
)

// warnOfOtherTables reports what the erasure means for the other tables that may have the same rows. These are the topic's dropped
// tables, and the tables of other topics that had the same name.
func (e *erasure) warnOfOtherTables(ctx context.Context) error {
	listed, err := e.s.ListTables(ctx, &ops.ListTablesRequest{}, connection.ViewOf(ctx, e.s.Client).ReadOptions()...)
	if err != nil {
		return err
	}
	for _, t := range listed.Tables {
		if t.TableID == e.table.TableID || t.State == ops.TablePurging {
			continue
		}
		other := fmt.Sprintf("table %s (%s, %s, id %s)", topicinfo.TableName(&t), t.State, output.Counted(t.Totals.Rows, "row"), t.TableID)
		isOfTopic := t.TopicID == e.table.TopicID
		switch {
		case isOfTopic && e.table.HasLevel13:
			e.result.DeletedTables = append(e.result.DeletedTables, t.TableID)
			output.Warn(e.s.Cmd, "the erasure permanently deletes the topic's earlier "+other+", which may have the same rows; "+
				"to keep that table instead, drop the current table, undelete the earlier table, and erase there")
		case isOfTopic || t.TopicName == e.table.TopicName:
			e.result.OtherTables = append(e.result.OtherTables, t.TableID)
			output.Warn(e.s.Cmd, fmt.Sprintf("the erasure does not cover %s, which also has records of a topic named %s; "+
				"erase there too", other, t.TopicName))
		}
	}
	return nil
}
