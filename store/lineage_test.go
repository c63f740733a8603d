package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// sampleLineage makes the cluster an owner, and marks a file, which then records the index of its entry.
func sampleLineage(t testing.TB, tx *WriteTx) {
	want := Lineage{LeaderEpoch: 31_000_000, Archive: ArchiveOwned, Claim: 2, ClaimedAt: 1_700_000_000_000, Floor: 7, Inherits: true, Other: "0f"}
	require.NoError(t, tx.SetLineage(want))
	got, err := tx.Lineage()
	require.NoError(t, err)
	require.Equal(t, want, got)

	index := tx.Meta().AppliedIndex + 1
	require.NoError(t, tx.CreateFile(File{ID: tx.NextFileID(), ObjectKey: "wal/archived", Format: 1, Reason: FileReasonProduce, CommittedAt: 1_700_000_000_102}, Replay{ClockMs: tx.Meta().LastClockMs}))
	f, _, err := tx.FileByKey("wal/archived")
	require.NoError(t, err)
	require.Equal(t, index, f.MarkedAtIndex)
}
