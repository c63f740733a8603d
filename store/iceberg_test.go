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
		Totals: TableTotals{Rows: 5, Files: 6, Bytes: 7, Undecoded: 8},
		Mark:   TableMark{Version: 2, Metadata: "metadata/2", At: 9, Index: 10},
		Folder: "Orders-07", Damage: "a is lost", Problem: "no registry",
	}
	require.NoError(t, tx.PutTable(TableID{7}, table))
	require.NoError(t, tx.PutTableOffset(TableID{7}, 2, TableOffset{Next: 40, Passed: 30, GapFrom: 10, GapTo: 20}))
	read, _, err := tx.Table(TableID{7})
	require.NoError(t, err)
	require.Equal(t, table, read)
	require.NoError(t, tx.PutTopicErasure(ErasureKey{TopicID{1}, 3}, &sampleErasure))
}

var sampleErasure = TopicErasure{
	RequestedAt: 1, Columns: []string{"email"}, Digests: "0123456789abcdef", Ends: []int64{2, 3},
	TableID: TableID{7}, Number: 4, Config: map[string]string{"table.mode": "upsert"},
}

func TestRowsKeepTheirFieldsOfLevel13(t *testing.T) {
	table := Table{Name: "orders_old", TopicName: "orders", CreatedLevel: 13, Superseded: true}
	payload := appendTable(nil, &table)
	read, err := decodeTable(make([]byte, topicKeySize), payload)
	require.NoError(t, err)
	require.Equal(t, table, read)
	require.Equal(t, "orders", string(topicNameOfTable(payload)))

	erasure, err := decodeTopicErasure(make([]byte, erasureKeySize), appendTopicErasure(nil, &sampleErasure))
	require.NoError(t, err)
	require.Equal(t, sampleErasure, erasure)
}

func TestATableRowKeepsItsFieldsOfLevel10(t *testing.T) {
	table := Table{
		Config: map[string]string{"table.mode": "upsert"}, Split: "n", Rewrites: 1, Rewritten: 2, Erased: 3, Purged: 4,
		Totals: TableTotals{Keyless: 5, Erased: 6}, Mark: TableMark{Erased: 7},
		Erasures: []TableErasure{{8, []string{"a", "b"}, "digests", []int64{7, 0}}},
	}
	read, err := decodeTable(make([]byte, topicKeySize), appendTable(nil, &table))
	require.NoError(t, err)
	require.Equal(t, table, read)
}

func TestATableRowKeepsItsMissedRows(t *testing.T) {
	table := Table{Config: map[string]string{"table.format": "json"}, Missed: TableMissed{3, []TableMissedField{{"n", "split", "text"}}}}
	read, err := decodeTable(make([]byte, topicKeySize), appendTable(nil, &table))
	require.NoError(t, err)
	require.Equal(t, table, read)
}

func TestATableRowKeepsItsRecordOfGlue(t *testing.T) {
	table := Table{Config: map[string]string{"table.format": "json"}}
	table.Glue = TableGlue{"eu-west-1", "lake", "orders", "0f", 1, true, 2, 3, 4, 5, "Glue does not respond"}
	read, err := decodeTable(make([]byte, topicKeySize), appendTable(nil, &table))
	require.NoError(t, err)
	require.Equal(t, table, read)
}
