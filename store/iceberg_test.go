package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func sampleTables(t testing.TB, tx *WriteTx) {
	table := Table{
		Name: "orders", TopicID: TopicID{1}, TopicName: "Orders", Config: map[string]string{"table.format": "text"},
		CreatedAt: 1, EnabledAt: 2,
		Version: 3, Location: "s3://lake/orders", Metadata: "metadata/3", CommittedAt: 4, Writer: "n1",
		Totals: TableTotals{5, 6, 7, 8, 11, 12},
		Mark:   TableMark{2, "metadata/2", 9, 10, 13}, Folder: "Orders-07", Damage: "a is lost", Problem: "no registry",
		Split: "n", Rewrites: 14, Rewritten: 15, Erased: 16, Purged: 17, Erasures: []TableErasure{{18, []string{"a", "b"}, "digests"}},
	}
	require.NoError(t, tx.PutTable(TableID{7}, table))
	require.NoError(t, tx.PutTableOffset(TableID{7}, 2, TableOffset{Next: 40, Passed: 30, GapFrom: 10, GapTo: 20}))
	read, _, err := tx.Table(TableID{7})
	require.NoError(t, err)
	require.Equal(t, table, read)
}
