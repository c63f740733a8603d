package compression

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

// wire is a connection that reads what was written to it.
type wire struct {
	net.Conn
	sent bytes.Buffer
}

func (w *wire) Write(p []byte) (int, error) { return w.sent.Write(p) }
func (w *wire) Read(p []byte) (int, error)  { return w.sent.Read(p) }

func readerOf(sent []byte) *Conn {
	w := new(wire)
	w.sent.Write(sent)
	return NewConn(w, nil)
}

// encoded returns what a Conn sends for these writes.
func encoded(t testing.TB, writes ...[]byte) []byte {
	w := new(wire)
	conn := NewConn(w, new(Compressor))
	for _, p := range writes {
		n, err := conn.Write(p)
		require.NoError(t, err)
		require.Equal(t, len(p), n)
	}
	return w.sent.Bytes()
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}

var metadata = bytes.Repeat([]byte("topic_id partition byte_offset "), 10_000)

func TestConnDeliversWritesOfAnySize(t *testing.T) {
	writes := [][]byte{
		{1}, nil, metadata, randomBytes(3*blockBytes + 1), metadata[:blockBytes], randomBytes(blockBytes), metadata[:minBytes],
	}
	require.NoError(t, iotest.TestReader(readerOf(encoded(t, writes...)), slices.Concat(writes...)))
}

func TestConnCompressesMetadataBehindIncompressibleRecords(t *testing.T) {
	records := randomBytes(4 * maxWasted)
	overhead := len(encoded(t, records, metadata)) - len(records)
	require.Less(t, overhead, len(metadata)/100)
}

// A sender takes a failed write as proof that its request was not executed.
func TestTruncatedConnNeverDeliversTheWholeWrite(t *testing.T) {
	for _, content := range [][]byte{metadata[:2000], randomBytes(2000)} {
		sent := encoded(t, content)
		for length := 1; length < len(sent); length++ {
			received, err := io.ReadAll(readerOf(sent[:length]))
			require.ErrorIs(t, err, io.ErrUnexpectedEOF)
			require.Less(t, len(received), len(content))
		}
	}
}

func TestConnRejectsInvalidBlocks(t *testing.T) {
	tooLarge, _ := new(Compressor).Compress(metadata[:2*blockBytes])
	flipped := encoded(t, metadata[:2000])
	flipped[len(flipped)-1] ^= 1
	for name, sent := range map[string][]byte{
		"unknown encoding":           {2, 0, 0, 1, 0},
		"empty":                      {encodingPlain, 0, 0, 0},
		"too long":                   {encodingZstd, 1, 0, 1},
		"too long when decompressed": slices.Concat([]byte{encodingZstd, 0, 0, byte(len(tooLarge))}, tooLarge),
		"wrong checksum":             flipped,
	} {
		conn := readerOf(slices.Concat(sent, encoded(t, []byte("next"))))
		for range 2 { // the next block must not be read either
			n, err := conn.Read(make([]byte, 10))
			require.ErrorContains(t, err, "invalid block", name)
			require.Zero(t, n, name)
		}
	}
}

func TestBlocksKeepTheirFormat(t *testing.T) {
	require.Equal(t, []byte("\x00\x00\x00\x02ok"), encoded(t, []byte("ok")))
	compressed := encoded(t, metadata[:2000])
	require.Equal(t, []byte{1, 0, 0, byte(len(compressed) - 4), 0x28, 0xb5, 0x2f, 0xfd}, compressed[:8])
}

func FuzzConn(f *testing.F) {
	f.Add(encoded(f, []byte("small"), metadata[:2000]))
	f.Fuzz(func(t *testing.T, data []byte) {
		received, err := io.ReadAll(readerOf(data))
		require.LessOrEqual(t, len(received), len(data)*blockBytes/blockHeadBytes, err)
		received, err = io.ReadAll(readerOf(encoded(t, data)))
		require.NoError(t, err)
		require.True(t, bytes.Equal(data, received))
	})
}

func BenchmarkConn(b *testing.B) {
	for name, content := range map[string][]byte{"records": randomBytes(blockBytes), "one record": randomBytes(1200)} {
		b.Run(name, func(b *testing.B) {
			conn := NewConn(new(wire), new(Compressor))
			received := make([]byte, len(content))
			b.SetBytes(int64(len(content)))
			for b.Loop() {
				_, _ = conn.Write(content)
				_, _ = io.ReadFull(conn, received)
			}
		})
	}
}
