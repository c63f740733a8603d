package main

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api/cost"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3test"
	"github.com/cpnode/cpnode/server"
)

func TestCostChecksFlagsBeforeConnecting(t *testing.T) {
	t.Parallel()
	for flag, says := range map[string]string{
		"--storage-price=0,023": `--storage-price: "0,023" is not a number`,
		"--put-price=-1":        `--put-price: "-1" is not a number`,
		"--get-price=NaN":       `--get-price: "NaN" is not a number`,
		"--zone-price=no limit": `--zone-price: "no limit" is not a number`,
		"--retrieval-price=low": `--retrieval-price: "low" is not a number`,
		"--topics=0":            "--topics: must be from 1 to 1000",
		"--topics=1001":         "--topics: must be from 1 to 1000",
	} {
		r := cpnode(t, "cost", flag)
		require.Equal(t, exitUsage, r.code, flag)
		require.Contains(t, r.stderr, says)
	}
}

func TestCostWarnsOfAWSPricesForAnotherProvider(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: rates need two scans of the topics")
	}
	t.Parallel()
	c := newClaimant(t)
	c.config.ObjectStore = objectstore.Config{Type: objectstore.TypeS3, S3: s3test.Start(t).Bucket(t, "records")}
	c.while(func(_ *server.Server, at string) {
		const warning = "warning: The object store is not AWS S3, but this estimate uses the list prices of AWS for: "
		require.Contains(t, typing(t, exitOK, "", "cost"+at), warning+"storage, PUT requests, GET requests, cross-zone traffic.")
		withStorePrices := "cost --storage-price 0.01 --put-price 0 --get-price 0" + at
		require.Contains(t, typing(t, exitOK, "", withStorePrices), warning+"cross-zone traffic.")
		require.NotContains(t, typing(t, exitOK, "", withStorePrices+" --zone-price 0"), "warning")
	})
}

func TestCostNamesTopicsClientsAndDeadBytes(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: rates need two scans of the topics")
	}
	t.Parallel()
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	n := startDev(t, filepath.Join(t.TempDir(), "data"), "--kafka.listen.addr="+addr, "--broker.rack=a",
		"--client.subnet.zone.map=127.0.0.0/8=b", "--retention.enforcement.interval.ms=200")
	e := "--endpoints=" + n.URL()
	client := kafkaClient(t, addr, kgo.ClientID("shop\x1b[2J"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for _, topic := range []string{"orders", "expired"} {
		mustRun(t, "topic", "create", topic, "--config=diskless.latency=bucket", e)
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: make([]byte, 500_000)}).FirstErr())
	}
	mustRun(t, "topic", "alter", "expired", "--config=retention.ms=1", "--yes", e)

	amounts := map[string]int64{}
	var estimate cost.Estimate
	require.Eventually(t, func() bool {
		require.NoError(t, json.Unmarshal([]byte(mustRun(t, "cost", "--zone-price=$0.02", "-o", "json", e)), &estimate))
		for _, item := range estimate.Items {
			amounts[item.Title] = item.Amount
		}
		return amounts["Dead bytes not yet deleted"] > 0 && len(estimate.Clients) > 0
	}, time.Minute, 100*time.Millisecond)
	require.EqualValues(t, 500_000, amounts["Dead bytes not yet deleted"])
	require.Positive(t, estimate.Bill.ZoneCents)

	text := mustRun(t, "cost", e)
	require.Contains(t, text, "a directory has no price")
	require.NotContains(t, text, "$")
	require.NotContains(t, text, "\x1b")
	require.Regexp(t, `\nshop\S+ +b +.*Run a broker in the client's zone`, text)
	text = mustRun(t, "cost", "--storage-price=1", "--topics=1", e)
	require.Regexp(t, `^about \$\d`, text)
	require.Regexp(t, `retrieval fees for .* at the price of AWS S3 Standard-IA`, text)
	require.Regexp(t, `costs \$(500|1,000) in retrieval fees for [\d.]+ .B\n`, mustRun(t, "cost", "--retrieval-price=1000000", e))
	require.Equal(t, 1, strings.Count(text, "\norders ")+strings.Count(text, "\nexpired "))
}
