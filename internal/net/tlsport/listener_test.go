package tlsport

import (
	"bytes"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/connlimit"
	"github.com/cpnode/cpnode/internal/net/keyfiles"
	"github.com/cpnode/cpnode/test/framework/certs"
)

type testPort struct {
	net.Listener
	files    certs.Files
	refusals *Refusals
	log      bytes.Buffer // read after Close
}

func openPort(t *testing.T, places int) *testPort {
	p := &testPort{files: certs.New(t).Issue(t.TempDir())}
	logger := slog.New(slog.NewTextHandler(&p.log, nil))
	keys, err := keyfiles.Files(p.files).Watch("the port", logger, nil)
	require.NoError(t, err)
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	p.refusals = NewRefusals("test", logger, prometheus.NewRegistry())
	p.refusals.lines.For = time.Hour
	p.Listener = Listen(connlimit.New(tcp, places, func() {}),
		Config{Keys: keys, ClientAuth: tls.VerifyClientCertIfGiven, Refusals: p.refusals})
	t.Cleanup(func() { p.Close() })
	return p
}

func (p *testPort) dial(t *testing.T) net.Conn {
	conn, err := net.Dial("tcp", p.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(30*time.Second)))
	return conn
}

func (p *testPort) dialTLS(t *testing.T, config *tls.Config) net.Conn {
	config.ServerName = "localhost"
	conn := tls.Client(p.dial(t), config)
	require.NoError(t, conn.Handshake())
	return conn
}

// connect returns the server's side.
func (p *testPort) connect(t *testing.T, config *tls.Config) *tls.Conn {
	p.dialTLS(t, config)
	conn, err := p.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn.(*tls.Conn)
}

func TestSilentClientMakesRoomAndBusyOneDoesNot(t *testing.T) {
	p := openPort(t, 2)
	busy := p.connect(t, p.files.Client(t))
	connlimit.Busy(busy, true)
	silent := p.dial(t)
	p.connect(t, p.files.Client(t))
	_, err := busy.Write([]byte("answer"))
	require.NoError(t, err)
	_, err = silent.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
	require.NoError(t, p.Close())
	require.Empty(t, p.log.String(), "who says nothing is not refused")
}

func TestAuthorityOfClientsIsReplaced(t *testing.T) {
	p, next := openPort(t, 10), certs.New(t).Issue(t.TempDir())
	old, newer, anonymous := p.files.Client(t), next.Client(t), certs.Files{CAFile: p.files.CAFile}.Client(t)
	newer.RootCAs = old.RootCAs
	require.NotEmpty(t, p.connect(t, old).ConnectionState().VerifiedChains)
	require.NoError(t, os.WriteFile(p.files.CAFile, certs.Read(t, next.CAFile), 0o600))
	_, err := p.dialTLS(t, old).Read(make([]byte, 1))
	require.ErrorContains(t, err, "unknown certificate authority")
	require.NotEmpty(t, p.connect(t, newer).ConnectionState().VerifiedChains)
	require.Empty(t, p.connect(t, anonymous).ConnectionState().PeerCertificates)
}

func TestEachRefusalIsCountedAndOneIsLogged(t *testing.T) {
	p := openPort(t, 10)
	for request, want := range map[string]string{"GET / HTTP/1.1\r\n\r\n": useHTTPS, "\x00\x00\x00\x0a\x00\x12\x00\x00": ""} {
		conn := p.dial(t)
		_, err := io.WriteString(conn, request)
		require.NoError(t, err)
		answer, err := io.ReadAll(conn)
		require.NoError(t, err)
		require.Equal(t, want, string(answer))
	}
	require.NoError(t, p.Close())
	require.EqualValues(t, 2, testutil.ToFloat64(p.refusals.counted.WithLabelValues(missingTLS.label)))
	require.Equal(t, 1, strings.Count(p.log.String(), missingTLS.text))
}
