package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/cpnode/cpnode/internal/net/keyfiles"
	"github.com/cpnode/cpnode/server/localcluster"
)

// initCluster is the folder of `cpnode init`, for hosts on loopback addresses that no other test has.
// Only Linux has all of 127.0.0.0/8.
type initCluster struct {
	*testing.T
	dir, network string
	profiles     string
}

func (c *initCluster) host(zone, n int) string { return fmt.Sprintf("%s.%d.%d", c.network, zone, n) }

// cpnode runs a child, which has profiles of its own.
func (c *initCluster) cpnode(stdin string, args ...string) (string, error) {
	cmd := c.command(args...)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (c *initCluster) command(args ...string) *exec.Cmd {
	self := childBinary(c.T)
	cmd := exec.CommandContext(c.Context(), self, args...)
	cmd.Env, cmd.SysProcAttr = append(os.Environ(), "XDG_CONFIG_HOME="+c.profiles), localcluster.DiesWithUs()
	return cmd
}

func (c *initCluster) must(stdin string, args ...string) string {
	c.Helper()
	out, err := c.cpnode(stdin, args...)
	require.NoError(c, err, "%v: %s", args, out)
	return out
}

func (c *initCluster) read(name ...string) string {
	content, err := os.ReadFile(filepath.Join(c.dir, filepath.Join(name...)))
	require.NoError(c, err)
	return string(content)
}

func (c *initCluster) start(cmd *exec.Cmd) {
	var log strings.Builder
	cmd.Stderr = &log
	require.NoError(c, cmd.Start())
	c.Cleanup(func() {
		cmd.Wait() // the test's context has killed it
		if c.Failed() {
			c.Log(cmd.Args, log.String())
		}
	})
}

func (c *initCluster) startNode(host string) {
	c.start(c.command("serve", "--config", filepath.Join(c.dir, "hosts", host, "cpnode.yaml")))
}

func (c *initCluster) trust() *tls.Config {
	keys, err := keyfiles.Files{CAFile: filepath.Join(c.dir, "ca.pem")}.Read()
	require.NoError(c, err)
	return &tls.Config{RootCAs: keys.Pool}
}

func (c *initCluster) awaitReady(hosts ...string) {
	c.Helper()
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: c.trust(), DisableKeepAlives: true}, Timeout: 5 * time.Second}
	for _, host := range hosts {
		require.EventuallyWithT(c, func(t *assert.CollectT) {
			response, err := client.Get("https://" + host + ":7443/readyz")
			require.NoError(t, err)
			response.Body.Close()
			require.Equal(t, http.StatusOK, response.StatusCode)
		}, time.Minute, 50*time.Millisecond, host)
	}
}

// brokersUsedFrom produces and consumes with a client at an address that knows nothing of zones, and returns the hosts
// that carried its records.
func (c *initCluster) brokersUsedFrom(source string) map[string]bool {
	const records = 12
	dialer := &tls.Dialer{NetDialer: &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}}, Config: c.trust()}
	login := scram.Auth{User: "shop", Pass: strings.TrimSpace(c.read("clients", "shop.password"))}
	carriers := make(recordCarriers, 1000)
	topic := "orders-" + source
	c.must("", "topic", "create", topic, "--partitions", fmt.Sprint(records))
	client, err := kgo.NewClient(kgo.SeedBrokers(c.host(1, 1)+":9093"), kgo.Dialer(dialer.DialContext), kgo.SASL(login.AsSha512Mechanism()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumeTopics(topic), kgo.WithHooks(carriers))
	require.NoError(c, err)
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	var batch []*kgo.Record
	for partition := range int32(records) {
		batch = append(batch, &kgo.Record{Topic: topic, Partition: partition})
	}
	require.NoError(c, client.ProduceSync(ctx, batch...).FirstErr())
	for read := 0; read < records; {
		fetches := client.PollFetches(ctx)
		require.NoError(c, fetches.Err())
		read += fetches.NumRecords()
	}
	client.Close()
	used := map[string]bool{}
	for range len(carriers) {
		used[<-carriers] = true
	}
	return used
}

type recordCarriers chan string

func (r recordCarriers) OnProduceBatchWritten(b kgo.BrokerMetadata, _ string, _ int32, _ kgo.ProduceBatchMetrics) {
	r <- b.Host
}

func (r recordCarriers) OnFetchBatchRead(b kgo.BrokerMetadata, _ string, _ int32, _ kgo.FetchBatchMetrics) {
	r <- b.Host
}

func TestInitFormsAClusterWhoseClientsStayInTheirZone(t *testing.T) {
	t.Parallel()
	c := &initCluster{T: t, dir: filepath.Join(t.TempDir(), "prod"), network: fmt.Sprint("127.", 100+rand.N(150)), profiles: t.TempDir()}
	line, nodes := []string{"init", c.dir, "--object.store.url", "file://" + t.TempDir()}, []string{}
	for zone := 1; zone <= 3; zone++ {
		nodes = append(nodes, c.host(zone, 1))
		line = append(line, "--node", fmt.Sprintf("%s,z%d,%s/24", c.host(zone, 1), zone, c.host(zone, 0)))
	}
	require.NotContains(t, c.must("", line...), "warning")
	for _, node := range nodes {
		c.startNode(node)
	}
	c.awaitReady(nodes...)
	out, err := c.cpnode("", "topic", "list", "--endpoints", "http://"+nodes[0]+":7480")
	require.Error(t, err)
	require.Contains(t, out, "authentication required")

	c.must("", "profile", "use", "prod")
	c.must("", "init", "client", c.dir, "shop")
	c.must(c.read("clients", "shop.password"), "user", "add", "shop")
	c.must("", "acl", "add", "shop", "--allow", "read,write", "--topic", "orders*")
	for i, node := range nodes {
		require.Equal(t, map[string]bool{node: true}, c.brokersUsedFrom(c.host(i+1, 99)))
	}
	for _, file := range []string{"shop.properties", "shop.kcat", "admin.properties"} {
		settings := filepath.Join(c.dir, "clients", file)
		c.must("tea\n", "topic", "produce", "orders-"+c.host(1, 99), "--profile", "", "--command-config", settings)
	}

	// Each step ends with new connections that trust only what ca.pem has then.
	c.must("", "init", "replace-ca", c.dir)
	out, err = c.cpnode("", "init", "replace-ca", c.dir, "--finish")
	require.Error(t, err)
	require.Contains(t, out, "still has a certificate from the old CA")
	c.awaitReady(nodes...)
	c.must("", "init", "renew", c.dir)
	c.must("", "init", "replace-ca", c.dir, "--finish")
	require.Equal(t, 1, strings.Count(c.read("hosts", nodes[0], "ca.pem"), "BEGIN CERTIFICATE"))
	c.awaitReady(nodes...)

	node, broker := c.host(1, 2), c.host(2, 2)
	c.must("", "init", "add", c.dir, "--node", node+",z1", "--broker", broker+",z2")
	c.startNode(node)
	service := c.command("broker")
	service.Dir = filepath.Join(c.dir, "hosts", broker)
	service.Env = append(service.Env, strings.Fields(c.read("hosts", broker, "broker.env"))...)
	c.start(service)
	c.awaitReady(broker)
	require.Regexp(t, `cpnode-broker +user`, c.must("", "user", "list"))
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		out, err := c.cpnode("", "cluster", "join", node+"="+node+":7490")
		require.NoError(t, err, out)
	}, time.Minute, 200*time.Millisecond)
	c.awaitReady(node)
	require.Equal(t, map[string]bool{nodes[1]: true, broker: true}, c.brokersUsedFrom(c.host(2, 98)))
}
