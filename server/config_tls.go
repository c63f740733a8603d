package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/cpnode/cpnode/internal/keyfiles"
)

// TLS configures the client listeners that use TLS. The files are reloaded when they change.
type TLS struct {
	// CertFile and KeyFile hold the node's certificate and key, ClientCAFile the CAs of client certificates.
	CertFile, KeyFile, ClientCAFile string
	// ClientAuth is ClientAuthNone, ClientAuthRequested or ClientAuthRequired.
	ClientAuth string
}

// The values of TLS.ClientAuth, as in Kafka's ssl.client.auth.
const (
	ClientAuthNone      = "none"
	ClientAuthRequested = "requested"
	ClientAuthRequired  = "required"
)

// clientAuthType always verifies a certificate that a client presents.
func (t *TLS) clientAuthType() tls.ClientAuthType {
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

func (c *Config) servesTLS() bool {
	kafka, _ := c.kafkaListeners() // validateKafka reports the error
	return c.HTTPSAddr != "" || c.KafkaTLSAddr != "" || slices.ContainsFunc(kafka, kafkaListenerConfig.UsesTLS)
}

// watchTLS loads the certificates of the client listeners and follows their files.
func (c *Config) watchTLS(logger *slog.Logger) (*keyfiles.Watched[*keyfiles.TLS], error) {
	node := c.raftConfig()
	keys, err := c.TLS.files().Watch("TLS for clients", logger, func(*keyfiles.TLS) error { return node.Security().CheckAuthorities() })
	if err != nil {
		return nil, fmt.Errorf("tls.*: %w", err)
	}
	return keys, nil
}

func (c *Config) validateTLS() error {
	switch t := &c.TLS; {
	case t.ClientAuth != "" && t.ClientAuth != ClientAuthNone && t.clientAuthType() == tls.NoClientCert:
		return fmt.Errorf("tls.client.auth: %q is not none, requested or required", t.ClientAuth)
	case (t.CertFile == "") != (t.KeyFile == ""):
		return errors.New("tls.cert.file, tls.key.file: set both or neither")
	case c.servesTLS() && t.CertFile == "":
		return errors.New(
			"tls.cert.file, tls.key.file: are required with https.addr or kafka.tls.listen.addr, or a listener with SSL or SASL_SSL")
	case t.clientAuthType() != tls.NoClientCert && t.ClientCAFile == "":
		return fmt.Errorf("tls.client.ca.file: is required with tls.client.auth %s, to verify client certificates", t.ClientAuth)
	}
	return nil
}

func (c *Config) tlsWarnings() (warnings []string) {
	if c.TLS.CertFile != "" && !c.servesTLS() {
		warnings = append(warnings, "tls.cert.file: no listener uses it: set https.addr or kafka.tls.listen.addr")
	}
	if c.TLS.ClientCAFile != "" && c.TLS.clientAuthType() == tls.NoClientCert {
		warnings = append(warnings,
			"tls.client.ca.file: client certificates are not requested: set tls.client.auth to requested or required")
	}
	if c.Node.RaftTLS.CertFile != "" && c.Node.Security().TakesPlain() {
		warnings = append(warnings, "raft.tls.mode: with "+c.Node.RaftTLSMode+
			" the Raft listener still accepts plaintext connections: move to the next mode once all nodes use this one")
	}
	return warnings
}
