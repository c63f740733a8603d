package peer

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/keyfiles"
	"github.com/cpnode/cpnode/test/framework/certs"
)

// openPort is a raft port that lets in whoever proves what it must, and echoes frames.
func openPort(t *testing.T, id string, files TLSFiles, secretFile string) *Network {
	t.Helper()
	return openPortWith(t, id, SecurityConfig{TLS: files, SecretFile: secretFile})
}

func openPortWith(t *testing.T, id string, config SecurityConfig) *Network {
	t.Helper()
	logger := slog.New(slog.DiscardHandler)
	security, err := config.Open(logger)
	require.NoError(t, err)
	var nw *Network
	nw, err = Listen("127.0.0.1:0", Options{
		Security: security, Logger: logger,
		Self:  func() Party { return Party{Cluster: ClusterID{1}, NodeID: id, Addr: nw.Addr()} },
		Judge: func(Kind, *Hello) Verdict { return Accepted },
	})
	require.NoError(t, err)
	nw.Handle(KindControl, echo)
	nw.Handle(KindForward, echo)
	nw.Handle(KindRaft, echo)
	nw.Start()
	t.Cleanup(func() { require.NoError(t, nw.Close()) })
	return nw
}

// echo sends each frame back.
func echo(conn net.Conn, _ Party) {
	for {
		frame, err := ReadFrame(conn, 1<<20)
		if err != nil || WriteFrame(conn, frame) != nil {
			return
		}
	}
}

func TestWhoIsNotLetIn(t *testing.T) {
	t.Parallel()
	ca, other := certs.New(t), certs.New(t)
	plain := openPort(t, "plain", TLSFiles{}, "")
	secret := openPort(t, "secret", TLSFiles{}, certs.SecretFile(t, certs.Secret))
	wrong := openPort(t, "wrong", TLSFiles{}, certs.SecretFile(t, certs.Secret+"!"))
	tls := openPort(t, "tls", TLSFiles(ca.Issue(t.TempDir())), "")
	foreign := openPort(t, "foreign", TLSFiles(other.Issue(t.TempDir())), "")
	for _, c := range []struct {
		from, to *Network
		says     string
	}{
		{plain, secret, "has a shared secret, this node has none"},
		{secret, plain, "has no shared secret, this node has one"},
		{wrong, secret, "the shared secrets differ"},
		{plain, tls, "it uses TLS, this node does not"},
		{secret, tls, "it uses TLS, this node does not"},
		{tls, plain, "TLS: this node uses it, the other side does not"},
		{foreign, tls, "certificate"},
	} {
		self := c.from.options.Self()
		_, _, err := c.from.Dial(t.Context(), c.to.Addr(), KindControl, "")
		require.ErrorContains(t, err, c.says, "%s to %s", self.NodeID, c.to.options.Self().NodeID)
		require.Empty(t, c.to.Heard(self.ServerID()), "nothing that it said is believed")
	}
}

// impostor dials a node and goes through the hello by hand.
type impostor struct {
	net.Conn
	helloFrame, answerFrame []byte
	said                    helloResponse
}

func greetAs(t *testing.T, to *Network, nonce []byte) *impostor {
	t.Helper()
	conn, err := net.Dial("tcp", to.Addr())
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(10*time.Second)))
	i := &impostor{Conn: conn}
	mine := Hello{Party: to.options.Self()}
	mine.NodeID, mine.Nonce = "impostor", nonce
	i.helloFrame, err = writeGreeting(conn, []byte{byte(KindControl), networkVersion}, mine)
	require.NoError(t, err)
	i.answerFrame, err = readHelloResponse(conn, &i.said)
	require.NoError(t, err)
	return i
}

// Who knows the secret proves it anew on each connection, in its own role.
func TestProofsAreOfNoUseElsewhere(t *testing.T) {
	t.Parallel()
	n := openPort(t, "n1", TLSFiles{}, certs.SecretFile(t, certs.Secret))
	ends := func(i *impostor, proof []byte) {
		t.Helper()
		_, err := i.Write(proof)
		require.NoError(t, err)
		_ = WriteFrame(i, []byte(`anything`))
		_, err = ReadFrame(i, 1024)
		require.Error(t, err)
	}
	first := greetAs(t, n, newNonce())
	mirrored := make([]byte, 32)
	_, err := io.ReadFull(first, mirrored)
	require.NoError(t, err)
	require.Equal(t, mac([]byte(certs.Secret), macAcceptor, first.helloFrame, first.answerFrame), mirrored)
	ends(first, mirrored)

	good := greetAs(t, n, newNonce())
	_, err = io.ReadFull(good, mirrored)
	require.NoError(t, err)
	proof := mac([]byte(certs.Secret), macDialer, good.helloFrame, good.answerFrame)
	replay := greetAs(t, n, newNonce())
	_, err = io.ReadFull(replay, mirrored)
	require.NoError(t, err)
	ends(replay, proof)
	_, err = good.Write(proof)
	require.NoError(t, err)
	require.NoError(t, WriteFrame(good, []byte(`anything`)))
	_, err = ReadFrame(good, 1024)
	require.NoError(t, err)
}

