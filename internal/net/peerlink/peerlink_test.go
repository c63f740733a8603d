package peerlink

import (
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// listen accepts one link from the trusted key, and sends its greeting back through it.
func listen(t *testing.T, own, trusted *Key) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		io.CopyN(io.Discard, conn, int64(len(Preface)))
		var greeting string
		link, err := own.Accept(t.Context(), conn, func(public string) bool { return public == trusted.Public }, &greeting)
		if err == nil {
			io.WriteString(link, greeting)
			link.Close()
		}
	}()
	return l.Addr().String()
}

func TestBothSidesProveTheirKeys(t *testing.T) {
	a, b, stranger := NewKey(), NewKey(), NewKey()
	link, err := a.Dial(t.Context(), listen(t, b, a), b.Public, "not UTF-8: \xff")
	require.NoError(t, err)
	defer link.Close()
	echo, err := io.ReadAll(link)
	require.NoError(t, err)
	require.Equal(t, "not UTF-8: \xff", string(echo))

	_, err = stranger.Dial(t.Context(), listen(t, b, a), b.Public, "")
	require.Error(t, err, "the listener does not know the dialer")
	_, err = a.Dial(t.Context(), listen(t, stranger, a), b.Public, "")
	require.ErrorIs(t, err, errUnknownKey, "another process has the address")
}
