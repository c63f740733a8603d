package server_test

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry/serde"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables"
	"github.com/cpnode/cpnode/test/framework/tablerows"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// olderPlane describes tables as a cluster of feature level 12 does, until isUpgraded is set. It lists one broker, olderBroker.
type olderPlane struct {
	tables.Plane
	isUpgraded atomic.Bool
	// With losesRaces, each commit without records is rejected, as if another broker had committed first. lostRaces counts those commits.
	losesRaces atomic.Bool
	lostRaces  atomic.Int64
}

const olderBroker = "converter"

func (p *olderPlane) DescribeTable(ctx context.Context, r *ops.DescribeTableRequest, o ...api.Option) (*ops.DescribeTableResponse, error) {
	t, err := p.Plane.DescribeTable(ctx, r, o...)
	if err == nil {
		t.HasLevel13 = p.isUpgraded.Load()
	}
	return t, err
}

func (p *olderPlane) CommitTable(ctx context.Context, r *ops.CommitTableRequest, o ...api.Option) (*ops.CommitTableResponse, error) {
	if len(r.Ranges) == 0 && p.losesRaces.Load() {
		p.lostRaces.Add(1)
		r.Version--
	}
	return p.Plane.CommitTable(ctx, r, o...)
}

func (p *olderPlane) ListTables(ctx context.Context, r *ops.ListTablesRequest, o ...api.Option) (*ops.ListTablesResponse, error) {
	listed, err := p.Plane.ListTables(ctx, r, o...)
	if err == nil {
		listed.Brokers = []string{olderBroker}
	}
	return listed, err
}

// startOlderTable starts a node whose table orders has plain JSON, and follows the rules of feature level 12 until isUpgraded is set.
func startOlderTable(t *testbed.Bed) (*tableNode, *olderPlane) {
	n := startTableNode(t, func(c *server.Config) { c.Tables.DisableConversion = true })
	n.configure("table.format", "json")
	plane := &olderPlane{Plane: n.Plane()}
	converter := tables.NewConverter(tables.Config{
		Plane: plane, Store: n.store, Broker: olderBroker, DefaultMaxLag: 200 * time.Millisecond, SnapshotRetention: time.Hour,
		Logger:     slog.New(slog.DiscardHandler),
		CheckStore: func(context.Context) error { return nil },
		Dial:       func() (net.Conn, error) { return t.Dial(n.Addresses().Kafka.Advertised) },
		ClusterID:  func() string { return strings.Repeat("0c", 16) },
		Lineage:    func() store.Lineage { return store.Lineage{} },
		Produced:   func() uint64 { return 0 },
		Registry:   func() (*serde.Client, bool) { return nil, false },
	})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { converter.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	return n, plane
}

func TestBelowLevel13ATableWidensInOneCommitOrSplits(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n, _ := startOlderTable(t)
		table := n.commit(`{"price": 2, "id": 9007199254740993, "parts": [1]}`, `{"price": 2.5, "id": 0.5, "parts": [1.5]}`)
		rows := n.rows()
		require.ElementsMatch(t, []any{2.0, 2.5}, column(rows, "price"))
		require.ElementsMatch(t, []any{[]any{1.0}, []any{1.5}}, column(rows, "parts"))
		require.ElementsMatch(t, []any{int64(9007199254740993), nil}, column(rows, "id"), "a double would round it")
		require.Equal(t, "1 id:split", missedOf(table))

		var operations []string
		for _, s := range n.metadata().Snapshots {
			operations = append(operations, s.Summary["operation"])
		}
		require.Equal(t, []string{"append", "replace", "append"}, operations[len(operations)-3:])
	})
}

func TestAnIdleTableJoinsItsSplitsAndSpellingsAfterTheUpgrade(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n, plane := startOlderTable(t)
		n.commit(typedAs("int64", "1"), typedAs("double", "0.5"), decimal(25, 5, 2))
		split := n.commit(`{"amount": 1, "user": {"name": "a"}}`, `{"Amount": 2.5, "User": {"Name": "b"}}`, `{"id": 1, "ID": 2}`)
		require.Contains(t, missedOf(split), "Amount:spelling")

		plane.isUpgraded.Store(true)
		n.await(func(t *ops.DescribeTableResponse) bool { return t.Missed.Rows == 0 && t.Split == "" })
		t.Eventually("the nested spellings are joined", func() bool {
			return len(n.metadata().Schema().Fields[4].Type.Fields) == 1
		})
		rows := n.rows()
		require.ElementsMatch(t, []any{1.0, 0.5, 0.25, nil, nil, nil}, column(rows, "x"))
		require.ElementsMatch(t, []any{1.0, 2.5, nil, nil, nil, nil}, column(rows, "amount"))
		require.Subset(t, column(rows, "user"), []any{tablerows.Row{"name": "a"}, tablerows.Row{"name": "b"}})
		require.Contains(t, column(rows, "ID_2"), int64(2), "one record had both spellings")
		snapshots := n.metadata().Snapshots
		require.Equal(t, "overwrite", snapshots[len(snapshots)-1].Summary["operation"])
	})
}

func TestASplitStaysIfAJoinWouldChangeAValue(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n, plane := startOlderTable(t)
		n.commit(`{"id": 9007199254740993, "total": 1}`, `{"id": 0.5, "total": "n/a"}`)
		plane.isUpgraded.Store(true)
		table := n.commit(`{"total": 2}`, `{"total": {"net": 3}}`)
		require.Contains(t, missedOf(table), "id:split total:split")
		types := n.metadata().Schema().Types()
		delete(types, "_timestamp")
		delete(types, "_kafka")
		require.Equal(t, map[string]string{"id": "long", "id_2": "double", "total": "long", "total_2": "string"}, types)
		require.ElementsMatch(t, []any{int64(1), nil, int64(2), nil}, column(n.rows(), "total"))
	})
}

func TestARepeatedJoinChecksTheRowsThatHaveArrivedMeanwhile(t *testing.T) {
	for value, want := range map[string][]any{
		"2":                {1.0, 0.5, 2.0},
		"9007199254740993": {int64(1), nil, int64(9007199254740993)},
	} {
		testbed.Run(t, func(t *testbed.Bed) {
			n, plane := startOlderTable(t)
			n.commit(`{"x": 1}`, `{"X": 0.5}`)
			plane.losesRaces.Store(true)
			plane.isUpgraded.Store(true)
			t.Eventually("the first attempt fails", func() bool { return plane.lostRaces.Load() > 0 })
			before := n.commit(`{"x": ` + value + `}`)
			plane.losesRaces.Store(false)
			n.await(func(t *ops.DescribeTableResponse) bool { return t.Version > before.Version })
			require.ElementsMatch(t, want, column(n.rows(), "x"))
		})
	}
}

func TestTheColumnsOfADottedAndANestedFieldAreReportedAfterTheUpgrade(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n, plane := startOlderTable(t)
		n.commit(`{"log.level": 1, "a.b": 1, "a": {"b": 2}}`, `{"log": {"level": 2}, "items": [{"c.d": 1}, {"c": {"d": 2}}]}`)
		plane.isUpgraded.Store(true)
		table := n.await(func(t *ops.DescribeTableResponse) bool { return t.Missed.Rows > 0 })
		require.Equal(t, "2 log.level:spelling items.c.d:spelling", missedOf(table))
		require.Contains(t, table.Missed.Fields[0].Text, "coalesce")
		require.Equal(t, missedOf(table), missedOf(n.rewrite()))
	})
}
