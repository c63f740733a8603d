package main

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/ops"
	nodes "github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/certs"
)

// tlsNode is a process with both TLS ports, which wants certificates of its clients.
type tlsNode struct {
	*child
	https, kafka string
	ca           *certs.Authority
	own, user    certs.Files
}

func startTLSNode(t *testing.T) *tlsNode {
	https, err := loopback.FreeAddr()
	require.NoError(t, err)
	kafka, err := loopback.FreeAddr()
	require.NoError(t, err)
	ca := certs.New(t)
	n := &tlsNode{
		https: "https://" + https, kafka: kafka, ca: ca, own: ca.Issue(t.TempDir()), user: ca.Issue(t.TempDir(), certs.Named("app")),
	}
	t.Setenv(config.CAFileEnv, ca.File) // which the node must put up with
	n.child = startDev(t, filepath.Join(t.TempDir(), "data"), "--https-addr="+https, "--kafka.tls.listen.addr="+kafka,
		"--tls.cert.file="+n.own.CertFile, "--tls.key.file="+n.own.KeyFile,
		"--tls.client.ca.file="+ca.File, "--tls.client.auth=required", "--super.users=User:CN=app")
	return n
}

func (n *tlsNode) flags(f certs.Files, more ...string) []string {
	return append([]string{"--endpoints=" + n.https, "--cert-file=" + f.CertFile, "--key-file=" + f.KeyFile}, more...)
}

func (n *tlsNode) refusals(t *testing.T, reason string) (sum float64) {
	all, err := scrape(n.URL())
	require.NoError(t, err)
	for _, m := range all["cpnode_tls_refusals_total"].GetMetric() {
		if m.GetLabel()[1].GetValue() == reason {
			sum += m.GetCounter().GetValue()
		}
	}
	return sum
}

func TestTLSPorts(t *testing.T) {
	n := startTLSNode(t)
	mustRun(t, append([]string{"topic", "create", "orders"}, n.flags(n.user)...)...)
	require.Contains(t, mustRun(t, append([]string{"cluster", "status", "-o=json"}, n.flags(n.user)...)...),
		strings.TrimPrefix(n.https, "https://"))
	t.Run("kafka", n.testKafka)
	t.Run("Kafka verbs", n.testKafkaVerbs)
	t.Run("command line", n.testCommandLine)
	t.Run("Go client", n.testGoClient)
	t.Run("new certificate", n.testNewCertificate)
	require.NoError(t, n.Stop())
}

func (n *tlsNode) testKafkaVerbs(t *testing.T) {
	own := " " + strings.Join(n.flags(n.user), " ")
	trusting := "security.protocol=SSL\nbootstrap.servers=" + n.kafka + "\nssl.truststore.type=PEM\nssl.truststore.location=" + n.ca.File
	store := secretFile(t, string(certs.Read(t, n.user.KeyFile, n.user.CertFile)))
	runSteps(t, []step{
		{exitOK, "hello\n", "topic produce secure" + own, "1 record written"},
		{exitOK, "", "topic consume secure -e --command-config " + secretFile(t, trusting+"\nssl.keystore.location="+store), "^hello\n$"},
		{exitFailed, "", "topic consume secure -e --command-config " + secretFile(t, "security.protocol=SSL\nbootstrap.servers="+n.kafka),
			"specify its CA"},
	})
}

