package acceptance

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// twoRecords has the serial numbers 7 and 9 in partition 1.
func twoRecords(t *testing.T) *ledger {
	var l ledger
	require.NoError(t, l.acknowledge(1, 0, 7))
	require.NoError(t, l.acknowledge(1, 1, 9))
	return &l
}

func TestLedgerRejectsAReusedOrSkippedOffset(t *testing.T) {
	t.Parallel()
	require.Equal(t, reasonRecordsDiffer, reasonOf(twoRecords(t).acknowledge(1, 1, 10)))
	require.Equal(t, reasonRecordsDiffer, reasonOf(twoRecords(t).acknowledge(1, 3, 10)))
	restored := twoRecords(t)
	restored.expectGaps()
	require.Equal(t, reasonRecordsDiffer, reasonOf(restored.acknowledge(1, 2, 10)))
	require.NoError(t, restored.acknowledge(1, 1<<21, 10))
	require.Equal(t, reasonRecordsDiffer, reasonOf(restored.acknowledge(1, 1<<22, 11)))
}

func TestReplayRejectsEveryKindOfWrongRecord(t *testing.T) {
	t.Parallel()
	flipped := valueOf(7)
	flipped[500] ^= 1
	r := replay{ledger: twoRecords(t)}
	require.ErrorContains(t, r.add(1, 0, flipped), "not the one that was acknowledged")
	require.ErrorContains(t, r.add(1, 0, valueOf(9)), "not the one that was acknowledged")
	require.ErrorContains(t, r.add(0, 0, valueOf(7)), "not the one that was acknowledged")
	require.ErrorContains(t, r.add(1, 1, valueOf(9)), "offset 1 was delivered instead of 0")
	require.NoError(t, r.add(1, 0, valueOf(7)))
	require.ErrorContains(t, r.add(1, 0, valueOf(7)), "offset 0 was delivered instead of 1")
	require.NoError(t, r.add(1, 1, valueOf(9)))
	require.ErrorContains(t, r.add(1, 2, valueOf(9)), "not the one that was acknowledged")
}

func TestTableScanRejectsWrongAndDuplicateRows(t *testing.T) {
	t.Parallel()
	s := tableScan{records: twoRecords(t), seen: map[rowPosition]bool{}}
	require.ErrorContains(t, s.addRow(rowPosition{1, 1}, valueOf(7)), "not the record")
	require.ErrorContains(t, s.addRow(rowPosition{partitions, 1}, valueOf(9)), "not the record")
	require.NoError(t, s.addRow(rowPosition{1, 1}, valueOf(9)))
	require.ErrorContains(t, s.addRow(rowPosition{1, 1}, valueOf(9)), "two rows")
}

func TestOnlyPublicRegionsAreReported(t *testing.T) {
	t.Parallel()
	for _, region := range []string{"us-east-1", "ap-southeast-2", "us-gov-west-1", "northamerica-northeast1", "westeurope", "auto"} {
		require.Equal(t, region, publicRegion(region))
	}
	for _, region := range []string{"acme-dc-1", "us-acme-1", "us-east-1.acme.example", "us-123456789012", "us-east-1\nacme"} {
		require.Equal(t, "other", publicRegion(region), region)
	}
	require.Equal(t, "unknown", publicRegion(""))
}

func TestChildrenInheritOnlyForeignVariables(t *testing.T) {
	t.Parallel()
	environ := []string{
		"AWS_PROFILE=prod", "CPNODE_CONFIG=/etc/cpnode/cpnode.yaml", "\ufeffCPNODE_PEERS=a=host:7490",
		"NOTIFY_SOCKET=/run/notify", "TMPDIR=/tmp",
	}
	require.Equal(t, []string{"AWS_PROFILE=prod", "TMPDIR=/tmp/test"}, childEnviron(environ, "/tmp/test"))
}
