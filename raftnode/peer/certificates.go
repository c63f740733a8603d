package peer

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/net/keyfiles"
)

// tlsMigrationAdvice is appended to the errors of two nodes of which only one uses TLS.
const tlsMigrationAdvice = "to migrate a running cluster to TLS, set raft.tls.mode to accept, dial and then require, " +
	"each on all nodes before the next"

var (
	errOtherIsPlain = errors.New("TLS: this node uses it, the other side does not; " + tlsMigrationAdvice)
	errOtherUsesTLS = errors.New("hello: the other side uses TLS, this node does not; " + tlsMigrationAdvice)
)

// verifiedConn is a connection whose other side has presented a valid node certificate. The type *tls.Conn alone does
// not prove that, because Options.Listen and Options.Dial may return their own.
type verifiedConn struct{ *tls.Conn }

// handshake runs the TLS handshake, and returns a *verifiedConn. It returns errOtherIsPlain if the other side does not
// speak TLS.
func handshake(conn *tls.Conn) (net.Conn, error) {
	err := conn.Handshake()
	if errors.As(err, new(tls.RecordHeaderError)) {
		return nil, errOtherIsPlain
	}
	if err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	return &verifiedConn{conn}, nil
}

// tlsConfig returns the TLS configuration for either side of a connection. other is the key usage that the other side's
// certificate must allow. The certificate is not matched against the dialed address: a node is identified by its hello,
// and its address may change.
func (s *Security) tlsConfig(other x509.ExtKeyUsage) *tls.Config {
	keys := s.keys.Current()
	return &tls.Config{
		Certificates: keys.Certificates, MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true,
		ClientAuth: tls.RequireAnyClientCert, InsecureSkipVerify: true, // VerifyConnection does the verification for both sides
		VerifyConnection: func(c tls.ConnectionState) error { return s.verify(c.PeerCertificates, keys.Pool, other) },
	}
}

// verify returns an error unless chain is signed by one of the authorities, allows usage, and has a permitted name.
func (s *Security) verify(chain []*x509.Certificate, authorities *x509.CertPool, usage x509.ExtKeyUsage) error {
	if len(chain) == 0 {
		return errors.New("the other side has no certificate")
	}
	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots: authorities, Intermediates: keyfiles.PoolOf(chain[1:]), KeyUsages: []x509.ExtKeyUsage{usage},
	})
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		// The original message contains the current time, which would defeat the rate limit on repeated log lines.
		return fmt.Errorf("the certificate has expired or is not valid yet: it is valid from %s until %s",
			invalid.Cert.NotBefore, invalid.Cert.NotAfter)
	}
	if err != nil {
		return err
	}
	return s.checkName(chain[0])
}

// checkName returns an error if SecurityConfig.Names is set and cert has none of those names. Names are compared
// literally, so that a client's certificate for *.example.org is not accepted as a node's.
func (s *Security) checkName(cert *x509.Certificate) error {
	names := append([]string{cert.Subject.CommonName}, cert.DNSNames...)
	listed := func(name string) bool { return slices.Contains(s.config.Names, name) }
	if len(s.config.Names) == 0 || slices.ContainsFunc(names, listed) {
		return nil
	}
	return fmt.Errorf("the certificate has the names %.200q, and none of them is in raft.tls.names", strings.Join(names, ","))
}

// checkOwn validates this node's own certificate files before they are used, at startup and at each reload. Established
// connections would otherwise hide a mistake until the next restart.
func (s *Security) checkOwn(keys *keyfiles.TLS) error {
	if len(keys.Chain) == 0 || keys.Pool == nil {
		return errors.New("certificate, key and CA must be set together")
	}
	if err := s.checkName(keys.Chain[0]); err != nil {
		return fmt.Errorf("%s: %w", s.config.TLS.CertFile, err)
	}
	if err := s.config.CheckAuthorities(); err != nil {
		return err
	}
	err := s.verifyOwn(keys)
	if err != nil && s.trustsItself {
		// These files would replace ones that worked. All nodes usually get the same files, and if each accepted them,
		// no two could connect after the next restart.
		return fmt.Errorf("%s is not valid for the CAs in %s; to replace a CA, first put both into that file on all nodes: %w",
			s.config.TLS.CertFile, s.config.TLS.CAFile, err)
	}
	if err != nil { // only a warning, because the other nodes may have different CAs
		s.logger.Warn("nodes with the same raft.tls.ca.file will reject this node's certificate: it must be signed by one "+
			"of those CAs and valid for server and client authentication", "error", err)
	}
	s.trustsItself = err == nil
	return nil
}

// verifyOwn verifies this node's certificate against its own CAs, for use as both server and client.
func (s *Security) verifyOwn(keys *keyfiles.TLS) error {
	if err := s.verify(keys.Chain, keys.Pool, x509.ExtKeyUsageServerAuth); err != nil {
		return err
	}
	return s.verify(keys.Chain, keys.Pool, x509.ExtKeyUsageClientAuth)
}

// CheckAuthorities returns an error if a client's certificate could be accepted as a node's. That is the case if the two
// CA files have a related authority and Names is empty.
func (c SecurityConfig) CheckAuthorities() error {
	if len(c.Names) > 0 || c.TLS.CAFile == "" || c.ClientCAFile == "" {
		return nil
	}
	nodes, err := keyfiles.Files{CAFile: c.TLS.CAFile}.Read()
	if err != nil {
		return err
	}
	clients, err := keyfiles.Files{CAFile: c.ClientCAFile}.Read()
	if err != nil {
		return err
	}
	for _, ours := range nodes.Authorities {
		for _, theirs := range clients.Authorities {
			if areRelated(ours, theirs) {
				return fmt.Errorf("the CA %q of the raft port also signs client certificates, so any client could impersonate "+
					"a node: set raft.tls.names to names that only node certificates have", ours.Subject)
			}
		}
	}
	return nil
}

// areRelated reports whether one certificate could chain to both CAs, because they have the same key or one has signed
// the other.
func areRelated(a, b *x509.Certificate) bool {
	return bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo) ||
		a.CheckSignatureFrom(b) == nil || b.CheckSignatureFrom(a) == nil
}
