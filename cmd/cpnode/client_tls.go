package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/keyfiles"
)

// tlsFlags are what a verb needs for endpoints with https://.
type tlsFlags struct{ ca, cert, key string }

func (f *tlsFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&f.ca, "ca-file", os.Getenv(config.CAFileEnv), "authorities to trust instead of the system's; or in "+config.CAFileEnv)
	c.Flags().StringVar(&f.cert, "cert-file", os.Getenv(config.CertFileEnv), "certificate to show to nodes; or in "+config.CertFileEnv)
	c.Flags().StringVar(&f.key, "key-file", os.Getenv(config.KeyFileEnv), "key of --cert-file; or in "+config.KeyFileEnv)
}

func (f *tlsFlags) config() (*tls.Config, error) {
	if (f.cert == "") != (f.key == "") {
		return nil, usagef("--cert-file and --key-file go together (%s, %s)", config.CertFileEnv, config.KeyFileEnv)
	}
	trusted, err := keyfiles.Files{CAFile: f.ca}.Read()
	if err != nil {
		return nil, usagef("--ca-file: %w", err)
	}
	own, err := keyfiles.Files{CertFile: f.cert, KeyFile: f.key}.Read()
	if err != nil {
		return nil, usagef("--cert-file, --key-file: %w", err)
	}
	return &tls.Config{RootCAs: trusted.Pool, Certificates: own.Certificates}, nil
}

// explainTLS says what to do where a node and this client did not agree on TLS; nil for other errors.
func explainTLS(err error) error {
	var cure string
	switch {
	case errors.Is(err, api.ErrScheme):
		cure = "change --endpoints"
	case errors.Is(err, api.ErrClientCertificate):
		cure = "give --cert-file and --key-file from an authority in the node's tls.client.ca.file"
	case !errors.Is(err, api.ErrNodeCertificate):
		return nil
	case errors.As(err, new(x509.UnknownAuthorityError)):
		cure = "give its authority with --ca-file or " + config.CAFileEnv
	case errors.As(err, new(x509.HostnameError)):
		cure = "use a name in --endpoints that the certificate bears, or give the node one with this name"
	default:
		cure = "replace the node's tls.cert.file, or set this machine's clock"
	}
	_, why, _ := strings.Cut(err.Error(), api.ErrNoAnswer.Error()+": ") // the code is for programs
	return fmt.Errorf("nothing was sent: %s; %s", why, cure)
}
