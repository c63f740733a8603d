package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/net/loopback"
	nodes "github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/certs"
)

// diskless is nodes without a Kafka port, and the file that they share with their brokers.
type diskless struct {
	*nodes.Cluster
	t         *testing.T
	objects   string
	config    string // the flag that names the file
	endpoints string // the flag
	brokers   int
}

func newDiskless(t *testing.T, ids ...string) *diskless {
	cluster, err := nodes.New(childBinary(t), t.TempDir(), ids...)
	require.NoError(t, err)
	d := &diskless{t: t, objects: t.TempDir(), Cluster: cluster}
	t.Cleanup(d.Close)
	d.config = "--config=" + secretFile(t, "object.store.url: file://"+d.objects+`
auto.create.topics.enable: true
num.partitions: 32
produce.commit.interval.ms: 5
group.initial.rebalance.delay.ms: 0
merge.min.age.ms: 0
merge.interval.ms: 1d
clock.settle.ms: 0
archive.interval.ms: 50
file.cleaner.retention.period.ms: 0
`)
	d.Flags, d.endpoints = []string{d.config}, "--endpoints="+strings.Join(d.URLs(), ",")
	return d
}

func startDiskless(t *testing.T, ids ...string) *diskless {
	d := newDiskless(t, ids...)
	require.NoError(t, d.Start(t.Context()))
	return d
}

// broker starts one, and does not wait for it.
func (d *diskless) broker(flags ...string) *nodes.Node {
	d.brokers++
	b, err := d.AddBroker(fmt.Sprint("broker-", d.brokers), append([]string{d.config}, flags...)...)
	require.NoError(d.t, err)
	require.NoError(d.t, b.Start())
	return b
}

func (d *diskless) readyBroker(flags ...string) *nodes.Node {
	b := d.broker(flags...)
	require.NoError(d.t, b.AwaitReady(d.t.Context()))
	return b
}

// requireRefusal waits until a broker gives the reason at /readyz and in its log, and checks that it takes no client.
func requireRefusal(t *testing.T, b *nodes.Node, reason string) {
	t.Helper()
	var said string
	err := nodes.Eventually(t.Context(), "the reason", func() (_ bool, err error) {
		said, err = b.NotReady(t.Context())
		log, _ := os.ReadFile(b.Log)
		return strings.Contains(said, reason) && strings.Contains(string(log), reason), err
	})
	require.NoError(t, err, "/readyz: %s", said)
	require.Error(t, kafkaClient(t, b.KafkaAddr, kgo.RequestRetries(0)).Ping(t.Context()))
	metrics, err := b.Metrics(t.Context())
	require.NoError(t, err)
	require.Contains(t, metrics, "cpnode_broker_ready")
	require.Zero(t, metrics["cpnode_broker_ready"])
	code, _ := httpGet(t, http.DefaultClient, b.URL()+"/healthz", "")
	require.Equal(t, http.StatusOK, code)
}

func httpGet(t *testing.T, client *http.Client, url, token string) (status int, body string) {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	require.NoError(t, err)
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := client.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return response.StatusCode, string(text)
}

// requireRecords reads the topic, which must hold the numbers below count, each once.
func requireRecords(t *testing.T, c *kgo.Client, count int) {
	t.Helper()
	c.AddConsumeTopics("orders")
	for seen := map[string]bool{}; len(seen) < count; {
		fetches := c.PollFetches(t.Context())
		require.NoError(t, fetches.Err())
		for _, r := range fetches.Records() {
			require.False(t, seen[string(r.Value)], "%s is there twice", r.Value)
			seen[string(r.Value)] = true
		}
	}
}

