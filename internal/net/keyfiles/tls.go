package keyfiles

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"log/slog"
	"time"

	"github.com/cpnode/cpnode/internal/base/textfile"
)

// Files names PEM files. The pair, or the authorities, may be left out.
type Files struct {
	CertFile, KeyFile string
	CAFile            string
}

// TLS is what Files held. It never changes.
type TLS struct {
	// Certificates is the pair as a tls.Config takes it, and Chain what its file holds, the leaf first.
	Certificates []tls.Certificate
	Chain        []*x509.Certificate
	// Pool has the Authorities; it is nil without any.
	Authorities []*x509.Certificate
	Pool        *x509.CertPool
}

// Read reads the files once, and is as strict as with those that replace others.
func (f Files) Read() (*TLS, error) {
	contents, err := readAll(f.paths())
	if err != nil {
		return nil, err
	}
	return f.parse(contents, true)
}

// Watch follows the files. check, unless nil, may refuse what they hold. A certificate that has ended replaces no
// other, but is taken at the start: the node has other ports, and a new one needs no restart.
func (f Files) Watch(port string, logger *slog.Logger, check func(*TLS) error) (*Watched[*TLS], error) {
	return Watch(port, logger, func(contents [][]byte, replacing bool) (*TLS, error) {
		keys, err := f.parse(contents, replacing)
		if err == nil && check != nil {
			err = check(keys)
		}
		return keys, err
	}, f.paths()...)
}

func (f Files) paths() []string { return []string{f.CertFile, f.KeyFile, f.CAFile} }

func (f Files) parse(contents [][]byte, strict bool) (keys *TLS, err error) {
	keys = &TLS{}
	if f.CertFile != "" {
		if keys, err = f.pair(textfile.Decode(contents[0]), textfile.Decode(contents[1]), strict); err != nil {
			return nil, err
		}
	}
	if f.CAFile != "" {
		if keys.Authorities, err = certificates(f.CAFile, textfile.Decode(contents[2]), strict); err != nil {
			return nil, err
		}
		keys.Pool = PoolOf(keys.Authorities)
	}
	return keys, nil
}

func (f Files) pair(cert, key []byte, strict bool) (*TLS, error) {
	chain, err := certificates(f.CertFile, cert, strict)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("%s must contain the unencrypted PEM private key of %s: %w", f.KeyFile, f.CertFile, err)
	}
	if leaf, now := chain[0], time.Now(); strict && (now.Before(leaf.NotBefore) || now.After(leaf.NotAfter)) {
		return nil, fmt.Errorf("%s is only valid from %s until %s: renew the certificate or correct the clock",
			f.CertFile, leaf.NotBefore.Format(time.RFC3339), leaf.NotAfter.Format(time.RFC3339))
	}
	return &TLS{Certificates: []tls.Certificate{pair}, Chain: chain}, nil
}

// certificates passes over blocks that it cannot read, as Go's pools do: bundles of systems have such.
func certificates(path string, data []byte, strict bool) (all []*x509.Certificate, err error) {
	block, rest := pem.Decode(data)
	for ; block != nil; block, rest = pem.Decode(rest) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
			all = append(all, cert)
		}
	}
	switch {
	case strict && bytes.Contains(rest, []byte("-----BEGIN")):
		return nil, fmt.Errorf("%s contains a truncated certificate", path)
	case len(all) == 0:
		return nil, fmt.Errorf("%s contains no PEM certificate", path)
	}
	return all, nil
}

// PoolOf has the certificates.
func PoolOf(certs []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, cert := range certs {
		pool.AddCert(cert)
	}
	return pool
}

// SignedByOwnAuthority is false only if there are both a certificate and authorities, and none of those has signed it.
func (t *TLS) SignedByOwnAuthority() bool {
	if len(t.Chain) == 0 || t.Pool == nil {
		return true
	}
	anyUse := []x509.ExtKeyUsage{x509.ExtKeyUsageAny}
	_, err := t.Chain[0].Verify(x509.VerifyOptions{Roots: t.Pool, Intermediates: PoolOf(t.Chain[1:]), KeyUsages: anyUse})
	return err == nil
}

// Covers reports whether a client that connects to host would accept the certificate's names.
func (t *TLS) Covers(host string) bool {
	return len(t.Chain) > 0 && t.Chain[0].VerifyHostname(host) == nil
}

// Ends is when the certificate ends, or one that came with it; zero where there is none.
func (t *TLS) Ends() (ends time.Time) {
	for _, cert := range t.Chain {
		if ends.IsZero() || cert.NotAfter.Before(ends) {
			ends = cert.NotAfter
		}
	}
	return ends
}
