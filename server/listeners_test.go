package server_test

import (
	"crypto/tls"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/certs"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// dial returns a connection to one address, which follows no metadata.
func dial(t *testbed.Bed, addr string, opts ...kgo.Opt) *kgo.Broker {
	return t.Kafka(addr, append(opts, kgo.RequestRetries(0))...).SeedBrokers()[0]
}

// awaitAdvertised waits until every kind of response names these brokers and no others.
func awaitAdvertised(t *testbed.Bed, at *kgo.Broker, want ...string) {
	t.Helper()
	ctx := t.Context()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, at)
		require.NoError(t, err)
		cluster, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(ctx, at)
		require.NoError(t, err)
		require.Len(t, cluster.Brokers, len(metadata.Brokers))
		var listed []string
		for i, b := range metadata.Brokers {
			listed = append(listed, fmt.Sprintf("%s:%d", b.Host, b.Port))
			require.Equal(t, listed[i], fmt.Sprintf("%s:%d", cluster.Brokers[i].Host, cluster.Brokers[i].Port))
		}
		require.ElementsMatch(t, want, listed)
		found, err := (&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{want[0]}}).RequestWith(ctx, at)
		require.NoError(t, err)
		require.Contains(t, want, fmt.Sprintf("%s:%d", found.Coordinators[0].Host, found.Coordinators[0].Port))
	}, 30*time.Second, 20*time.Millisecond)
}

func TestNamedListeners(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		keys, c := certs.New(t).Issue(t.TempDir()), t.NodeConfig()
		c.TLS = server.TLS{CertFile: keys.CertFile, KeyFile: keys.KeyFile, ClientCAFile: keys.CAFile}
		c.TLS.ClientAuth = server.ClientAuthRequested
		c.KafkaProtocolMap = "inside:PLAINTEXT, OPEN:PLAINTEXT, SECURE:SSL, LOGIN:SASL_SSL, CONTROLLER:PLAINTEXT"
		b := server.BrokerConfig{Config: c}
		c.KafkaListeners = "INSIDE://127.0.0.1:0,SECURE://127.0.0.1:0,LOGIN://127.0.0.1:0,OPEN://:0"
		c.KafkaAdvertisedListeners = "inside://localhost:0"
		node := t.StartReadyNode(c)
		b.KafkaAddr, b.KafkaListeners = "", "INSIDE://127.0.0.1:0"
		b.ControlPlane = api.DefaultClientConfig(testbed.URL(node))
		other := t.StartReadyBroker(b)
		require.Len(t, other.KafkaListeners(), 1, "named listeners replace the default one")
		all, otherInside := node.KafkaListeners(), other.KafkaListeners()[0]
		plain, inside, secure, login, open := all[0], all[1], all[2], all[3], all[4]
		require.Regexp(t, `^localhost:[1-9]`, inside.Advertised)

		withTLS := t.KafkaTLS(keys.Client(t))
		awaitAdvertised(t, dial(t, inside.Listen), inside.Advertised, otherInside.Advertised)
		awaitAdvertised(t, dial(t, otherInside.Listen), inside.Advertised, otherInside.Advertised)
		awaitAdvertised(t, dial(t, plain.Listen), plain.Advertised)
		awaitAdvertised(t, dial(t, secure.Listen, withTLS), secure.Advertised)

		_, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), dial(t, open.Advertised))
		require.Error(t, err, "a listener beyond loopback requires a login")
		_, err = kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), dial(t, login.Listen, withTLS))
		require.Error(t, err, "a SASL listener requires a login, also on loopback and with a certificate")
		credentials, err := access.Credentials("a long password")
		require.NoError(t, err)
		_, err = node.Plane().PutUser(t.Context(), &ops.PutUserRequest{Name: "ada", Role: ops.RoleAdmin, Credentials: credentials})
		require.NoError(t, err)
		asAda := kgo.SASL(scram.Auth{User: "ada", Pass: "a long password"}.AsSha256Mechanism())
		awaitAdvertised(t, dial(t, login.Listen, withTLS, asAda), login.Advertised)
		awaitAdvertised(t, dial(t, open.Advertised, asAda), open.Advertised)
	})
}