func TestNodesWithoutAKafkaPortAndBrokersAreACluster(t *testing.T) {
	t.Parallel()
	d := startDiskless(t, "a", "b", "c")
	leaving, staying := d.readyBroker("--produce.inline.max.bytes=0"), d.readyBroker()
	producer := kafkaClient(t, staying.KafkaAddr, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(10*time.Millisecond), kgo.MetadataMaxAge(100*time.Millisecond))
	var acknowledged, goal atomic.Int64
	var writing sync.WaitGroup
	writing.Go(func() {
		for n := int64(0); (goal.Load() == 0 || n < goal.Load()) && t.Context().Err() == nil; n++ {
			if producer.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint(n))).FirstErr() == nil {
				acknowledged.Add(1)
			}
		}
	})
	require.NoError(t, nodes.Eventually(t.Context(), "enough objects for a merge", func() (bool, error) {
		metrics, err := leaving.Metrics(t.Context())
		return metrics["cpnode_kafka_object_put_duration_seconds_count"] > 50, err
	}))
	require.NoError(t, leaving.Stop())
	goal.Store(acknowledged.Load() + 20)
	writing.Wait()
	require.Equal(t, goal.Load(), acknowledged.Load())

	// The merger comes first, because a flush also takes the rows that lie before inline ones.
	require.Regexp(t, `batches_replaced +[1-9]`, mustRun(t, "worker", "run", "merger", d.endpoints))
	require.Regexp(t, `batches_replaced +[1-9]`, mustRun(t, "worker", "run", "gatherer", d.endpoints))
	require.NoError(t, nodes.Eventually(t.Context(), "merged objects to be deleted", func() (bool, error) {
		return !strings.Contains(strings.Join(strings.Fields(mustRun(t, "worker", "run", "file-cleaner", d.endpoints)), " "),
			"objects_deleted 0"), nil
	}))
	mustRun(t, "worker", "run", "compactor", d.endpoints)
	require.Regexp(t, `orphans +0`, mustRun(t, "worker", "run", "orphan-scanner", d.endpoints))
	mustRun(t, "cluster", "status", d.endpoints)
	requireRecords(t, kafkaClient(t, d.readyBroker().KafkaAddr, kgo.ConsumerGroup("readers")), int(goal.Load()))
}

func TestTwentyBrokersAtOnceCauseNoElection(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: runs 23 processes")
	}
	d := startDiskless(t, "a", "b", "c")
	client, err := d.Client()
	require.NoError(t, err)
	defer client.Close()
	before, err := client.ClusterStatus(t.Context(), &api.ClusterStatusRequest{})
	require.NoError(t, err)
	var brokers []*nodes.Node
	for range 20 {
		brokers = append(brokers, d.broker())
	}
	for _, b := range brokers {
		require.NoError(t, b.AwaitReady(t.Context()))
	}
	admin := kadm.NewClient(kafkaClient(t, brokers[0].KafkaAddr, kgo.MetadataMinAge(10*time.Millisecond)))
	require.NoError(t, nodes.Eventually(t.Context(), "clients to know all brokers", func() (bool, error) {
		listed, err := admin.ListBrokers(t.Context())
		return len(listed) == len(brokers), err
	}))
	after, err := client.ClusterStatus(t.Context(), &api.ClusterStatusRequest{})
	require.NoError(t, err)
	require.Equal(t, before.Term, after.Term)
}

func TestBrokerWaitsForItsControlPlaneAndKeepsToIt(t *testing.T) {
	t.Parallel()
	d := newDiskless(t, "a")
	b := d.broker()
	requireRefusal(t, b, "unreachable")
	require.NoError(t, d.Start(t.Context()))
	require.NoError(t, b.AwaitReady(t.Context()))
	_, body := httpGet(t, http.DefaultClient, b.URL()+"/ui", "")
	require.Contains(t, body, "this is a broker")
	_, body = httpGet(t, http.DefaultClient, b.URL()+"/healthz", "")
	require.NotContains(t, body, "restart it")

	node := d.Nodes[0]
	require.NoError(t, node.Stop())
	require.NoError(t, node.Wipe())
	node.Flags = append(node.Flags, "--object.store.url=file://"+t.TempDir())
	require.NoError(t, d.Start(t.Context()))
	require.NoError(t, nodes.Eventually(t.Context(), "the broker to notice", func() (bool, error) {
		reason, err := b.NotReady(t.Context())
		return strings.Contains(reason, "another cluster"), err
	}))
	_, body = httpGet(t, http.DefaultClient, b.URL()+"/healthz", "")
	require.Contains(t, body, "restart it")
	producer := kafkaClient(t, b.KafkaAddr, kgo.RecordDeliveryTimeout(time.Second), kgo.DisableIdempotentWrite())
	require.Error(t, producer.ProduceSync(t.Context(), kgo.StringRecord("lost")).FirstErr())
	require.NotContains(t, mustRun(t, "topic", "list", d.endpoints), "orders")
	require.NoError(t, b.Stop())
}

