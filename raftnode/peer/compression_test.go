package peer

import (
	"bytes"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/certs"
)

var commitMetadata = bytes.Repeat([]byte("topic_id partition byte_offset "), 10_000)

func requireEcho(t *testing.T, conn net.Conn) {
	t.Helper()
	require.NoError(t, WriteFrame(conn, commitMetadata))
	frame, err := ReadFrame(conn, len(commitMetadata))
	require.NoError(t, err)
	require.Equal(t, commitMetadata, frame)
}

func TestConnectionsWithCommitsAreCompressed(t *testing.T) {
	t.Parallel()
	ca := certs.New(t)
	for _, files := range []TLSFiles{{}, TLSFiles(ca.Issue(t.TempDir()))} {
		for kind, isCompressed := range map[Kind]bool{KindRaft: true, KindForward: true, KindControl: false} {
			from := openPort(t, "n1", files, "")
			to := openPort(t, "n2", files, "")
			conn, _, err := from.Dial(t.Context(), to.Addr(), kind, "")
			require.NoError(t, err)
			defer conn.Close()
			requireEcho(t, conn)
			require.True(t, isAlive(conn), "a pool can reuse the connection")
			exchanged := from.BytesByNode()["n2"]
			if isCompressed {
				require.Less(t, exchanged, int64(len(commitMetadata)/10))
			} else {
				require.Greater(t, exchanged, int64(2*len(commitMetadata)))
			}
			require.Empty(t, to.BytesByNode(), "only the dialer counts a connection")
		}
	}
}

func TestDialerOfAnEarlierReleaseGetsNoCompression(t *testing.T) {
	t.Parallel()
	to := openPort(t, "n2", TLSFiles{}, "")
	conn, err := net.Dial("tcp", to.Addr())
	require.NoError(t, err)
	defer conn.Close()
	_, err = writeGreeting(conn, []byte{byte(KindRaft), networkVersion}, to.options.Self())
	require.NoError(t, err)
	_, err = readHelloResponse(conn, new(helloResponse))
	require.NoError(t, err)
	requireEcho(t, conn)
}

func TestAcceptorOfAnEarlierReleaseGetsNoCompression(t *testing.T) {
	t.Parallel()
	from := openPort(t, "n1", TLSFiles{}, "")
	earlier, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer earlier.Close()
	go func() {
		conn, err := earlier.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		// After an error here, the dial fails.
		_, _ = io.CopyN(io.Discard, conn, 2)
		_, _ = readGreeting(conn, nil, new(Party))
		_, _ = writeGreeting(conn, nil, from.options.Self())
		echo(conn, Party{})
	}()
	conn, _, err := from.Dial(t.Context(), earlier.Addr().String(), KindRaft, "")
	require.NoError(t, err)
	defer conn.Close()
	requireEcho(t, conn)
}
