package tables

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

func TestASurveyResumesOnlyForTheSameColumnsAndHistory(t *testing.T) {
	joinsOf := func(first datum.Kind) []*columns.Join {
		return []*columns.Join{{Columns: []*columns.Column{{ID: 20, Kind: first}, {ID: 21, Kind: datum.Double}}}}
	}
	tableOf := func(snapshots ...iceberg.Snapshot) *iceberg.Table {
		return &iceberg.Table{Metadata: &iceberg.Metadata{Snapshots: snapshots}}
	}
	read, later := iceberg.Snapshot{ID: 1, SequenceNumber: 7}, iceberg.Snapshot{ID: 2, SequenceNumber: 8}
	survey := storedSurvey{joinsOf(datum.Int), read}

	joins, surveyed := survey.resume(tableOf(read, later), joinsOf(datum.Int))
	require.Same(t, survey.joins[0], joins[0], "the join keeps its findings")
	require.EqualValues(t, 7, surveyed)

	_, surveyed = survey.resume(tableOf(read, later), joinsOf(datum.Long))
	require.Zero(t, surveyed, "the column was promoted")
	_, surveyed = survey.resume(tableOf(later), joinsOf(datum.Int))
	require.Zero(t, surveyed, "the table was rewound")
}
