package kubernetes

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"time"
)

const (
	authorityLifetime = 10 * 365 * 24 * time.Hour
	// backdating lets a machine whose clock is behind use a new certificate at once.
	backdating = time.Hour
)

// newAuthority returns the data of a CA's Secret.
func newAuthority(name string) (map[string][]byte, error) {
	return sign(nil, &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(authorityLifetime),
		KeyUsage: x509.KeyUsageCertSign, BasicConstraintsValid: true, IsCA: true, MaxPathLenZero: true,
	})
}

// issue returns a key and a certificate that lasts as long as its CA.
func issue(ca *tls.Certificate, c Certificate) (map[string][]byte, error) {
	usages := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	if c.Client {
		usages = append(usages, x509.ExtKeyUsageClientAuth)
	}
	return sign(ca, &x509.Certificate{
		Subject: pkix.Name{CommonName: c.CommonName}, DNSNames: c.Names, NotAfter: ca.Leaf.NotAfter,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: usages, BasicConstraintsValid: true,
	})
}

// sign makes a new key and its certificate, which is self-signed if ca is nil.
func sign(ca *tls.Certificate, template *x509.Certificate) (map[string][]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	if ca == nil {
		ca = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	template.NotBefore = time.Now().Add(-backdating)
	certificate, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, key.Public(), ca.PrivateKey)
	if err != nil {
		return nil, err
	}
	encodedKey, err := x509.MarshalPKCS8PrivateKey(key)
	return map[string][]byte{
		"tls.crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		"tls.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encodedKey}),
	}, err
}

// parseCertificates skips what is not a certificate.
func parseCertificates(text []byte) (all []*x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, certificate)
		}
	}
	return all
}

// isSignedBy reports whether one of the authorities has signed the first certificate of a PEM file.
func isSignedBy(text []byte, authorities ...*x509.Certificate) bool {
	chain := parseCertificates(text)
	for _, ca := range authorities {
		if len(chain) > 0 && chain[0].CheckSignatureFrom(ca) == nil {
			return true
		}
	}
	return false
}
