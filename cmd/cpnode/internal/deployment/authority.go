package deployment

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/pki"
	"github.com/cpnode/cpnode/internal/base/textfile"
)

const (
	// nodeName is the common name that admits a certificate to the Raft port. All nodes share it, so that one can be added
	// without a restart of the others.
	nodeName   = "cpnode-node"
	brokerName = "cpnode-broker"

	hostLifetime = 365 * 24 * time.Hour
)

// authority is the CA that issues certificates.
type authority struct {
	cert   *x509.Certificate
	key    crypto.PrivateKey
	keyPEM []byte
	// trusted are the CAs of ca.pem, oldest first. While the CA is being replaced, cert follows its predecessor.
	trusted []*x509.Certificate
}

func newAuthority() (*authority, error) {
	certPEM, keyPEM, err := pki.NewAuthority("cpnode-ca-" + rand.Text()[:8]) // OpenSSL confuses two CAs of one name
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	return &authority{cert: pair.Leaf, key: pair.PrivateKey, keyPEM: keyPEM, trusted: []*x509.Certificate{pair.Leaf}}, err
}

// readAuthority takes the certificate of ca.pem that belongs to ca.key.
func readAuthority(dir string) (a *authority, err error) {
	a = &authority{}
	if a.trusted, err = readCertificates(filepath.Join(dir, caFile)); err != nil {
		return nil, err
	}
	if a.keyPEM, err = os.ReadFile(filepath.Join(dir, caKeyFile)); err != nil {
		return nil, fmt.Errorf("the CA's key is needed to issue certificates: %w", err)
	}
	a.keyPEM = textfile.Decode(a.keyPEM)
	for _, cert := range a.trusted {
		if pair, err := tls.X509KeyPair(pki.CertificatePEM(cert.Raw), a.keyPEM); err == nil {
			a.cert, a.key = cert, pair.PrivateKey
			return a, nil
		}
	}
	return nil, fmt.Errorf("%s is not the unencrypted key of a certificate in %s", filepath.Join(dir, caKeyFile), caFile)
}

// readCertificates finds at least one.
func readCertificates(path string) (certs []*x509.Certificate, _ error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	for block, rest := pem.Decode(textfile.Decode(text)); block != nil; block, rest = pem.Decode(rest) {
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		certs = append(certs, cert)
	}
	if len(certs) == 0 {
		return nil, fmt.Errorf("%s has no PEM certificate", path)
	}
	return certs, nil
}

func (a *authority) replacing() bool { return a.cert != a.trusted[0] }

func (a *authority) trustedPEM() (text []byte) {
	for _, cert := range a.trusted {
		text = append(text, pki.CertificatePEM(cert.Raw)...)
	}
	return text
}

// hostExpiry is the end of a certificate that is issued now. None outlasts its CA, so that the nodes' warnings cover both.
func (a *authority) hostExpiry() time.Time {
	if end := time.Now().Add(hostLifetime); end.Before(a.cert.NotAfter) {
		return end
	}
	return a.cert.NotAfter
}

func (a *authority) warnings() []string {
	if a.hostExpiry().Before(a.cert.NotAfter) {
		return nil
	}
	return []string{fmt.Sprintf("the CA expires on %s: begin with cpnode init replace-ca", a.cert.NotAfter.Format(time.DateOnly))}
}

// identityOf keeps a broker off the Raft port, by its name and by its usage.
func identityOf(h Host) *x509.Certificate {
	identity := &x509.Certificate{Subject: pkix.Name{CommonName: brokerName}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	if !h.Broker {
		identity.Subject.CommonName = nodeName
		identity.ExtKeyUsage = append(identity.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	}
	if ip := h.ip(); ip.IsValid() {
		identity.IPAddresses = []net.IP{ip.AsSlice()}
	} else {
		identity.DNSNames = []string{h.Name}
	}
	return identity
}

// issue makes a new key, and a certificate with the subject, names and usages of identity.
func (a *authority) issue(identity *x509.Certificate) (certPEM, keyPEM []byte, _ error) {
	if time.Now().After(a.cert.NotAfter) {
		return nil, nil, fmt.Errorf("the CA expired on %s: run cpnode init replace-ca", a.cert.NotAfter.Format(time.DateOnly))
	}
	return pki.Issue(a.cert, a.key, identity, a.hostExpiry())
}
