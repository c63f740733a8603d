package testbed

import (
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// FreeAddr returns a loopback address that nothing else will be given.
func (b *Bed) FreeAddr() string { return simtime.FreeAddr(b) }

// Listen occupies a free port until the test ends.
func (b *Bed) Listen() net.Listener { return simtime.Listen(b) }

// Dial opens a connection, which the caller must close.
func (b *Bed) Dial(addr string) (net.Conn, error) { return b.network.Dial(b.Context(), addr) }

// DialTLS opens a connection and completes its handshake. The server's name defaults to the host of addr.
func (b *Bed) DialTLS(ctx context.Context, addr string, config *tls.Config) (*tls.Conn, error) {
	raw, err := b.network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(addr) // it could be dialed
	config = config.Clone()
	config.ServerName = cmp.Or(config.ServerName, host)
	conn := tls.Client(raw, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = raw.Close() // the handshake's error says more
		return nil, err
	}
	return conn, nil
}

// Kafka returns a client of franz-go that bootstraps from an address.
func (b *Bed) Kafka(addr string, options ...kgo.Opt) *kgo.Client {
	b.Helper()
	defaults := []kgo.Opt{kgo.SeedBrokers(addr), kgo.Dialer(simtime.Dialer(b))}
	client, err := kgo.NewClient(append(defaults, options...)...)
	require.NoError(b, err)
	b.Cleanup(client.Close)
	return client
}

// KafkaTLS is an option of Kafka. It replaces kgo.DialTLSConfig, which cannot be combined with a dialer.
func (b *Bed) KafkaTLS(config *tls.Config) kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, _, addr string) (net.Conn, error) {
		conn, err := b.DialTLS(ctx, addr, config)
		if err != nil {
			return nil, err
		}
		return conn, nil
	})
}

// API returns a client of the control plane.
func (b *Bed) API(config api.ClientConfig) *api.Client {
	b.Helper()
	hostnet.Set(&config, b.network)
	client, err := api.NewClient(config)
	require.NoError(b, err)
	b.Cleanup(client.Close)
	return client
}

// Request sends an HTTP request, and returns the status and the body of its response. The header may include Host.
func (b *Bed) Request(method, url, body string, header map[string]string) (int, string) {
	b.Helper()
	request, err := http.NewRequestWithContext(b.Context(), method, url, strings.NewReader(body))
	require.NoError(b, err)
	for name, value := range header {
		request.Header.Set(name, value)
	}
	request.Host = cmp.Or(header["Host"], request.Host)
	response, err := b.HTTP.Do(request)
	require.NoError(b, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(b, err)
	return response.StatusCode, string(text)
}

// Get is Request for a GET without a header.
func (b *Bed) Get(url string) (status int, body string) {
	b.Helper()
	return b.Request(http.MethodGet, url, "", nil)
}
