package hostnet

import (
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOneListenerServesBothLoopbacks(t *testing.T) {
	t.Parallel()
	probe, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skip("this machine has no IPv6 loopback address")
	}
	require.NoError(t, probe.Close())
	l, err := BothLoopbacks.Listen("127.0.0.1:0")
	require.NoError(t, err)
	_, port, _ := net.SplitHostPort(l.Addr().String())

	require.NoError(t, l.SetDeadline(time.Now()))
	_, err = l.Accept()
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.NoError(t, l.SetDeadline(time.Time{}))

	for _, host := range []string{"::1", "127.0.0.1"} {
		client, err := net.Dial("tcp", net.JoinHostPort(host, port))
		require.NoError(t, err)
		served, err := l.Accept()
		require.NoError(t, err)
		require.Equal(t, client.LocalAddr().String(), served.RemoteAddr().String())
		client.Close()
		served.Close()
	}
	require.NoError(t, l.Close())
	_, err = l.Accept()
	require.ErrorIs(t, err, net.ErrClosed)
}
