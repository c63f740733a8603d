package clientconn

import (
	"bufio"
	"encoding/binary"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/internal/memory"
)

// framing reads one frame from each of some clients, and releases it.
type framing struct {
	t      *testing.T
	pool   *memory.Pool
	errors chan error
}

func newFraming(t *testing.T, memoryBytes int64) *framing {
	return &framing{t, memory.NewPool(memoryBytes), make(chan error, 100)}
}

// send announces a Produce of so many bytes, and returns when the broker has read the first ones of it.
func (f *framing) send(announced, sent int) {
	client, conn := net.Pipe()
	f.t.Cleanup(func() { client.Close() })
	go func() {
		_, lease, err := New(conn, &stubHandler{}, testConfig(f.pool)).readFrame(f.t.Context(), bufio.NewReader(conn))
		lease.Release()
		f.errors <- err
	}()
	_, err := client.Write(append(binary.BigEndian.AppendUint32(nil, uint32(announced)), make([]byte, sent)...))
	require.NoError(f.t, err)
	synctest.Wait()
}

func TestMemoryIsTakenAsBytesArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFraming(t, 256*mebibyte)
		began := time.Now()
		for range 3 {
			f.send(100*mebibyte, 100_000)
		}
		require.Less(t, f.pool.Held(), int64(3*2*100_000))
		f.send(9*mebibyte, 9*mebibyte)
		require.NoError(t, <-f.errors)
		require.Zero(t, time.Since(began), "nobody waited")
		for range 3 {
			require.ErrorContains(t, <-f.errors, "did not arrive within 1m0s")
		}
		require.Zero(t, f.pool.Held())
	})
}

func TestStalledRequestGivesWayToOneThatWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFraming(t, 2*mebibyte)
		began := time.Now()
		f.send(2*mebibyte, 2*mebibyte-1)
		f.send(2*mebibyte, 2*mebibyte)
		require.ErrorContains(t, <-f.errors, "did not arrive within")
		require.NoError(t, <-f.errors)
		require.Equal(t, contendedChunkTime, time.Since(began))
	})
}
