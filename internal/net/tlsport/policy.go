package tlsport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The suites that messages suggest. One of TLS 1.2 works only with its kind of key, and one of TLS 1.3 with any.
const (
	suite13    = "TLS_AES_128_GCM_SHA256"
	suiteECDSA = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"
	suiteRSA   = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
)

// Policy narrows what a port negotiates. The zero value accepts TLS 1.2 and 1.3 with Go's default cipher suites.
type Policy struct {
	without12, without13 bool
	suites               []uint16 // of TLS 1.2; nil for the default
	// Warnings say where the port does not do exactly what the lists ask for.
	Warnings []string
}

// ParsePolicy takes the values of Kafka's ssl.enabled.protocols and ssl.cipher.suites. An empty list sets no limit. As in Kafka, a
// protocol is off if no suite for it is listed.
func ParsePolicy(protocols, suites []string) (Policy, error) {
	var p Policy
	for _, name := range protocols {
		if !SupportsProtocol(name) {
			return p, fmt.Errorf("ssl.enabled.protocols: %q is not TLSv1.2 or TLSv1.3; older protocols are never accepted", name)
		}
	}
	if len(protocols) > 0 {
		p.without12 = !slices.Contains(protocols, "TLSv1.2")
		p.without13 = !slices.Contains(protocols, "TLSv1.3")
	}
	if len(suites) == 0 {
		return p, nil
	}
	if err := p.limitSuites(suites); err != nil {
		return p, err
	}
	if p.without12 && p.without13 {
		return p, errors.New("ssl.cipher.suites: has no supported suite for a protocol of ssl.enabled.protocols; " +
			"add one such as " + suite13 + " for TLSv1.3; for TLSv1.2, add " + suiteECDSA + " if the certificate has an ECDSA key, " +
			"like the certificates of cpnode init, or " + suiteRSA + " if it has an RSA key")
	}
	return p, nil
}

// SupportsProtocol reports whether a name of ssl.enabled.protocols can be served.
func SupportsProtocol(name string) bool { return name == "TLSv1.2" || name == "TLSv1.3" }

// SupportsSuite reports whether a name of ssl.cipher.suites can be served.
func SupportsSuite(name string) bool {
	return slices.ContainsFunc(tls.CipherSuites(), func(s *tls.CipherSuite) bool { return s.Name == name })
}

// CheckCertificate returns an error if no handshake can succeed with the certificate of a file, and a warning if only TLS 1.3 can.
func (p *Policy) CheckCertificate(file string, leaf *x509.Certificate) (warning string, _ error) {
	isRSA := leaf.PublicKeyAlgorithm == x509.RSA
	fits := func(id uint16) bool { return strings.Contains(tls.CipherSuiteName(id), "_RSA_") == isRSA }
	if p.without12 || p.suites == nil || slices.ContainsFunc(p.suites, fits) {
		return "", nil
	}
	cure := suiteECDSA // which also serves Ed25519
	if isRSA {
		cure = suiteRSA
	}
	mismatch := fmt.Sprintf("ssl.cipher.suites: has no suite of TLSv1.2 for the %s key of %s", leaf.PublicKeyAlgorithm, file)
	if p.without13 {
		return "", fmt.Errorf("%s, and TLSv1.3 is off, so no client could connect: add %s", mismatch, cure)
	}
	return fmt.Sprintf("%s, so clients need TLSv1.3: add %s", mismatch, cure), nil
}

func (p *Policy) limitSuites(names []string) error {
	var unsupported []string
	for _, name := range names {
		if !strings.HasPrefix(name, "TLS_") && !strings.HasPrefix(name, "SSL_") {
			return fmt.Errorf("ssl.cipher.suites: %q is not a standard name such as %s", name, suite13)
		}
		if !SupportsSuite(name) {
			unsupported = append(unsupported, name)
		}
	}
	if len(unsupported) > 0 {
		p.Warnings = append(p.Warnings, "ssl.cipher.suites: these are not supported, and are omitted: "+strings.Join(unsupported, ", "))
	}
	var listed13, unlisted13 []string
	for _, s := range tls.CipherSuites() {
		is13 := slices.Contains(s.SupportedVersions, tls.VersionTLS13)
		isListed := slices.Contains(names, s.Name)
		switch {
		case is13 && isListed:
			listed13 = append(listed13, s.Name)
		case is13:
			unlisted13 = append(unlisted13, s.Name)
		case isListed:
			p.suites = append(p.suites, s.ID)
		}
	}
	p.without12 = p.without12 || len(p.suites) == 0
	p.without13 = p.without13 || len(listed13) == 0
	if !p.without13 && len(unlisted13) > 0 {
		p.Warnings = append(p.Warnings, "ssl.cipher.suites: the suites of TLSv1.3 cannot be disabled "+
			"individually, so these are accepted too: "+strings.Join(unlisted13, ", "))
	}
	return nil
}

func (p *Policy) apply(c *tls.Config) {
	c.MinVersion = tls.VersionTLS12
	if p.without12 {
		c.MinVersion = tls.VersionTLS13
	}
	if p.without13 {
		c.MaxVersion = tls.VersionTLS12
	}
	c.CipherSuites = p.suites
}
