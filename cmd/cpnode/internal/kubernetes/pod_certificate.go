package kubernetes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/keyfiles"
)

const (
	httpsPort = "7443"
	// siblingsTimeout bounds the look at the running pods of the same Service, and siblingTimeout that at one of them.
	siblingsTimeout, siblingTimeout = 10 * time.Second, 2 * time.Second
)

// CheckPodCertificate keeps a node or broker from starting with a certificate that has expired or lacks its name, while its siblings
// have kept a better one. Clients would otherwise be sent to a pod that they cannot connect to. Certificates that never had the name pass.
func CheckPodCertificate(ctx context.Context, host string) error {
	files := keyfiles.Files{CertFile: filesDir + "tls.crt", KeyFile: filesDir + "tls.key"}
	if keys, err := files.Read(); err != nil || isValidFor(keys.Chain, host) {
		return nil // the server itself reports a file that it cannot read
	}
	ctx, cancel := context.WithTimeout(ctx, siblingsTimeout)
	defer cancel()
	_, service, _ := strings.Cut(host, ".")
	siblings, _ := net.DefaultResolver.LookupHost(ctx, service) // without any, no client would lose its broker
	for _, sibling := range siblings {
		if servesCertificateFor(ctx, net.JoinHostPort(sibling, httpsPort), host) {
			return fmt.Errorf("the certificate has expired or is not valid for %s, unlike the one that running pods have kept: "+
				"correct the Secret, or delete all pods of the Service %s to drop the name", host, service)
		}
	}
	return nil
}

func isValidFor(chain []*x509.Certificate, host string) bool {
	return len(chain) > 0 && chain[0].VerifyHostname(host) == nil && time.Now().Before(chain[0].NotAfter)
}

func servesCertificateFor(ctx context.Context, addr, host string) (isValid bool) {
	ctx, cancel := context.WithTimeout(ctx, siblingTimeout)
	defer cancel()
	// Only the certificate matters, and nothing is sent. It arrives even if the server then demands a client certificate.
	dialer := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
		isValid = isValidFor(s.PeerCertificates, host)
		return nil
	}}}
	if conn, err := dialer.DialContext(ctx, "tcp", addr); err == nil {
		_ = conn.Close()
	}
	return isValid
}
