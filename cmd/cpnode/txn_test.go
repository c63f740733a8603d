package main

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/ops"
)

func TestOperatorSeesAndEndsTransactions(t *testing.T) {
	t.Parallel()
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	n := startDev(t, filepath.Join(t.TempDir(), "data"), "--kafka.listen.addr="+addr)
	e := "--endpoints=" + n.URL()
	require.Contains(t, mustRun(t, "txn", "list", e), "no transactions")
	require.Contains(t, refusal(t, "txn", "describe", "billing", e), "transactional id billing does not exist")

	mustRun(t, "topic", "create", "orders", e)
	begin := func(id string, timeout time.Duration) *kgo.Client {
		client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.TransactionalID(id),
			kgo.TransactionTimeout(timeout), kgo.DefaultProduceTopic("orders"))
		require.NoError(t, err)
		t.Cleanup(client.Close)
		require.NoError(t, client.BeginTransaction())
		require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord(id)).FirstErr())
		return client
	}
	billing := begin("billing", 10*time.Minute)
	begin("hasty", time.Millisecond)
	require.Eventually(t, func() bool {
		return strings.Contains(metricsPage(t, n), `cpnode_transactions_ended_total{result="timed_out"} 1`)
	}, time.Minute, 20*time.Millisecond)

	require.Regexp(t, `billing +Ongoing .* 10m0s\nhasty +CompleteAbort`, mustRun(t, "txn", "list", e))
	var open ops.ListTransactionsResponse
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "txn", "list", "--open", "-o", "json", e)), &open))
	require.Len(t, open.Transactions, 1)
	require.Regexp(t, `FIRST OFFSET\norders +0 +0\n`, mustRun(t, "txn", "describe", "billing", e))
	require.Contains(t, mustRun(t, "__complete", "txn", "abort", e, "b"), "billing\n")

	require.Contains(t, mustRun(t, "txn", "abort", "billing", e), "aborted the transaction of billing in 1 partition")
	require.Contains(t, refusal(t, "txn", "abort", "billing", e), "has no open transaction")
	require.Error(t, billing.EndTransaction(t.Context(), kgo.TryCommit))
	require.Contains(t, metricsPage(t, n), "cpnode_transactions_open 0")

	mustRun(t, "acl", "add", "shop", "--allow=write", "--transactional-id=billing-*", e)
	require.Regexp(t, `shop +transactional_id billing-\* +allow write`, mustRun(t, "acl", "list", e))
}