func TestBrokerWithAnotherObjectStore(t *testing.T) {
	t.Parallel()
	d, other := startDiskless(t, "a"), t.TempDir()
	empty, missing := d.broker("--object.store.url=file://"+other), d.broker("--object.store.url=file://"+filepath.Join(other, "missing"))
	requireRefusal(t, empty, "object store is not that of its cluster")
	requireRefusal(t, missing, "cannot use its object store")
	require.NoError(t, empty.Stop())
}

func TestBrokerOfNodesWithoutAnObjectStore(t *testing.T) {
	t.Parallel()
	d := newDiskless(t, "a")
	d.Flags = nil
	require.NoError(t, d.Start(t.Context()))
	requireRefusal(t, d.broker(), "no node reports an object store")
}

func TestBrokerWithTLSAndAccessControl(t *testing.T) {
	t.Parallel()
	ca, addrs := certs.New(t), make([]string, 3)
	for i := range addrs {
		var err error
		addrs[i], err = loopback.FreeAddr()
		require.NoError(t, err)
	}
	own, d := ca.Issue(t.TempDir()), newDiskless(t, "a")
	secure := []string{"--tls.cert.file=" + own.CertFile, "--tls.key.file=" + own.KeyFile}
	d.Flags = append(append(d.Flags, secure...), "--https-addr="+addrs[0])
	require.NoError(t, d.Start(t.Context()))
	owner, tokens := " --data-dir "+d.Nodes[0].Dir, map[string]string{}
	typing(t, exitOK, "sesame\n", "user add ada --admin"+owner)
	for user, right := range map[string]string{
		"broker": "cluster-action,alter --cluster", "prometheus": "describe --cluster", "shop": "all --topic orders",
	} {
		typing(t, exitOK, "sesame\n", "user add "+user+owner)
		typing(t, exitOK, "", "acl add "+user+" --allow "+right+owner)
		tokens[user] = strings.TrimSpace(mustRun(t, "token", "create", user, "--data-dir", d.Nodes[0].Dir))
	}
	typing(t, exitOK, "", "access on --yes"+owner)
	broker := func(token string, flags ...string) *nodes.Node {
		b, err := d.AddBroker(fmt.Sprint("broker-", len(token), len(flags), token[len(token)-4:]),
			append(flags, d.config, "--ca-file="+ca.File, "--token-file="+secretFile(t, token))...)
		require.NoError(t, err)
		b.Endpoints = []string{"https://" + addrs[0]}
		require.NoError(t, b.Start())
		return b
	}
	wrong, weak := broker("not-a-token"), broker(tokens["shop"])
	b := broker(tokens["broker"], append(secure, "--https-addr="+addrs[1], "--kafka.tls.listen.addr="+addrs[2])...)
	require.NoError(t, b.AwaitReady(t.Context()))

	const brokersStop = "warning: stateless brokers may authenticate as broker"
	require.Contains(t, typing(t, exitFailed, "n\n", "user delete broker"+owner), brokersStop)
	require.Contains(t, typing(t, exitFailed, "n\n", "acl delete broker"+owner), brokersStop)
	require.Contains(t, typing(t, exitFailed, "", "token revoke broker aaaaaaaa"+owner), brokersStop)
	require.NotContains(t, typing(t, exitFailed, "n\n", "user delete shop"+owner), "warning")

	trusting := certs.Files{CAFile: ca.File}.Client(t)
	shop := kafkaClient(t, addrs[2], kgo.DialTLSConfig(trusting), kgo.SASL(scram.Auth{User: "shop", Pass: "sesame"}.AsSha512Mechanism()))
	require.NoError(t, shop.ProduceSync(t.Context(), kgo.StringRecord("0")).FirstErr())
	requireRecords(t, shop, 1)
	_, err := kadm.NewClient(shop).CreateTopic(t.Context(), 1, -1, nil, "other")
	require.ErrorContains(t, err, "AUTHORIZATION_FAILED")
	require.Error(t, kafkaClient(t, addrs[2], kgo.DialTLSConfig(trusting)).Ping(t.Context()))

	https := &http.Client{Transport: &http.Transport{TLSClientConfig: trusting}}
	defer https.CloseIdleConnections()
	for token, want := range map[string]int{"": http.StatusUnauthorized, "wrong": http.StatusUnauthorized,
		tokens["shop"]: http.StatusForbidden, tokens["prometheus"]: http.StatusOK} {
		code, body := httpGet(t, https, "https://"+addrs[1]+"/metrics", token)
		require.Equal(t, want, code, body)
	}
	requireRefusal(t, wrong, "token")
	requireRefusal(t, weak, "lacks a permission")

	tokenFile, caFile := secretFile(t, "not-a-token"), certs.New(t).File
	renewed, err := d.AddBroker("renewed", d.config, "--ca-file="+caFile, "--token-file="+tokenFile)
	require.NoError(t, err)
	renewed.Endpoints = []string{"https://" + addrs[0]}
	require.NoError(t, renewed.Start())
	require.NoError(t, nodes.Eventually(t.Context(), "the node's certificate to be refused", func() (bool, error) {
		reason, err := renewed.NotReady(t.Context())
		return strings.Contains(reason, "failed verification"), err
	}))
	require.NoError(t, os.WriteFile(caFile, certs.Read(t, ca.File), 0o600))
	require.NoError(t, os.WriteFile(tokenFile, []byte(tokens["broker"]+"\r\n"), 0o600))
	require.NoError(t, renewed.AwaitReady(t.Context()))
	_, metrics := httpGet(t, http.DefaultClient, renewed.URL()+"/metrics", tokens["prometheus"])
	require.Regexp(t, `cpnode_broker_credential_end_timestamp_seconds{credential="token"} [1-9]`, metrics)
	require.Contains(t, metrics, `cpnode_broker_credential_end_timestamp_seconds{credential="certificate"} 0`)
}

