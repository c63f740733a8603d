package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/internal/net/keyfiles"
	"github.com/cpnode/cpnode/internal/net/tlsport"
	"github.com/cpnode/cpnode/ops"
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

func (t *TLS) knowsClientAuth() bool {
	return t.ClientAuth == "" || t.ClientAuth == ClientAuthNone || t.requestsCertificates()
}

func (t *TLS) requestsCertificates() bool { return t.clientAuthType() != tls.NoClientCert }

// servedTLS has the settings of each client listener that uses TLS.
func (c *Config) servedTLS() (all []TLS) {
	if c.HTTPSAddr != "" || c.SchemaRegistry.TLSAddr != "" || c.Tables.CatalogTLSAddr != "" {
		all = append(all, c.TLS)
	}
	kafka, err := c.kafkaListeners()
	if err != nil { // validateKafka reports it
		return all
	}
	for _, l := range kafka {
		if l.UsesTLS() {
			all = append(all, l.tls)
		}
	}
	return all
}

// watchedTLS holds certificates by their files. Listeners with the same files share them.
type watchedTLS map[keyfiles.Files]*keyfiles.Watched[*keyfiles.TLS]

// watchTLS loads the certificates of the client listeners and follows their files. advertised returns the hosts of the
// listeners that use some files; it is called only for a reload.
func (c *Config) watchTLS(logger *slog.Logger, advertised func(keyfiles.Files) []string) (watchedTLS, error) {
	node, all := c.raftConfig(), watchedTLS{}
	for _, t := range append([]TLS{c.TLS}, c.servedTLS()...) {
		if all[t.files()] != nil {
			continue
		}
		var present *keyfiles.TLS // the lock of the watched files guards it
		keys, err := t.files().Watch("TLS for clients", logger, func(next *keyfiles.TLS) error {
			err := node.Security().CheckAuthorities()
			if err == nil {
				_, err = c.checkSuites(t, next)
			}
			if err == nil && present != nil {
				err = checkHostsKept(t.CertFile, present, next, advertised(t.files()))
			}
			if err == nil {
				present = next
			}
			return err
		})
		if err != nil {
			return nil, c.explainTLSFiles(t, err)
		}
		all[t.files()] = keys
	}
	return all, nil
}

// checkSuites holds a certificate against ssl.cipher.suites, if a listener presents it.
func (c *Config) checkSuites(t TLS, keys *keyfiles.TLS) (warning string, _ error) {
	isServed := slices.ContainsFunc(c.servedTLS(), func(served TLS) bool { return served.files() == t.files() })
	if !isServed || len(keys.Chain) == 0 {
		return "", nil
	}
	policy, _ := c.tlsPolicy() // validated
	return policy.CheckCertificate(t.CertFile, keys.Chain[0])
}

// suiteWarnings name the certificates that only clients of TLS 1.3 can use.
func (c *Config) suiteWarnings() (warnings []string) {
	for _, t := range c.servedTLS() {
		keys, err := t.files().Read()
		if err != nil { // the start reports it
			continue
		}
		if warning, _ := c.checkSuites(t, keys); warning != "" && !slices.Contains(warnings, warning) {
			warnings = append(warnings, warning)
		}
	}
	return warnings
}

// checkHostsKept rejects a certificate with which clients could no longer connect. A host that the present one lacks too does not
// count, because its clients evidently do not verify it.
func checkHostsKept(file string, present, next *keyfiles.TLS, hosts []string) error {
	for _, host := range hosts {
		if present.Covers(host) && !next.Covers(host) {
			return fmt.Errorf("%s is not valid for %s, which this process advertises: issue it with that name; "+
				"if the name is no longer needed, a restart accepts the certificate", file, host)
		}
	}
	return nil
}

// rejected returns why files have not been reloaded, or "" if all have.
func (w watchedTLS) rejected() string {
	var reasons []string
	for _, keys := range w {
		if err := keys.Rejected(); err != nil {
			reasons = append(reasons, err.Error())
		}
	}
	slices.Sort(reasons)
	return fmt.Sprintf("%.500s", strings.Join(reasons, "; "))
}

// ends is when the first of the certificates expires; zero without any.
func (w watchedTLS) ends() (first time.Time) {
	for _, keys := range w {
		if ends := keys.Current().Ends(); !ends.IsZero() && (first.IsZero() || ends.Before(first)) {
			first = ends
		}
	}
	return first
}

