package ops_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

func newErasable(t *testing.T) *tabled {
	c := newTabled(t, "")
	c.level(ops.TableErasuresLevel)
	return c
}

func someDigests(count int) ops.Bytes { return ops.Bytes(strings.Repeat("0123456789abcdef", count)) }

func (c *tabled) erase(digests int, columns ...string) ops.Code {
	return c.change(&ops.EraseTableRowsRequest{TableID: c.table().TableID, Columns: columns, Digests: someDigests(digests)})
}

func (c *tabled) commitErased(erased int64) ops.Code {
	commit := c.request(c.table().Version, 0, 0)
	commit.Erased = erased
	return c.change(commit)
}

func TestACommitCannotUndoAnErasure(t *testing.T) {
	c := newErasable(t)
	require.Equal(t, ops.None, c.erase(1))
	c.now++
	require.Equal(t, ops.None, c.erase(2, "email"))
	require.EqualValues(t, startMs, c.table().ErasureAt)
	require.Equal(t, ops.InvalidRequest, c.commitErased(3), "nobody has asked for it")
	require.Equal(t, ops.None, c.commitErased(1))
	require.Equal(t, ops.InvalidRequest, c.commitErased(0))
	rewind := c.request(1, 0, 0)
	rewind.Rewinds = true
	require.Equal(t, ops.InvalidRequest, c.change(rewind))

	waiting := c.takes(&ops.GetTableErasuresRequest{TableID: c.table().TableID}, c.now).(*ops.GetTableErasuresResponse)
	var ends []int64
	for _, p := range c.table().Partitions {
		ends = append(ends, p.EndOffset)
	}
	require.Equal(t, []ops.TableErasure{{Number: 2, RequestedAt: c.now, Columns: []string{"email"}, Digests: someDigests(2), Ends: ends}},
		waiting.Erasures)
	require.Equal(t, ops.None, c.commitErased(2))
	table := c.table()
	require.Equal(t, []int64{2, 2, 0}, []int64{table.Erasures, table.Erased, table.ErasureAt})
	require.Empty(t, c.row(table.TableID).Erasures, "the digests are forgotten")
}

func TestTheErasuresThatWaitAreBounded(t *testing.T) {
	c := newErasable(t)
	require.Equal(t, ops.None, c.erase(19_999))
	require.Equal(t, ops.PolicyViolation, c.erase(2))
	require.Equal(t, ops.None, c.erase(1))
	require.Equal(t, ops.None, c.commitErased(2))
	for range 100 {
		require.Equal(t, ops.None, c.erase(1))
	}
	require.Equal(t, ops.PolicyViolation, c.erase(1))
	require.EqualValues(t, 102, c.table().Erasures)

	for name, r := range map[string]ops.EraseTableRowsRequest{
		"no digest":        {},
		"a part of one":    {Digests: someDigests(2)[1:]},
		"too many digests": {Digests: someDigests(20_001)},
		"an empty path":    {Digests: someDigests(1), Columns: []string{""}},
		"a long path":      {Digests: someDigests(1), Columns: []string{strings.Repeat("a", 513)}},
		"too many paths":   {Digests: someDigests(1), Columns: slices.Repeat([]string{"a"}, 9)},
	} {
		require.Error(t, r.Validate(ops.DefaultLimits()), name)
	}
}

func TestPurgedFollowsTheMark(t *testing.T) {
	c := newErasable(t)
	id := c.table().TableID
	sweep := func(version int64, isIncomplete bool) (purged int64) {
		require.Equal(t, ops.None, c.change(&ops.AdvanceTableMark{TableID: id, Version: version, Incomplete: isIncomplete}))
		return c.table().Purged
	}
	c.commitErased(0)
	c.erase(1)
	c.commitErased(1)
	require.Zero(t, sweep(1, false), "the marked version still has the rows")
	require.Zero(t, sweep(2, true))
	require.EqualValues(t, 1, sweep(2, false))
	require.Zero(t, c.row(id).Mark)
}

func TestATableKeepsItsMode(t *testing.T) {
	c := newErasable(t)
	rejects := func(config, key string) {
		t.Helper()
		result := c.configure(config)
		require.Equal(t, ops.InvalidConfig, result.Error, config)
		require.Contains(t, result.Message, key+": ")
	}
	accepts := func(config string) {
		t.Helper()
		require.Equal(t, ops.None, c.configure(config).Error, config)
	}
	rejects("table.mode=upsert", "table.mode")
	rejects("table.mode=upsert table.enable=false", "table.mode")
	accepts("table.mode=append table.format=text")

	old := c.table().TableID
	c.change(&ops.DropTableRequest{TableID: old})
	accepts("table.mode=upsert table.retention.ms=1000")
	require.Equal(t, ops.InvalidConfig, c.change(&ops.UndeleteTableRequest{TableID: old}))
	rejects("table.enable=true", "table.retention.ms")
	accepts("table.enable=true table.retention.ms=-1")

	rejects("-table.mode", "table.mode")
	rejects("table.retention.ms=1000", "table.retention.ms")
	rejects("table.format=json", "table.format")
	rejects("table.value.subject=orders-value", "table.value.subject")
	accepts("table.max.lag.ms=5000")
}
