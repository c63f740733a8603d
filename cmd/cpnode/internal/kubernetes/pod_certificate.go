package kubernetes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/net/keyfiles"
)

const (
	httpsPort = "7443"
	// siblingsTimeout bounds the look at the running pods of the same Service, and siblingTimeout that at one of them.
	siblingsTimeout, siblingTimeout = 10 * time.Second, 2 * time.Second
)

// CheckPodCertificate keeps a node or broker from starting with a certificate that clients would reject, while its siblings have kept
// one that they accept. Certificates that never had the pod's name, or never were of the cluster's CA, pass.
func CheckPodCertificate(ctx context.Context, host string) error {
	options := x509.VerifyOptions{DNSName: host, Roots: x509.NewCertPool()}
	if authorities, err := os.ReadFile(filesDir + "ca.crt"); err == nil { // the server itself reports a file that it cannot read
		options.Roots.AppendCertsFromPEM(authorities)
	}
	keys, fault := keyfiles.Files{CertFile: filesDir + "tls.crt", KeyFile: filesDir + "tls.key"}.Read()
	if fault == nil {
		fault = verify(keys.Chain, options)
	}
	if fault == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, siblingsTimeout)
	defer cancel()
	_, service, _ := strings.Cut(host, ".")
	siblings, _ := net.DefaultResolver.LookupHost(ctx, service) // without any, no client would lose its broker
	for _, sibling := range siblings {
		if servesValidCertificate(ctx, net.JoinHostPort(sibling, httpsPort), options) {
			return fmt.Errorf("clients would reject the certificate, unlike the certificate that running pods have kept: %w; "+
				"correct the Secret, or delete all pods of the Service %s to use it anyway", fault, service)
		}
	}
	return nil
}

func verify(chain []*x509.Certificate, options x509.VerifyOptions) error {
	options.Intermediates = keyfiles.PoolOf(chain[1:])
	_, err := chain[0].Verify(options)
	return err
}

func servesValidCertificate(ctx context.Context, addr string, options x509.VerifyOptions) (isValid bool) {
	ctx, cancel := context.WithTimeout(ctx, siblingTimeout)
	defer cancel()
	// Only the certificate matters, and nothing is sent. It arrives even if the server then demands a client certificate.
	dialer := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
		isValid = verify(s.PeerCertificates, options) == nil
		return nil
	}}}
	if conn, err := dialer.DialContext(ctx, "tcp", addr); err == nil {
		_ = conn.Close()
	}
	return isValid
}