// explainTLSFiles adds the keys that name a file to the error of reading it.
func (c *Config) explainTLSFiles(t TLS, err error) error {
	if t.files() == c.TLS.files() {
		return fmt.Errorf("tls.*: %w", err)
	}
	return fmt.Errorf("listener.tls.*: %w", err)
}

func (c *Config) validateTLS() error {
	switch t := &c.TLS; {
	case !t.knowsClientAuth():
		return fmt.Errorf("tls.client.auth: %q is not none, requested or required", t.ClientAuth)
	case (t.CertFile == "") != (t.KeyFile == ""):
		return errors.New("tls.cert.file, tls.key.file: set both or neither")
	case c.SchemaRegistry.TLSAddr != "" && t.CertFile == "":
		return errors.New("tls.cert.file, tls.key.file: are required with schema.registry.tls.addr")
	case c.Tables.CatalogTLSAddr != "" && t.CertFile == "":
		return errors.New("tls.cert.file, tls.key.file: are required with table.catalog.tls.addr")
	case slices.ContainsFunc(c.servedTLS(), func(t TLS) bool { return t.CertFile == "" }):
		return errors.New(
			"tls.cert.file, tls.key.file: are required with https.addr or kafka.tls.listen.addr, or a listener with SSL or SASL_SSL")
	case t.requestsCertificates() && t.ClientCAFile == "":
		return fmt.Errorf("tls.client.ca.file: is required with tls.client.auth %s, to verify client certificates", t.ClientAuth)
	}
	if _, err := access.ParsePrincipalRules(c.PrincipalRules); err != nil {
		return fmt.Errorf("ssl.principal.mapping.rules: %w", err)
	}
	if _, err := c.tlsPolicy(); err != nil {
		return err
	}
	if err := c.validateSASLMechanisms(); err != nil {
		return err
	}
	return c.validateListenerTLS()
}

func (c *Config) tlsPolicy() (tlsport.Policy, error) {
	return tlsport.ParsePolicy(listItems(c.TLSProtocols), listItems(c.TLSCipherSuites))
}

func (c *Config) saslMechanisms() []string { return listItems(strings.ToUpper(c.SASLMechanisms)) }

func (c *Config) validateSASLMechanisms() error {
	known := []string{access.Plain, ops.ScramSHA256, ops.ScramSHA512, access.OAuthBearer}
	listed := c.saslMechanisms()
	for _, name := range listed {
		if !slices.Contains(known, name) {
			return fmt.Errorf("sasl.enabled.mechanisms: %q is not one of %s", name, strings.Join(known, ", "))
		}
	}
	if slices.Equal(listed, []string{access.OAuthBearer}) && !c.OAuth.Enabled() {
		return errors.New("sasl.enabled.mechanisms: no client could authenticate; add a mechanism, or set sasl.oauthbearer.expected.issuer")
	}
	return nil
}

func (c *Config) tlsWarnings() (warnings []string) {
	served := c.servedTLS()
	policy, _ := c.tlsPolicy() // validated
	warnings = slices.Concat(policy.Warnings, c.suiteWarnings())
	if c.TLS.CertFile != "" && len(served) == 0 {
		warnings = append(warnings, "tls.cert.file: no listener uses it: set https.addr or kafka.tls.listen.addr")
	}
	verifies := func(t TLS) bool { return t.requestsCertificates() && t.ClientCAFile == c.TLS.ClientCAFile }
	if c.TLS.ClientCAFile != "" && !slices.ContainsFunc(append(served, c.TLS), verifies) {
		warnings = append(warnings,
			"tls.client.ca.file: client certificates are not requested: set tls.client.auth to requested or required")
	}
	if c.Node.RaftTLS.CertFile != "" && c.Node.Security().TakesPlain() {
		warnings = append(warnings, "raft.tls.mode: with "+c.Node.RaftTLSMode+
			" the Raft listener still accepts plaintext connections: move to the next mode once all nodes use this one")
	}
	if keys, err := keyfiles.Files(c.Node.RaftTLS).Read(); err == nil && !keys.SignedByOwnAuthority() {
		warnings = append(warnings, "raft.tls.cert.file: is not signed by a CA in raft.tls.ca.file, so nodes with the same file "+
			"will reject this one after a restart: put both the old and the new CA into that file on all nodes")
	}
	return warnings
}
