package server

import (
	"context"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/hostnet"
)

func TestDialSelf(t *testing.T) {
	t.Parallel()
	own, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer own.Close()
	l := &listener{network: hostnet.System, advertised: own.Addr().String()}
	go func() {
		if conn, err := (countingListener{own, &l.accepted}).Accept(); err == nil {
			conn.Close()
		}
	}()
	require.NoError(t, l.dialSelf(t.Context()))

	other, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	l.advertised = other.Addr().String()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	require.ErrorIs(t, l.dialSelf(ctx), errLeadsElsewhere)
	require.NoError(t, other.Close())
	require.ErrorIs(t, l.dialSelf(t.Context()), syscall.ECONNREFUSED)
}
