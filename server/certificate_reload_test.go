package server_test

import (
	"crypto/x509"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/certs"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestReloadKeepsTheAdvertisedHosts(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		ca := certs.New(t)
		withoutAddress := func(c *x509.Certificate) { c.IPAddresses = nil }
		nodeDir := t.TempDir()
		brokerDir := t.TempDir()
		files := ca.Issue(nodeDir, withoutAddress)
		c := watchedConfig(t, newFlakyStore(objectstore.NewMemory(nil)))
		c.HTTPSAddr = "127.0.0.1:0"
		c.TLS = server.TLS{CertFile: files.CertFile, KeyFile: files.KeyFile}
		node := t.StartReadyNode(c)
		served := func(addr string) string {
			client := files.Client(t)
			client.ServerName = "localhost"
			client.Certificates = nil
			conn, err := t.DialTLS(t.Context(), addr, client)
			require.NoError(t, err)
			defer conn.Close()
			return conn.ConnectionState().PeerCertificates[0].Subject.CommonName
		}
		renew := func(dir, addr, name string, options ...func(*x509.Certificate)) string {
			ca.Issue(dir, append(options, certs.Named(name))...)
			return served(addr)
		}

		addr := node.Addresses().HTTPS.Listen
		require.Equal(t, "second", renew(nodeDir, addr, "second", withoutAddress), "the first one lacked the host too")
		require.Equal(t, "third", renew(nodeDir, addr, "third"))
		require.Equal(t, "third", renew(nodeDir, addr, "fourth", withoutAddress))
		awaitFinding(t, node, files.CertFile+" is not valid for 127.0.0.1")
		require.Equal(t, "third", renew(nodeDir, addr, "fifth", certs.Expired))
		awaitFinding(t, node, files.CertFile+" is only valid from")
		require.Equal(t, "sixth", renew(nodeDir, addr, "sixth"))
		awaitFinding(t, node, "")

		own := ca.Issue(brokerDir, certs.Named("first"))
		brokerConfig := t.BrokerConfig(c, node)
		brokerConfig.TLS = server.TLS{CertFile: own.CertFile, KeyFile: own.KeyFile}
		broker := t.StartBroker(brokerConfig)
		require.Equal(t, "first", renew(brokerDir, broker.Addresses().HTTPS.Listen, "second", withoutAddress))
		awaitFinding(t, node, own.CertFile+" is not valid for 127.0.0.1")
	})
}
