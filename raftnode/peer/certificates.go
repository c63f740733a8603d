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

	"github.com/cpnode/cpnode/internal/keyfiles"
)

// stepByStep is the cure where two nodes differ in TLS.
const stepByStep = "to migrate a running cluster to TLS, set raft.tls.mode to accept, dial and then require, " +
	"each on all nodes before the next"

var (
	errOtherIsPlain = errors.New("TLS: this node uses it, the other side does not; " + stepByStep)
	errOtherUsesTLS = errors.New("hello: the other side uses TLS, this node does not; " + stepByStep)
)

// certified is a connection whose other side has shown a node's certificate. A *tls.Conn alone does not say that:
// Options.Listen and Options.Dial may make their own.
type certified struct{ *tls.Conn }

func handshake(conn *tls.Conn) (net.Conn, error) {
	err := conn.Handshake()
	if errors.As(err, new(tls.RecordHeaderError)) {
		return nil, errOtherIsPlain
	}
	if err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	return &certified{conn}, nil
}

// tlsConfig is for either side; other is what the other one uses its certificate for. The address that was dialed is
// not checked: a node is known by what its hello says, and is reached at whatever address it has.
func (s *Security) tlsConfig(other x509.ExtKeyUsage) *tls.Config {
	keys := s.keys.Current()
	return &tls.Config{
		Certificates: keys.Certificates, MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true,
		ClientAuth: tls.RequireAnyClientCert, InsecureSkipVerify: true, // both are left to VerifyConnection
		VerifyConnection: func(c tls.ConnectionState) error { return s.verify(c.PeerCertificates, keys.Pool, other) },
	}
}

// verify says whether a chain is a node's.
func (s *Security) verify(chain []*x509.Certificate, authorities *x509.CertPool, usage x509.ExtKeyUsage) error {
	if len(chain) == 0 {
		return errors.New("the other side has no certificate")
	}
	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots: authorities, Intermediates: keyfiles.PoolOf(chain[1:]), KeyUsages: []x509.ExtKeyUsage{usage},
	})
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		// Its own text has the time of day, so the log would not know that it repeats itself.
		return fmt.Errorf("the certificate has expired or is not valid yet: it is valid from %s until %s",
			invalid.Cert.NotBefore, invalid.Cert.NotAfter)
	}
	if err != nil {
		return err
	}
	return s.checkName(chain[0])
}

// checkName takes names as they are written: a client's certificate for *.example.org must not pass for a node's.
func (s *Security) checkName(cert *x509.Certificate) error {
	borne := append([]string{cert.Subject.CommonName}, cert.DNSNames...)
	listed := func(name string) bool { return slices.Contains(s.config.Names, name) }
	if len(s.config.Names) == 0 || slices.ContainsFunc(borne, listed) {
		return nil
	}
	return fmt.Errorf("the certificate has the names %.200q, and none of them is in raft.tls.names", strings.Join(borne, ","))
}

// checkOwn looks at this node's files before they are used. Open connections would hide a mistake until the next restart.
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
		// All nodes usually get the same files. If each took them, no two could connect after the next restart.
		return fmt.Errorf("%s is not valid for the CAs in %s; to replace a CA, first put both into that file on all nodes: %w",
			s.config.TLS.CertFile, s.config.TLS.CAFile, err)
	}
	if err != nil { // the others may have other authorities
		s.logger.Warn("nodes with the same raft.tls.ca.file will reject this node's certificate: it must be signed by one "+
			"of those CAs and valid for server and client authentication", "error", err)
	}
	s.trustsItself = err == nil
	return nil
}

func (s *Security) verifyOwn(keys *keyfiles.TLS) error {
	if err := s.verify(keys.Chain, keys.Pool, x509.ExtKeyUsageServerAuth); err != nil {
		return err
	}
	return s.verify(keys.Chain, keys.Pool, x509.ExtKeyUsageClientAuth)
}

// CheckAuthorities refuses files by which the certificate of a client would pass for a node's.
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
			if related(ours, theirs) {
				return fmt.Errorf("the CA %q of the raft port also signs client certificates, so any client could impersonate "+
					"a node: set raft.tls.names to names that only node certificates have", ours.Subject)
			}
		}
	}
	return nil
}

// related says whether a certificate can be from both authorities.
func related(a, b *x509.Certificate) bool {
	return bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo) ||
		a.CheckSignatureFrom(b) == nil || b.CheckSignatureFrom(a) == nil
}
