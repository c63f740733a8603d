package main

import (
	"io"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/ops"
	nodes "github.com/cpnode/cpnode/server/localcluster"
)

func startWithTrash(t *testing.T, flags ...string) (n *child, endpoints string) {
	n = startDev(t, filepath.Join(t.TempDir(), "data"), flags...)
	return n, "--endpoints=" + n.URL()
}

// refusal is what a command says that must fail.
func refusal(t *testing.T, args ...string) string {
	t.Helper()
	r := cpnode(t, args...)
	require.Equal(t, exitFailed, r.code, r.stdout)
	return r.stderr
}

func metricsPage(t *testing.T, n *child) string {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.URL()+"/metrics", nil)
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return string(page)
}

func TestUndeleteWhatAKafkaClientDeleted(t *testing.T) {
	t.Parallel()
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	n, e := startWithTrash(t, "--kafka.listen.addr="+addr, "--file.cleaner.retention.period.ms=0")
	mustRun(t, "topic", "create", "orders", "--config=retention.ms=777777777", e)
	producer, admin := kafkaClient(t, addr), kadm.NewClient(kafkaClient(t, addr))
	require.NoError(t, producer.ProduceSync(t.Context(), kgo.StringRecord("first")).FirstErr())
	mustRun(t, "worker", "run", "gatherer", e) // so that the cleaner has an object to spare
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 1, -1)
	require.NoError(t, admin.CommitAllOffsets(t.Context(), "readers", offsets))
	producer.Close() // it would make the topic again

	_, err = admin.DeleteTopic(t.Context(), "orders")
	require.NoError(t, err)
	require.Contains(t, mustRun(t, "purge", "run", e), "0 partitions purged, 0 files marked\n1 deleted topic can still be restored")
	for _, worker := range []string{"topic-purger", "file-cleaner", "offset-expirer", "producer-expirer"} {
		mustRun(t, "worker", "run", worker, e)
	}
	require.Regexp(t, `RESTORABLE UNTIL\norders +\S+ +1 +\d\S+ +\d\S+\n`, mustRun(t, "topic", "list", "--deleted", e))
	for _, line := range []string{
		`cpnode_logs{state="trash"} 1`, `cpnode_logs{state="deleted"} 0`, "cpnode_topic_purger_work_remains 0", "cpnode_producer_states 1",
	} {
		require.Contains(t, metricsPage(t, n), line+"\n")
	}

	require.Contains(t, mustRun(t, "topic", "undelete", "orders", "--name", "saved", e), "restored with 1 partition\n")
	require.Contains(t, mustRun(t, "topic", "describe", "saved", e), "retention.ms=777777777")
	consumer := kafkaClient(t, addr, kgo.ConsumeTopics("saved"))
	fetches := consumer.PollFetches(t.Context())
	require.NoError(t, fetches.Err())
	require.Equal(t, "first", string(fetches.Records()[0].Value))
	committed, err := admin.FetchOffsets(t.Context(), "readers")
	require.NoError(t, err)
	require.EqualValues(t, 1, committed["saved"][0].At)
	second, err := consumer.ProduceSync(t.Context(), &kgo.Record{Topic: "saved"}).First()
	require.NoError(t, err)
	require.EqualValues(t, 1, second.Offset)
}

func TestUndeleteAmongTopicsOfOneName(t *testing.T) {
	t.Parallel()
	_, e := startWithTrash(t)
	first, second := demoOrders.id.String(), demoAudit.id.String()
	require.Contains(t, refusal(t, "topic", "undelete", "orders", e), "topic orders does not exist")
	mustRun(t, "topic", "create", "orders", "--id", first, e)
	require.Contains(t, refusal(t, "topic", "undelete", "orders", e), "is not deleted")
	require.Contains(t, refusal(t, "topic", "delete", "orders", e), "1 partition, 0 B? It can be restored until ")
	require.Contains(t, mustRun(t, "topic", "delete", "orders", "-y", e), "topic undelete orders` restores it until ")
	mustRun(t, "topic", "create", "orders", "--id", second, e)
	require.Contains(t, refusal(t, "topic", "undelete", "orders", e), "; --name restores")
	require.Contains(t, refusal(t, "topic", "undelete", "orders", "--name", "old orders", e), "the name must be")
	mustRun(t, "topic", "delete", "orders", "-y", e)
	require.Regexp(t, `by its ID:\n  `+first+`.*\n  `+second, refusal(t, "topic", "undelete", "orders", e))
	require.Contains(t, refusal(t, "topic", "delete", "orders", "--now", "-y", e), "by its ID")
	mustRun(t, "topic", "undelete", first, "--name", "first", e)
	require.Contains(t, mustRun(t, "topic", "delete", "orders", "--now", "-y", e), ", permanently")
	require.Contains(t, refusal(t, "topic", "undelete", second, e), "purged")
	mustRun(t, "purge", "run", e)
	require.Regexp(t, `RECORDS/S\nfirst +`+first+` +\d+ +- .*\n$`, mustRun(t, "topic", "list", e))
}

func TestTopicIsPurgedAfterItsWindow(t *testing.T) {
	t.Parallel()
	_, e := startWithTrash(t, "--topic.undelete.window.ms=50ms", "--topic.purger.interval.ms=20ms")
	mustRun(t, "topic", "create", "orders", e)
	require.Contains(t, mustRun(t, "topic", "delete", "orders", "-y", "-o=json", e), "purge_at")
	require.NoError(t, nodes.Eventually(t.Context(), "the purge", func() (bool, error) {
		return mustRun(t, "purge", "status", e) == "no deleted topics are awaiting purge\nobjects to be deleted: 0, 0 B\n", nil
	}))
}

func TestDeletionOfARegisteredTopicIsFinal(t *testing.T) {
	t.Parallel()
	n, e := startWithTrash(t)
	broker, err := n.client.RegisterBroker(t.Context(), &ops.RegisterBrokerRequest{BrokerID: 1, IncarnationID: "i"})
	require.NoError(t, err)
	_, err = n.client.BrokerHeartbeat(t.Context(), &ops.BrokerHeartbeatRequest{BrokerID: 1, BrokerEpoch: broker.BrokerEpoch})
	require.NoError(t, err)
	_, err = n.client.RegisterPartitions(t.Context(),
		&ops.RegisterPartitionsRequest{TopicID: demoOrders.id, TopicName: "orders", Diskless: true,
			Partitions: []ops.RegisterPartition{{Replicas: []int32{1}}}})
	require.NoError(t, err)
	mustRun(t, "topic", "create", "orders", e)
	require.Contains(t, refusal(t, "topic", "delete", "orders", e), "? This cannot be undone. [y/N]")
	require.Contains(t, mustRun(t, "topic", "delete", "orders", "-y", e), "(1 partition), permanently")
}
