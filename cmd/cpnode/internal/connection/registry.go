package connection

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/registry/serde"
)

// ErrNoRegistry says that the nodes serve no schema registry, and what to do.
var ErrNoRegistry = fmt.Errorf("%w: start the node with --schema.registry.addr, or use --registry URL. `%s init "+
	"--schema-registry` enables the registry for a new cluster; in the directory of an existing cluster, set "+
	"schema.registry.tls.addr for each host", serde.ErrNoRegistry, cli.Program)

// AddRegistryFlag gives a command --registry.
func AddRegistryFlag(c *cobra.Command) *string {
	return c.Flags().String("registry", "", "URL of an external schema registry; its credentials are in --command-config")
}

// OpenRegistry returns the registry that --registry or the properties file names, or else that of the nodes. Only the
// nodes get the cluster's login.
func OpenRegistry(cmd *cobra.Command, url, propertiesFile string, nodes func() (api.ClientConfig, error)) (*serde.Client, error) {
	c, err := serde.ReadConfig(propertiesFile, url)
	if err != nil {
		return nil, cli.Usagef("--command-config: %w", err)
	}
	if len(c.URLs) == 0 {
		cluster, err := nodes()
		if err != nil {
			return nil, err
		}
		c = registryOfNodes(cluster)
	} else {
		guard.NameCluster(cmd, "Schema registry at "+strings.Join(c.URLs, ",")) // serde.New rejects URLs with credentials
	}
	client, err := serde.New(c)
	if err != nil {
		return nil, cli.Usagef("--registry, schema.registry.url: %w", err)
	}
	return client, nil
}

func registryOfNodes(cluster api.ClientConfig) serde.Config {
	c := serde.Config{User: cluster.User, Password: cluster.Password, Token: cluster.Token, TLS: cluster.TLS}
	c.CurrentSecret = cluster.CurrentSecret
	c.URLs = lists.Map(cluster.Endpoints, func(url string) string { return strings.TrimSuffix(url, "/") + api.SchemaRegistryPath })
	if cluster.HTTP != nil {
		c.Transport = cluster.HTTP.Transport
	}
	return c
}

// nodesRegistry is a [schemaadmin.RegistryFor]. It returns the nodes' registry, since the brokers use that one.
func (s *Session) nodesRegistry(string) (*sr.Client, error) {
	if s.registry == nil {
		registry, err := serde.New(registryOfNodes(s.config))
		if err != nil {
			return nil, err
		}
		s.registry = registry
	}
	return s.registry.Client, nil
}

// ErrOnlyKafka is why a command that was given only Kafka's address finds no registry.
var ErrOnlyKafka = errors.New("no schema registry is known: use --registry or --endpoints")

// Registry is OpenRegistry for a verb that speaks the Kafka protocol.
func (s *KafkaSession) Registry(url string) (*serde.Client, error) {
	return OpenRegistry(s.Cmd, url, s.Flags.Properties, func() (api.ClientConfig, error) {
		if s.HTTP == nil {
			return api.ClientConfig{}, ErrOnlyKafka
		}
		c, err := s.Flags.httpConfig(s.config)
		if err == nil { // consume may meet a new schema days after it began
			err = s.Flags.Login.Reload(&c, slog.New(slog.DiscardHandler))
		}
		return c, err
	})
}

// ExplainRegistry adds the cure to an error of a registry.
func ExplainRegistry(err error) error {
	err = serde.Explain(err)
	if errors.Is(err, serde.ErrNoRegistry) {
		return ErrNoRegistry
	}
	response, ok := errors.AsType[*sr.ResponseError](err)
	switch {
	case !ok:
		return err
	case response.StatusCode == http.StatusUnauthorized:
		return fmt.Errorf("%s; log in with --user or --token-file, or to a --registry with --command-config", output.Printable(err.Error()))
	case response.ErrorCode == sr.ErrSubjectNotFound.Code:
		return fmt.Errorf("%s `%s schema list` lists the subjects", output.Printable(err.Error()), cli.Program)
	}
	return errors.New(output.Printable(err.Error()))
}
