package connection

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/internal/net/keyfiles"
)

// TLSFlags are what a verb needs for endpoints with https://.
type TLSFlags struct{ CA, Cert, key string }

func (f *TLSFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&f.CA, "ca-file", textfile.Path(os.Getenv(config.CAFileEnv)),
		"CA certificates to trust instead of the system trust store; env "+config.CAFileEnv)
	c.Flags().StringVar(&f.Cert, "cert-file", textfile.Path(os.Getenv(config.CertFileEnv)), "client certificate; env "+config.CertFileEnv)
	c.Flags().StringVar(&f.key, "key-file", textfile.Path(os.Getenv(config.KeyFileEnv)),
		"private key of --cert-file; env "+config.KeyFileEnv)
}

// Config reads the files that the flags name.
func (f *TLSFlags) Config() (*tls.Config, error) {
	if (f.Cert == "") != (f.key == "") {
		return nil, cli.Usagef("--cert-file and --key-file must be used together (%s, %s)", config.CertFileEnv, config.KeyFileEnv)
	}
	trusted, err := keyfiles.Files{CAFile: f.CA}.Read()
	if err != nil {
		return nil, cli.Usagef("--ca-file: %w", err)
	}
	own, err := keyfiles.Files{CertFile: f.Cert, KeyFile: f.key}.Read()
	if err != nil {
		return nil, cli.Usagef("--cert-file, --key-file: %w", err)
	}
	return &tls.Config{RootCAs: trusted.Pool, Certificates: own.Certificates}, nil
}

// Reload makes a long-running client trust the CAs, and present the certificate, that are in the files now.
func (f *TLSFlags) Reload(c *api.ClientConfig, logger *slog.Logger) error {
	const user = "TLS to the control plane"
	if f.CA != "" {
		trusted, err := keyfiles.Files{CAFile: f.CA}.Watch(user, logger, nil)
		if err != nil {
			return err
		}
		c.CurrentRootCAs = func() *x509.CertPool { return trusted.Current().Pool }
	}
	if f.Cert == "" {
		return nil
	}
	own, err := keyfiles.Files{CertFile: f.Cert, KeyFile: f.key}.Watch(user, logger, nil)
	c.TLS.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &own.Current().Certificates[0], nil
	}
	return err
}