func TestBadBrokerCommandLines(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	store := " --object.store.url file://" + t.TempDir()
	nearly := "broker --kafka.listen.addr 127.0.0.1:0 --endpoints http://" + l.Addr().String()
	for line, says := range map[string]string{
		"broker" + store:                                        "--endpoints or CPNODE_ENDPOINTS: at least one is required",
		"broker --endpoints a:7480" + store:                     `"a:7480" is not http://host:port`,
		nearly:                                                  "a broker needs the object store of its cluster",
		nearly + " --object.store.type memory":                  "a broker needs the object store of its cluster",
		nearly + store + " --data-dir d":                        "--data-dir: applies to nodes only",
		nearly + store + " --peers=a=b:1":                       "--peers: applies to nodes only",
		nearly + store + " --broker.rak a":                      "did you mean --broker.rack",
		nearly + store + " --name a/b":                          `name: "a/b" must be`,
		nearly + store + " --advertise-domain a:1":              "must be a DNS name",
		nearly + store + " --http-addr 0.0.0.0:0":               "not a loopback address",
		nearly + store + " --kafka.tls.listen.addr 127.0.0.1:0": "tls.cert.file",
	} {
		require.Contains(t, typing(t, exitUsage, "", line), says)
	}
	require.Contains(t, typing(t, exitFailed, "", nearly+store+" --kafka.listen.addr "+l.Addr().String()), "is in use")
}

func TestSecondSignalEndsTheDrain(t *testing.T) {
	t.Parallel()
	d := newDiskless(t, "a")
	d.DrainTime = 10 * time.Minute
	require.NoError(t, d.Start(t.Context()))
	d.readyBroker()
	leaving := d.readyBroker()
	client, err := kgo.NewClient(kgo.SeedBrokers(leaving.KafkaAddr))
	require.NoError(t, err)
	defer client.Close()
	require.NoError(t, client.Ping(t.Context()))

	process, err := os.FindProcess(leaving.PID())
	require.NoError(t, err)
	require.NoError(t, process.Signal(os.Interrupt))
	require.NoError(t, nodes.Eventually(t.Context(), "the broker to drain", func() (bool, error) {
		reason, err := leaving.NotReady(t.Context())
		return strings.Contains(reason, "leaving the cluster"), err
	}))
	require.NoError(t, leaving.Stop(), "it exits cleanly")
}
