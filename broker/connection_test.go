package broker

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/internal/memory"
	"github.com/cpnode/cpnode/internal/connlimit"
)

// At a port that is full, a client makes room for another one only once its request is answered.
func TestConnectionStaysUntilItsRequestIsAnswered(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	port, accepted := connlimit.New(l, 1, func() {}), make(chan net.Conn, 2)
	t.Cleanup(func() { port.Close() })
	dial := func() net.Conn {
		client, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { client.Close() })
		go func() {
			if conn, err := port.Accept(); err == nil {
				accepted <- conn
			}
		}()
		return client
	}
	first := dial()
	b := &Broker{config: DefaultConfig()}
	b.memory = memory.NewPool(b.config.MemoryBytes)
	c := newConnection(b, <-accepted)
	_, err = first.Write(append(binary.BigEndian.AppendUint32(nil, requestHeaderBytes), make([]byte, requestHeaderBytes)...))
	require.NoError(t, err)
	_, lease, err := c.frame(t.Context(), bufio.NewReader(c.conn))
	require.NoError(t, err)

	dial()
	require.NoError(t, first.SetReadDeadline(time.Now().Add(1500*time.Millisecond))) // when it would have gone
	_, err = first.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.Empty(t, accepted)

	c.responses <- &pendingResponse{lease: lease}
	close(c.responses)
	c.write()
	require.NoError(t, (<-accepted).Close())
	require.NoError(t, first.SetReadDeadline(time.Time{}))
	_, err = first.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
}