func (n *tlsNode) testKafka(t *testing.T) {
	c := kafkaClient(t, n.kafka, kgo.DialTLSConfig(n.user.Client(t)), kgo.ConsumeTopics("orders"))
	value := strings.Repeat("more than one TLS record holds ", 10_000)
	require.NoError(t, c.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
	fetches := c.PollFetches(t.Context())
	require.NoError(t, fetches.Err())
	require.Equal(t, value, string(fetches.Records()[0].Value))
}

func (n *tlsNode) testCommandLine(t *testing.T) {
	other := certs.New(t)
	forServers := func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }
	for reason, c := range map[string]struct {
		flags []string
		cure  string
	}{
		"no_certificate":      {n.flags(certs.Files{}), "use --cert-file"},
		"foreign_certificate": {n.flags(other.Issue(t.TempDir())), "use --cert-file"},
		"wrong_certificate":   {n.flags(n.ca.Issue(t.TempDir(), forServers)), "use --cert-file"},
		"broken_off":          {n.flags(n.user, "--ca-file="+other.File), "with --ca-file"},
		"plain_on_tls":        {[]string{"--endpoints=" + strings.Replace(n.https, "https", "http", 1)}, "use https://"},
		"tls_on_plain":        {[]string{"--endpoints=https://" + n.HTTPAddr}, "use http://"},
	} {
		var out bytes.Buffer
		before := n.refusals(t, reason)
		require.Equal(t, exitFailed, run(t.Context(), append([]string{"topic", "create", "never"}, c.flags...), nil, &out, &out), reason)
		require.Contains(t, out.String(), "nothing was sent", reason)
		require.Contains(t, out.String(), c.cure, reason)
		require.NoError(t, nodes.Eventually(t.Context(), fmt.Sprintf("one attempt to count as %s", reason), func() (bool, error) {
			return n.refusals(t, reason) == before+1, nil
		}))
	}
}

func (n *tlsNode) testGoClient(t *testing.T) {
	expired := func(endpoints ...string) *api.Client {
		c := api.DefaultClientConfig(endpoints...)
		c.TLS, c.RetryFor = n.ca.Issue(t.TempDir(), certs.Expired).Client(t), time.Hour
		client, err := api.NewClient(c)
		require.NoError(t, err)
		t.Cleanup(client.Close)
		return client
	}
	_, err := expired(n.https, n.https).FenceBroker(t.Context(), &ops.FenceBrokerRequest{})
	require.ErrorIs(t, err, api.ErrClientCertificate)
	require.NotErrorIs(t, err, &ops.Error{Code: ops.OutcomeUnknown})
	for _, err := range expired(n.https).Watch(t.Context(), 0) {
		require.ErrorIs(t, err, api.ErrClientCertificate)
	}
	_, err = expired(n.https, n.URL()).DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: "orders"})
	require.NoError(t, err, "one endpoint that refuses does not end a call")
	require.Positive(t, n.refusals(t, "expired_certificate"))
}

func (n *tlsNode) testNewCertificate(t *testing.T) {
	n.ca.Issue(filepath.Dir(n.own.CertFile), certs.Named("second"))
	client := http.Client{Transport: &http.Transport{TLSClientConfig: n.user.Client(t), ForceAttemptHTTP2: true}}
	defer client.CloseIdleConnections()
	resp, err := client.Get(n.https + "/livez")
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, 2, resp.ProtoMajor)
	require.Equal(t, "second", resp.TLS.PeerCertificates[0].Subject.CommonName)
}

func TestStatusWithoutALeaderUsesTheCertificates(t *testing.T) {
	t.Parallel()
	c, err := nodes.New(childBinary(t), t.TempDir(), "a", "b", "c")
	require.NoError(t, err)
	t.Cleanup(c.Close)
	https, err := loopback.FreeAddr()
	require.NoError(t, err)
	ca, a := certs.New(t), c.Nodes[0]
	own := ca.Issue(t.TempDir())
	require.NoError(t, a.Run("serve", "--node-id=a", "--data-dir="+filepath.Join(t.TempDir(), "data"),
		"--http-addr="+a.HTTPAddr, "--raft-addr="+a.RaftAddr,
		"--peers=a="+a.RaftAddr+",b="+c.Nodes[1].RaftAddr+",c="+c.Nodes[2].RaftAddr,
		"--https-addr="+https, "--tls.cert.file="+own.CertFile, "--tls.key.file="+own.KeyFile))
	require.Eventually(t, func() bool {
		return strings.Contains(cpnode(t, "cluster", "status", "-o=json", "--endpoints=https://"+https, "--ca-file="+ca.File).stdout,
			`"status"`)
	}, time.Minute, 10*time.Millisecond)
}
