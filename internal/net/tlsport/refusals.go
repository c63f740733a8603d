package tlsport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/internal/base/lograte"
)

// reason is why a client did not get through: a label of the metric, and words for the log.
type reason struct{ label, text string }

var (
	unexpectedTLS = reason{"tls_on_plain", "the client uses TLS on a plaintext listener; use the TLS listener, or http:// or " +
		"security.protocol=PLAINTEXT"}
	missingTLS    = reason{"plain_on_tls", "the client uses plaintext on a TLS listener; use https:// or security.protocol=SSL"}
	noCertificate = reason{"no_certificate", "no client certificate; one signed by a CA in tls.client.ca.file is required"}
	expired       = reason{"expired_certificate", "the client certificate has expired or is not yet valid"}
	foreign       = reason{"foreign_certificate", "the client certificate is not signed by a CA in tls.client.ca.file"}
	wrong         = reason{"wrong_certificate", "the client certificate is not valid for client authentication"}
	brokenOff     = reason{"broken_off", "the client aborted the handshake; it probably does not trust tls.cert.file, or used " +
		"a host name that is not in it"}
	other = reason{"handshake", "the TLS handshake failed"}

	reasons = []reason{unexpectedTLS, missingTLS, noCertificate, expired, foreign, wrong, brokenOff, other}
)

func reasonOf(err error) reason {
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	switch {
	case is[tls.RecordHeaderError](err):
		return missingTLS
	case isInvalid && invalid.Reason == x509.Expired:
		return expired
	case is[x509.UnknownAuthorityError](err):
		return foreign
	case is[*tls.CertificateVerificationError](err):
		return wrong
	case strings.Contains(err.Error(), "didn't provide a certificate"): // crypto/tls has no type for it
		return noCertificate
	case gone(err):
		return brokenOff
	}
	return other
}

// gone says that the client went away, fell silent, or sent an alert.
func gone(err error) bool { return errors.Is(err, io.EOF) || is[*net.OpError](err) }

func is[E error](err error) bool { return errors.As(err, new(E)) }

// Refusals counts the clients that one port refuses, and logs each reason once in a while.
type Refusals struct {
	port    string
	logger  *slog.Logger
	counted *prometheus.CounterVec
	lines   lograte.Lines
}

// NewRefusals registers the metric of a port.
func NewRefusals(port string, logger *slog.Logger, r prometheus.Registerer) *Refusals {
	counted := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "cpnode_tls_refusals_total",
		ConstLabels: prometheus.Labels{"port": port},
		Help:        "Failed client TLS handshakes, including those attempted on a plaintext listener."}, []string{"reason"})
	for _, why := range reasons {
		counted.WithLabelValues(why.label)
	}
	r.MustRegister(counted)
	return &Refusals{port: port, logger: logger, counted: counted}
}

// note cuts short what the client has chosen.
func (r *Refusals) note(conn net.Conn, why reason, err error) {
	r.lines.Say(why.label, func() {
		about := []any{"port", r.port, "client", conn.RemoteAddr().String(), "reason", why.label, "error", fmt.Sprintf("%.400s", err)}
		if failed, ok := errors.AsType[*tls.CertificateVerificationError](err); ok && len(failed.UnverifiedCertificates) > 0 {
			cert := failed.UnverifiedCertificates[0]
			about = append(about, "subject", fmt.Sprintf("%.200s", cert.Subject), "issuer", fmt.Sprintf("%.200s", cert.Issuer))
		}
		r.logger.Warn("client connection rejected: "+why.text, about...)
	})
	r.counted.WithLabelValues(why.label).Inc()
}