func TestListenersAreChecked(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		for want, keys := range map[string][3]string{
			`listeners: "127.0.0.1:1" is not NAME://host:port`: {"127.0.0.1:1"},
			`listeners: "A://:70000" is not`:                   {"A://:70000"},
			"listeners: A appears twice":                       {"A://:1,a://:2"},
			"A and B both listen on :1":                        {"A://:1,B://:1"},
			"PLAINTEXT is the listener of kafka.listen.addr":   {"PLAINTEXT://:1"},
			"the listener A has no security protocol":          {"A://:1"},
			`"A:TLS" is not NAME:PROTOCOL`:                     {"A://:1", "", "A:TLS"},
			"a listener named SSL cannot use PLAINTEXT":        {"SSL://:1", "", "SSL:PLAINTEXT"},
			"tls.cert.file, tls.key.file: are required":        {"SASL_SSL://:1"},
			"advertised.listeners: there is no listener B":     {"", "B://b:1"},
			"clients cannot connect to 0.0.0.0:1":              {"", "PLAINTEXT://0.0.0.0:1"},
		} {
			c := t.NodeConfig()
			c.KafkaListeners, c.KafkaAdvertisedListeners, c.KafkaProtocolMap = keys[0], keys[1], keys[2]
			require.ErrorContains(t, c.Validate(), want)
		}
	})
}

func TestListenersHaveTheirOwnCertificates(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		inner, outer, c := certs.New(t), certs.New(t), t.NodeConfig()
		shared, own := inner.Issue(t.TempDir()), outer.Issue(t.TempDir())
		c.KafkaListeners, c.KafkaProtocolMap = "IN://127.0.0.1:0,OUT://127.0.0.1:0,OPEN://127.0.0.1:0", "IN:SSL,OUT:SSL,OPEN:SSL"
		c.TLS = server.TLS{CertFile: shared.CertFile, KeyFile: shared.KeyFile, ClientCAFile: inner.File}
		c.TLS.ClientAuth = server.ClientAuthRequired
		c.ListenerTLS = server.ListenerTLS{
			CertFiles: "out=" + own.CertFile, KeyFiles: "OUT=" + own.KeyFile, ClientCAFiles: "OUT=" + outer.File, ClientAuth: "OPEN:none",
		}
		c.PrincipalRules, c.SuperUsers = `RULE:^CN=(\w+)\.apps$/$1/L`, "User:ada"
		all := t.StartReadyNode(c).KafkaListeners()
		in, out, open := all[1].Listen, all[2].Listen, all[3].Listen

		// describe needs a permission on the cluster. Without an issuer the client has no certificate.
		describe := func(addr string, trusted certs.Files, issuer *certs.Authority, name string) error {
			config := &tls.Config{RootCAs: trusted.Client(t).RootCAs}
			if issuer != nil {
				presented := issuer.Issue(t.TempDir(), certs.Named(name)).Client(t).Certificates[0]
				config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &presented, nil }
			}
			response, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(t.Context(), dial(t, addr, t.KafkaTLS(config)))
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(response.ErrorCode)
		}
		require.NoError(t, describe(in, shared, inner, "Ada.apps"))
		require.NoError(t, describe(out, own, outer, "Ada.apps"))
		require.NoError(t, describe(open, shared, nil, ""))
		require.ErrorIs(t, describe(out, own, outer, "Bob.apps"), kerr.ClusterAuthorizationFailed)
		require.Error(t, describe(out, own, outer, "ada"), "a subject that no rule matches is neither a user nor anonymous")
		require.Error(t, describe(in, shared, outer, "Ada.apps"), "each listener trusts its own CA alone")
		require.Error(t, describe(out, own, inner, "Ada.apps"), "each listener trusts its own CA alone")
		require.Error(t, describe(in, shared, nil, ""))
	})
}

func TestTLSOfListenersIsChecked(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		for says, own := range map[string]server.ListenerTLS{
			`no listener "SECRE" with SSL`:            {ClientAuth: "SECRE=required"},
			`no listener "PLAINTEXT" with SSL`:        {ClientAuth: "PLAINTEXT=required"},
			`"required" is not NAME=VALUE`:            {ClientAuth: "required"},
			`"yes" of SECURE is not none`:             {ClientAuth: "SECURE=yes"},
			"SECURE appears twice":                    {ClientAuth: "SECURE=required,secure=none"},
			"SECURE needs CAs":                        {ClientAuth: "SECURE=required"},
			"name SECURE in both or neither":          {CertFiles: "SECURE=a.pem"},
			"listener.tls.client.ca.file.map: there ": {ClientCAFiles: "OTHER=ca.pem"},
		} {
			c := t.NodeConfig()
			c.KafkaListeners, c.KafkaProtocolMap = "SECURE://127.0.0.1:0", "SECURE:SSL"
			c.TLS.CertFile, c.TLS.KeyFile, c.ListenerTLS = "node.pem", "node.key", own
			require.ErrorContains(t, c.Validate(), says)
		}
	})
}
