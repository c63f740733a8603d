package server

import (
	"bytes"
	"log/slog"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/test/framework/certs"
)

func TestReloadRejectsTheNodesCAAsClientCA(t *testing.T) {
	nodes, clients := certs.New(t).Issue(t.TempDir()), certs.New(t).Issue(t.TempDir())
	c := DefaultConfig()
	c.TLS = TLS{CertFile: clients.CertFile, KeyFile: clients.KeyFile, ClientCAFile: clients.CAFile}
	c.Node.RaftTLS = peer.TLSFiles{CertFile: nodes.CertFile, KeyFile: nodes.KeyFile, CAFile: nodes.CAFile}
	var log bytes.Buffer
	keys, err := c.watchTLS(slog.New(slog.NewTextHandler(&log, nil)), new(listeners).advertisedHosts)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(clients.CAFile, certs.Read(t, clients.CAFile, nodes.CAFile), 0o600))
	require.Len(t, keys[c.TLS.files()].Current().Authorities, 1)
	require.Contains(t, log.String(), "raft.tls.names")
}
