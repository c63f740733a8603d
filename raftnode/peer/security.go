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

	"github.com/cpnode/cpnode/internal/keyfiles"
	"github.com/cpnode/cpnode/internal/textfile"
)

// TLSFiles names PEM files. They are read again when they change.
type TLSFiles struct {
	CertFile, KeyFile string // this node's certificate, for server and client use, and its key
	CAFile            string // the authority that every node's certificate is from
}

// The steps by which a running cluster comes to TLS. A node speaks with those that are one step before or behind it;
// having no certificate is the step before the first. No node falls back to a plain connection when TLS fails.
const (
	TLSAccept  = "accept"  // takes connections of both kinds, and makes plain ones
	TLSDial    = "dial"    // takes both, and makes them with TLS
	TLSRequire = "require" // takes and makes them with TLS alone
)

// SecurityConfig says what a Security goes by.
type SecurityConfig struct {
	TLS TLSFiles
	// Mode is TLSAccept, TLSDial, or else TLSRequire. It says nothing without TLS.
	Mode string
	// Names are those of which a node's certificate bears one. Without any, each certificate of the authority is a node's.
	Names []string
	// ClientCAFile holds the authorities of clients, if any. Without Names, the nodes' must not vouch for them.
	ClientCAFile string
	// SecretFile holds what each plain connection must prove; empty for nothing.
	SecretFile string
}

// Security is how nodes know each other on the raft port: by certificates of one
// authority, by a secret that all share, or, on loopback or where the operator
// says so, not at all. On the way from the secret to certificates a connection proves either.
//
// Both say that the other side is a node of this operator, not which one: who holds a
// key may claim any name. The secret is checked in the hello alone; it does not protect
// what follows from somebody who changes packets on their way.
type Security struct {
	config SecurityConfig
	logger *slog.Logger
	keys   *keyfiles.Watched[*keyfiles.TLS] // nil without TLS
	secret *keyfiles.Watched[[]byte]        // nil without one

	// trustsItself says that the certificate in use is valid for the CAs in use. Only checkOwn uses it, under the lock of keys.
	trustsItself bool
}

// minSecret is a length that nobody guesses.
const minSecret = 16

// NewSecurity is Open for a node that has either certificates or a secret.
func NewSecurity(files TLSFiles, secretFile string, logger *slog.Logger) (*Security, error) {
	return SecurityConfig{TLS: files, SecretFile: secretFile}.Open(logger)
}

// Open reads the files once, so that mistakes are found at the start.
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

func (s *Security) parseSecret(contents [][]byte, _ bool) ([]byte, error) {
	secret := bytes.TrimSpace(contents[0]) // a byte-order mark stays, for peers of earlier releases: see trimmed
	if len(trimmed(secret)) == 0 {
		return nil, fmt.Errorf("%s %w: at least %d bytes are required", s.config.SecretFile, textfile.ErrEmpty, minSecret)
	}
	if len(secret) < minSecret {
		return nil, fmt.Errorf("%s contains %d bytes, at least %d are required", s.config.SecretFile, len(secret), minSecret)
	}
	return secret, nil
}

// trimmed is the secret that two nodes use if both trim it: see Hello.TrimsSecret.
func trimmed(secret []byte) []byte { return []byte(textfile.Value(string(secret))) }

// TakesPlain says whether connections without TLS are taken.
func (c SecurityConfig) TakesPlain() bool {
	return c.TLS == TLSFiles{} || c.Mode == TLSAccept || c.Mode == TLSDial
}

// server makes an accepted connection safe, within its deadline, and reads the head of its hello.
func (s *Security) server(raw net.Conn, head []byte) (net.Conn, error) {
	if err := readHead(raw, head); err != nil {
		return nil, err
	}
	switch secure := head[0] == tlsHandshake; {
	case !secure && s.config.TakesPlain():
		return raw, nil
	case !secure:
		refusePlainly(raw)
		return nil, errOtherIsPlain
	case s.keys == nil:
		refusePlainly(raw)
		return nil, errOtherUsesTLS
	}
	conn, err := handshake(tls.Server(&rewound{raw, io.MultiReader(bytes.NewReader(head), raw)}, s.tlsConfig(x509.ExtKeyUsageClientAuth)))
	if err != nil {
		return nil, err
	}
	return conn, readHead(conn, head)
}

func readHead(conn net.Conn, head []byte) error {
	if _, err := io.ReadFull(conn, head); err != nil {
		return fmt.Errorf("hello: %w", err)
	}
	return nil
}

// rewound is a connection whose first bytes are read once more.
type rewound struct {
	net.Conn
	all io.Reader
}

func (r *rewound) Read(p []byte) (int, error) { return r.all.Read(p) }

// client is the other side of server.
func (s *Security) client(conn net.Conn) (net.Conn, error) {
	if s.keys == nil || s.config.Mode == TLSAccept {
		return conn, nil
	}
	return handshake(tls.Client(conn, s.tlsConfig(x509.ExtKeyUsageServerAuth)))
}

// Ends is when this node's certificate ends, or one that came with it; zero where there is none.
func (s *Security) Ends() time.Time {
	if s.keys == nil {
		return time.Time{}
	}
	return s.keys.Current().Ends()
}

// sharedSecret is what a connection has to prove, nil for nothing. secured is what server or client returned. With
// TLS the certificate is the proof: the other side may have given up the secret already.
func (s *Security) sharedSecret(secured net.Conn) []byte {
	if _, ok := secured.(*certified); ok || s.secret == nil {
		return nil
	}
	return s.secret.Current()
}
