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

	"github.com/cpnode/cpnode/internal/lograte"
)

// reason is why a client did not get through: a label of the metric, and words for the log.
type reason struct{ label, text string }

var (
	unexpectedTLS = reason{"tls_on_plain", "it speaks TLS, this port does not; it needs the TLS port, or http:// or security.protocol=PLAINTEXT"}
	missingTLS    = reason{"plain_on_tls", "this port speaks TLS, the client does not; it needs https:// or security.protocol=SSL"}
	noCertificate = reason{"no_certificate", "it shows no certificate; it needs one from an authority in tls.client.ca.file"}
	expired       = reason{"expired_certificate", "its certificate has expired, or is not valid yet"}
	foreign       = reason{"foreign_certificate", "its certificate is from no authority in tls.client.ca.file"}
	wrong         = reason{"wrong_certificate", "its certificate is not one for a client"}
	brokenOff     = reason{"broken_off", "it broke off the handshake; most likely it does not trust tls.cert.file, or dialed a name that is not in it"}
	other         = reason{"handshake", "the TLS handshake failed"}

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
	counted := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "cpnode_tls_refusals_total", ConstLabels: prometheus.Labels{"port": port},
		Help: "Clients whose TLS handshake failed, or who began one at a plain port."}, []string{"reason"})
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
		r.logger.Warn("a client was refused: "+why.text, about...)
	})
	r.counted.WithLabelValues(why.label).Inc()
}
