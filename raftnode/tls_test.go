package raftnode

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/test/framework/certs"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestClusterWithTLS(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		ca := certs.New(t)
		c := startCluster(t, func(c *Config) { c.RaftTLS = TLSFiles(ca.Issue(t.TempDir())) })
		createTopic(t, c.nodes[c.leader()])
		follower := c.nodes[c.followers()[0]]
		c.nodes[c.leader()].HandleForwarded(func(_ context.Context, payload []byte) []byte { return payload })
		for range 3 { // over one connection
			answer, err := follower.Forward(t.Context(), []byte("x"))
			require.NoError(t, err)
			require.Equal(t, "x", string(answer))
		}
		c.settled()

		// Certificates of another authority replace the first ones while nodes run.
		newer := certs.New(t)
		pem, err := os.ReadFile(newer.File)
		require.NoError(t, err)
		for i := range c.configs {
			newer.Issue(filepath.Dir(c.configs[i].RaftTLS.CertFile))
		}
		require.NoError(t, os.WriteFile(ca.File, pem, 0o600))
		down := c.followers()[0]
		c.stop(down)
		ready(t, c.start(down))
		c.settled()
	})
}

func TestClusterWithSecret(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCluster(t, func(c *Config) { c.RaftSecretFile = certs.SecretFile(t, certs.Secret) })
		createTopic(t, c.nodes[c.leader()])
		c.settled()
	})
}

func TestSecurityIsChecked(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		files := TLSFiles(certs.New(t).Issue(t.TempDir()))
		for _, c := range []struct {
			change func(*Config)
			says   string
		}{
			{func(c *Config) { c.RaftAddr = "0.0.0.0:0" }, "is not a loopback address"},
			{func(c *Config) { c.RaftAddr, c.Insecure = "0.0.0.0:0", true }, "RaftAdvertise: is required"},
			{func(c *Config) { c.RaftSecretFile = certs.SecretFile(t, "short") }, "at least 16 are required"},
			{func(c *Config) { c.RaftSecretFile = filepath.Join(t.TempDir(), "none") }, "no such file"},
			{func(c *Config) { c.RaftTLS.CAFile = "x" }, "must be set together"},
			{func(c *Config) { c.RaftTLSMode = "prefer" }, `RaftTLSMode: "prefer" must be`},
			{func(c *Config) { c.RaftTLSMode = peer.TLSDial }, "are required with RaftTLSMode"},
			{func(c *Config) { c.RaftTLS, c.RaftTLSMode, c.RaftAddr = files, peer.TLSDial, "0.0.0.0:0" },
				"also accepts plaintext connections"},
			{func(c *Config) { c.RaftTLS, c.RaftTLSNames = files, []string{""} }, "names must not be empty"},
			{func(c *Config) { c.RaftTLS, c.RaftTLSNames = files, []string{"other"} }, "none of them is in raft.tls.names"},
			{func(c *Config) { c.RaftTLS, c.ClientCAFile = files, files.CAFile }, "also signs client certificates"},
			{func(c *Config) { c.RaftTLS = TLSFiles{CertFile: "x", KeyFile: "x", CAFile: "x"} }, "no such file"},
		} {
			config := testConfig(t, "n1")
			c.change(&config)
			_, err := Open(config)
			require.ErrorContains(t, err, c.says)
		}
	})
}
