package main

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/registry/serde"
)

var errNoRegistry = fmt.Errorf("%w: start the node with --schema.registry.addr, or use --registry URL", serde.ErrNoRegistry)

func addRegistryFlag(c *cobra.Command) *string {
	return c.Flags().String("registry", "", "URL of another schema registry than the nodes'; its login is in --command-config")
}

// openRegistry returns the registry that --registry or the properties file names, or else that of the nodes. Only the
// nodes get the cluster's login.
func openRegistry(cmd *cobra.Command, url, propertiesFile string, nodes func() (api.ClientConfig, error)) (*serde.Client, error) {
	c, err := serde.ReadConfig(propertiesFile, url)
	if err != nil {
		return nil, usagef("--command-config: %w", err)
	}
	if len(c.URLs) == 0 {
		cluster, err := nodes()
		if err != nil {
			return nil, err
		}
		c = registryOfNodes(cluster)
	} else {
		nameCluster(cmd, "Schema registry at "+strings.Join(c.URLs, ",")) // serde.New rejects URLs with credentials
	}
	client, err := serde.New(c)
	if err != nil {
		return nil, usagef("--registry, schema.registry.url: %w", err)
	}
	return client, nil
}

func registryOfNodes(cluster api.ClientConfig) serde.Config {
	c := serde.Config{User: cluster.User, Password: cluster.Password, Token: cluster.Token, TLS: cluster.TLS}
	c.CurrentSecret = cluster.CurrentSecret
	c.URLs = nameEach(cluster.Endpoints, func(url string) string { return strings.TrimSuffix(url, "/") + api.SchemaRegistryPath })
	if cluster.HTTP != nil {
		c.Transport = cluster.HTTP.Transport
	}
	return c
}

// errOnlyKafka is why a command that was given only Kafka's address finds no registry.
var errOnlyKafka = errors.New("no schema registry is known: use --registry or --endpoints")

// registry is openRegistry for a verb that speaks the Kafka protocol.
func (s *kafkaSession) registry(url string) (*serde.Client, error) {
	return openRegistry(s.cmd, url, s.flags.properties, func() (api.ClientConfig, error) {
		if s.http == nil {
			return api.ClientConfig{}, errOnlyKafka
		}
		c, err := s.flags.httpConfig(s.config)
		if err == nil { // consume may meet a new schema days after it began
			err = s.flags.login.reload(&c, slog.New(slog.DiscardHandler))
		}
		return c, err
	})
}

// explainRegistry adds the cure to an error of a registry.
func explainRegistry(err error) error {
	err = serde.Explain(err)
	if errors.Is(err, serde.ErrNoRegistry) {
		return errNoRegistry
	}
	response, ok := errors.AsType[*sr.ResponseError](err)
	switch {
	case !ok:
		return err
	case response.StatusCode == http.StatusUnauthorized:
		return fmt.Errorf("%s; log in with --user or --token-file, or to a --registry with --command-config", printable(err.Error()))
	case response.ErrorCode == sr.ErrSubjectNotFound.Code:
		return fmt.Errorf("%s `%s schema list` lists the subjects", printable(err.Error()), program)
	}
	return errors.New(printable(err.Error()))
}
