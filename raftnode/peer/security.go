package peer

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/internal/net/keyfiles"
)

// TLSFiles names the PEM files of the raft port. They are reloaded when they change.
type TLSFiles struct {
	CertFile, KeyFile string // this node's certificate, for server and client use, and its key
	CAFile            string // the CA that signs every node's certificate
}

// These modes are the steps by which a running cluster migrates to TLS. A node can communicate with nodes that are one
// step ahead or behind; having no certificate is the step before the first. No node falls back to plaintext when TLS
// fails.
const (
	TLSAccept  = "accept"  // accepts TLS and plaintext, and dials in plaintext
	TLSDial    = "dial"    // accepts TLS and plaintext, and dials with TLS
	TLSRequire = "require" // accepts and dials only TLS
)

// SecurityConfig configures the authentication of the raft port.
type SecurityConfig struct {
	TLS TLSFiles
	// Mode is TLSAccept or TLSDial; any other value means TLSRequire. It has no effect without TLS.
	Mode string
	// Names lists the names of which a node's certificate must have one. If it is empty, any certificate signed by the
	// CA is accepted as a node's.
	Names []string
	// ClientCAFile holds the CAs of client certificates, if any. Unless Names is set, they must be unrelated to the
	// nodes' CAs.
	ClientCAFile string
	// SecretFile holds the shared secret that authenticates plaintext connections. If it is empty, they are not
	// authenticated.
	SecretFile string
}

// Security authenticates the connections of the raft port: by certificates from one CA, by a shared secret, or not at
// all, which is for loopback or an operator's explicit choice. During a migration from the secret to certificates,
// either is accepted.
//
// Both methods prove that the other side is one of the operator's nodes, but not which: anyone with a key can claim any
// name. The secret is only checked in the handshake, so it does not protect later traffic from an attacker who can
// modify packets.
type Security struct {
	config SecurityConfig
	logger *slog.Logger
	keys   *keyfiles.Watched[*keyfiles.TLS] // nil without TLS
	secret *keyfiles.Watched[[]byte]        // nil without a shared secret

	// trustsItself says that the certificate in use is valid for the CAs in use. Only checkOwn uses it, under the lock of keys.
	trustsItself bool
}

// minSecret is the minimum length of a shared secret, in bytes.
const minSecret = 16

// NewSecurity is a shorthand for SecurityConfig.Open, for a node that has either certificates or a secret.
func NewSecurity(files TLSFiles, secretFile string, logger *slog.Logger) (*Security, error) {
	return SecurityConfig{TLS: files, SecretFile: secretFile}.Open(logger)
}

// Open reads and validates the files, so that mistakes are found at startup, and returns a Security that reloads them
// when they change.
func (c SecurityConfig) Open(logger *slog.Logger) (s *Security, err error) {
	const port = "the raft port"
	s = &Security{config: c, logger: logger}
	if c.TLS != (TLSFiles{}) {
		if s.keys, err = keyfiles.Files(c.TLS).Watch(port, logger, s.checkOwn); err != nil {
			return nil, fmt.Errorf("raft certificates: %w", err)
		}
	}
	if c.SecretFile != "" {
		if s.secret, err = keyfiles.Watch(port, logger, s.parseSecret, c.SecretFile); err != nil {
			return nil, fmt.Errorf("shared secret: %w", err)
		}
	}
	return s, nil
}

// parseSecret validates the content of the secret file, and returns it without a byte-order mark and surrounding
// white space.
func (s *Security) parseSecret(contents [][]byte, _ bool) ([]byte, error) {
	content := bytes.TrimSpace(contents[0])
	secret := []byte(textfile.Value(string(content)))
	if len(secret) == 0 {
		return nil, fmt.Errorf("%s %w: at least %d bytes are required", s.config.SecretFile, textfile.ErrEmpty, minSecret)
	}
	if len(content) < minSecret {
		return nil, fmt.Errorf("%s contains %d bytes, at least %d are required", s.config.SecretFile, len(content), minSecret)
	}
	return secret, nil
}

// TakesPlain reports whether connections without TLS are accepted.
func (c SecurityConfig) TakesPlain() bool {
	return c.TLS == TLSFiles{} || c.Mode == TLSAccept || c.Mode == TLSDial
}

// secureAccepted detects whether an accepted connection uses TLS, checks that against the mode, and runs the TLS
// handshake if needed. It returns the connection to use, and fills head with the first bytes of the hello. The caller
// sets the deadline.
func (s *Security) secureAccepted(raw net.Conn, head []byte) (net.Conn, error) {
	if err := readHead(raw, head); err != nil {
		return nil, err
	}
	// No Kind has the value with which TLS begins, so the first byte distinguishes the two.
	switch secure := head[0] == tlsHandshake; {
	case !secure && s.config.TakesPlain():
		return raw, nil
	case !secure:
		rejectTLSMismatch(raw)
		return nil, errOtherIsPlain
	case s.keys == nil:
		rejectTLSMismatch(raw)
		return nil, errOtherUsesTLS
	}
	replay := &replayConn{raw, io.MultiReader(bytes.NewReader(head), raw)}
	conn, err := handshake(tls.Server(replay, s.tlsConfig(x509.ExtKeyUsageClientAuth)))
	if err != nil {
		return nil, err
	}
	return conn, readHead(conn, head)
}

// readHead fills head with the first bytes that the dialer sent.
func readHead(conn net.Conn, head []byte) error {
	if _, err := io.ReadFull(conn, head); err != nil {
		return fmt.Errorf("hello: %w", err)
	}
	return nil
}

// replayConn is a connection that first returns bytes which were already read from it.
type replayConn struct {
	net.Conn
	all io.Reader
}

func (r *replayConn) Read(p []byte) (int, error) { return r.all.Read(p) }

// secureDialed runs the TLS handshake on a dialed connection if the mode requires it, and returns the connection to use.
func (s *Security) secureDialed(conn net.Conn) (net.Conn, error) {
	if s.keys == nil || s.config.Mode == TLSAccept {
		return conn, nil
	}
	return handshake(tls.Client(conn, s.tlsConfig(x509.ExtKeyUsageServerAuth)))
}

// Ends returns the earliest expiry time in this node's certificate chain, or the zero time without TLS.
func (s *Security) Ends() time.Time {
	if s.keys == nil {
		return time.Time{}
	}
	return s.keys.Current().Ends()
}

// sharedSecret returns the secret that authenticates a connection, or nil if none is needed. secured is the result of
// secureAccepted or secureDialed. With TLS the certificate suffices, because the other side may already have dropped the
// secret.
func (s *Security) sharedSecret(secured net.Conn) []byte {
	if _, ok := secured.(*verifiedConn); ok || s.secret == nil {
		return nil
	}
	return s.secret.Current()
}
