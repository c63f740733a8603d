package memory

import (
	"crypto/rand"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestReadAheadTakesSpareMemoryAndKeepsTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 16 * readAheadChunk
		pool := NewPool(limit)
		sent := make([]byte, 2*limit)
		_, _ = rand.Read(sent)
		source, client := io.Pipe()
		var written atomic.Int64
		go func() {
			for at := 0; at < len(sent); at += readAheadChunk {
				n, _ := client.Write(sent[at : at+readAheadChunk])
				written.Add(int64(n))
			}
			_ = client.Close()
		}()
		r := pool.NewReadAhead(source)
		var received []byte
		for part := make([]byte, 100_000); ; {
			r.Start()
			synctest.Wait()
			r.Stop()
			require.LessOrEqual(t, pool.Held(), int64(limit/2))
			require.GreaterOrEqual(t, written.Load(), int64(min(len(received)+limit/4, len(sent))))
			n, err := io.ReadFull(r, part)
			received = append(received, part[:n]...)
			if err != nil {
				break
			}
		}
		require.Equal(t, sent, received)
		require.Zero(t, pool.Held())
	})
}
