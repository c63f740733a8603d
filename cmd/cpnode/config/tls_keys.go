package config

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"

	"github.com/cpnode/cpnode/internal/keyfiles"
)

// TLS is how clients are served over TLS, at both ports.
type TLS struct {
	// CertFile and KeyFile are the node's pair; ClientCAFile holds the authorities of clients.
	CertFile, KeyFile, ClientCAFile string
	// ClientAuth is ClientAuthNone, ClientAuthRequested or ClientAuthRequired.
	ClientAuth string
}

// Whether clients are asked for certificates, in the words of Kafka's ssl.client.auth.
const (
	ClientAuthNone      = "none"
	ClientAuthRequested = "requested"
	ClientAuthRequired  = "required"
)

var tlsKeys = []Key{
	{"https.addr", true, func(c *Config) value { return address(&c.HTTPSAddr, true) },
		"Address to serve HTTP over TLS on, beside http.addr; empty: none."},
	{"https.advertise", true, func(c *Config) value { return address(&c.HTTPSAdvertise, true) },
		"What http.advertise is to http.addr."},
	{"kafka.tls.listen.addr", false, func(c *Config) value { return address(&c.KafkaTLSAddr, true) },
		"Address to serve Kafka's clients over TLS on, beside kafka.listen.addr or without it; empty: none."},
	{"kafka.tls.advertised.addr", false, func(c *Config) value { return address(&c.Kafka.TLSAdvertisedAddr, true) },
		"Where Kafka's clients that come over TLS are told to find this node; empty: the address it serves them on."},
	{"tls.cert.file", false, func(c *Config) value { return path(&c.TLS.CertFile) },
		"Certificate in PEM that clients are shown, with the names that they dial, followed by any intermediate authorities. Read again when it changes."},
	{"tls.key.file", false, func(c *Config) value { return path(&c.TLS.KeyFile) },
		"Its key in PEM, without a password."},
	{"tls.client.ca.file", false, func(c *Config) value { return path(&c.TLS.ClientCAFile) },
		"Authorities in PEM that the certificates of clients are from. Read again when it changes."},
	{"tls.client.auth", false, func(c *Config) value {
		return oneOf(&c.TLS.ClientAuth, ClientAuthNone, ClientAuthRequested, ClientAuthRequired)
	},
		"Whether clients are asked for a certificate. With requested they may come without one, but not with a bad one."},
}

// ClientAuthType is ClientAuth for crypto/tls. A certificate that is shown is always verified.
func (t *TLS) ClientAuthType() tls.ClientAuthType {
	switch t.ClientAuth {
	case ClientAuthRequested:
		return tls.VerifyClientCertIfGiven
	case ClientAuthRequired:
		return tls.RequireAndVerifyClientCert
	}
	return tls.NoClientCert
}

func (t *TLS) files() keyfiles.Files {
	return keyfiles.Files{CertFile: t.CertFile, KeyFile: t.KeyFile, CAFile: t.ClientCAFile}
}

// ServesTLS says whether a port for clients speaks TLS.
func (c *Config) ServesTLS() bool { return c.HTTPSAddr != "" || c.KafkaTLSAddr != "" }

// WatchTLS reads the keys of the ports for clients, and follows their files. They are empty where none are named.
func (c *Config) WatchTLS(logger *slog.Logger) (*keyfiles.Watched[*keyfiles.TLS], error) {
	node := c.RaftNode()
	keys, err := c.TLS.files().Watch("TLS for clients", logger, func(*keyfiles.TLS) error { return node.Security().CheckAuthorities() })
	if err != nil {
		return nil, fmt.Errorf("tls.*: %w", err)
	}
	return keys, nil
}

func (c *Config) validateTLS() error {
	switch t := &c.TLS; {
	case (t.CertFile == "") != (t.KeyFile == ""):
		return errors.New("tls.cert.file, tls.key.file: certificate and key go together")
	case c.ServesTLS() && t.CertFile == "":
		return errors.New("tls.cert.file, tls.key.file: must be given with https.addr or kafka.tls.listen.addr")
	case t.ClientAuthType() != tls.NoClientCert && t.ClientCAFile == "":
		return fmt.Errorf("tls.client.ca.file: must be given with tls.client.auth %s: the authorities of clients", t.ClientAuth)
	}
	return nil
}

func (c *Config) tlsDoubts() (doubts []string) {
	if c.TLS.CertFile != "" && !c.ServesTLS() {
		doubts = append(doubts, "tls.cert.file: no port uses it: give https.addr or kafka.tls.listen.addr")
	}
	if c.TLS.ClientCAFile != "" && c.TLS.ClientAuthType() == tls.NoClientCert {
		doubts = append(doubts, "tls.client.ca.file: no client is asked for a certificate: set tls.client.auth to requested or required")
	}
	if c.Node.RaftTLS.CertFile != "" && c.Node.Security().TakesPlain() {
		doubts = append(doubts, "raft.tls.mode: with "+c.Node.RaftTLSMode+" the raft port still takes plain connections: take the next step once all nodes are at this one")
	}
	return doubts
}