// Keys that are of no use are said, and the old ones go on until there are better.
func TestWrongKeysDoNotReplaceGoodOnes(t *testing.T) {
	t.Parallel()
	path := certs.SecretFile(t, certs.Secret)
	var log bytes.Buffer
	s, err := NewSecurity(TLSFiles{}, path, slog.New(slog.NewTextHandler(&log, nil)))
	require.NoError(t, err)
	for i, c := range []struct{ file, used, says string }{
		{"short", certs.Secret, "at least 16 are required"},
		{"another long secret", "another long secret", ""},
	} {
		log.Reset()
		require.NoError(t, os.WriteFile(path, []byte(c.file), 0o600))
		require.NoError(t, os.Chtimes(path, time.Time{}, time.Now().Add(time.Duration(i+1)*time.Minute)))
		secret := s.sharedSecret(nil)
		require.Equal(t, c.used, string(secret))
		require.Contains(t, log.String(), c.says)
	}
	require.NoError(t, os.Remove(path))
	secret := s.sharedSecret(nil)
	require.Equal(t, "another long secret", string(secret))
	require.Contains(t, log.String(), "no such file")
}

// Connections that never say who they are cost little, and not for long.
func TestSlowStrangers(t *testing.T) {
	t.Parallel()
	n := openPort(t, "n1", TLSFiles{}, "")
	dial := func() net.Conn {
		conn, err := net.Dial("tcp", n.Addr())
		require.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	first := dial()
	// The first are cut off while the last still come where the machine is slow, so they come
	// until one finds the door shut.
	for refused := false; !refused; {
		for len(n.handshakes) < maxPendingHandshakes {
			_, _ = dial().Write([]byte{byte(KindControl)}) // one too many is cut off at once
		}
		late := dial()
		require.NoError(t, late.SetReadDeadline(time.Now().Add(helloTimeout/5)))
		_, err := late.Read(make([]byte, 1))
		refused = !errors.Is(err, os.ErrDeadlineExceeded)
	}
	require.Eventually(t, func() bool { return len(n.handshakes) == 0 }, time.Minute, 2*time.Millisecond, "they are cut off")
	conn, _, err := n.Dial(t.Context(), n.Addr(), KindControl, "")
	require.NoError(t, err)
	require.NoError(t, conn.Close())
	_, err = readGreeting(first, nil, new(helloResponse))
	require.ErrorContains(t, err, "EOF")
}

func TestSecretFileWithByteOrderMark(t *testing.T) {
	t.Parallel()
	const marked = "\ufeff" + certs.Secret
	clean := openPort(t, "clean", TLSFiles{}, certs.SecretFile(t, certs.Secret))
	saved := openPort(t, "saved", TLSFiles{}, certs.SecretFile(t, marked+"\r\n"))
	dial := func(from *Network, to string) {
		conn, _, err := from.Dial(t.Context(), to, KindControl, "")
		require.NoError(t, err)
		defer conn.Close()
		require.NoError(t, WriteFrame(conn, []byte("echo")))
		_, err = ReadFrame(conn, 1024)
		require.NoError(t, err)
	}
	dial(clean, saved.Addr())
	dial(saved, clean.Addr())

	_, err := NewSecurity(TLSFiles{}, certs.SecretFile(t, "\ufeff\r\n"), slog.New(slog.DiscardHandler))
	require.ErrorContains(t, err, "is empty")
}

func TestCertificateOfAnUnknownAuthorityDoesNotReplaceAGoodOne(t *testing.T) {
	t.Parallel()
	old, next := certs.New(t).Issue(t.TempDir()), certs.New(t).Issue(t.TempDir())
	var log bytes.Buffer
	s, err := NewSecurity(TLSFiles(old), "", slog.New(slog.NewTextHandler(&log, nil)))
	require.NoError(t, err)
	before := s.keys.Current()

	require.NoError(t, os.WriteFile(old.CertFile, certs.Read(t, next.CertFile), 0o600))
	require.NoError(t, os.WriteFile(old.KeyFile, certs.Read(t, next.KeyFile), 0o600))
	require.Same(t, before, s.keys.Current())
	require.Contains(t, log.String(), "first put both into that file")
	onDisk, err := keyfiles.Files(old).Read()
	require.NoError(t, err)
	require.False(t, onDisk.SignedByOwnAuthority())
	require.True(t, before.SignedByOwnAuthority())

	require.NoError(t, os.WriteFile(old.CAFile, certs.Read(t, old.CAFile, next.CAFile), 0o600))
	require.False(t, before.Chain[0].Equal(s.keys.Current().Chain[0]))
}
