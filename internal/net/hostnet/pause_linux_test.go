package hostnet

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/loopback"
)

func TestAPausedListenerRefusesConnectionsAndKeepsItsPort(t *testing.T) {
	t.Parallel()
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	l, err := System.Listen(addr)
	require.NoError(t, err)
	defer l.Close()
	resume, err := l.Pause()
	require.NoError(t, err)
	_, err = net.Dial("tcp", addr)
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
	_, err = net.Listen("tcp", addr)
	require.ErrorIs(t, err, syscall.EADDRINUSE)

	require.NoError(t, resume())
	client, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	defer client.Close()
	accepted, err := l.Accept()
	require.NoError(t, err)
	require.NoError(t, accepted.Close())
}
