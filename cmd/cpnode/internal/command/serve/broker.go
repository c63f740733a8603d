package serve

import (
	"context"
	"errors"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/console"
	"github.com/cpnode/cpnode/internal/base/release"
	"github.com/cpnode/cpnode/server"
)

// brokerFlags are those of `cpnode broker` that are not keys.
type brokerFlags struct {
	connection.Flags
	name, domain string
}

// BrokerCommand returns `cpnode broker`.
func BrokerCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "broker",
		Short: "Run a stateless Kafka broker",
		Long: `Runs a stateless Kafka broker until SIGTERM or Ctrl-C. The broker stores no data,
has no Raft vote, and joins and leaves the cluster automatically. It needs the
nodes' endpoints and their object store. With access control, it also needs a user
with cluster-action and alter on the cluster.

The broker can share a configuration file with the nodes, and ignores the keys
that apply only to nodes. If no Kafka listener is configured, the broker uses
` + server.DefaultKafkaAddr + `, or a free port if that address is in use.
Its HTTP listener serves /healthz, /readyz and /metrics.`,
		Example: `  cpnode broker --endpoints http://127.0.0.1:7481,http://127.0.0.1:7482 \
    --object.store.url s3://records/prod
  cpnode broker --config cpnode.yaml --endpoints https://cp.example.com:7443 \
    --token-file broker.token --ca-file ca.pem \
    --kafka.listen.addr 0.0.0.0:9092 --broker.rack us-east-1a`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	f := &brokerFlags{}
	f.AddEndpoints(c)
	c.Flags().StringVar(&f.name, "name", "",
		"name that no other running broker has; by default derived from the host name and the Kafka address")
	c.Flags().StringVar(&f.domain, "advertise-domain", "",
		"advertise a listener on all interfaces as 10-1-2-3.DOMAIN instead of 10.1.2.3, for a wildcard certificate")
	config.AddBrokerFlags(c.Flags())
	cli.ShowOnlyFlags(c, "config", "endpoints", "ca-file", "token-file", "name", "object.store.url", "kafka.listen.addr",
		"kafka.advertised.addr", "broker.rack", "client.subnet.zone.map", "http-addr", "log-level")
	c.SetFlagErrorFunc(brokerFlagError)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		loaded, controlPlane, err := f.load(cmd)
		if err != nil {
			return err
		}
		console.OutliveTerminal()
		return runService(cmd, loaded, func() {}, func(ctx context.Context, c config.Config) (service, error) {
			return f.start(ctx, c, controlPlane)
		})
	}
	return c
}

func brokerFlagError(cmd *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok && config.OnlyOfNodes(unknown.GetSpecifiedName()) {
		return cli.Usagef("--%s: applies to nodes only (cpnode serve); a broker has no data directory and no vote, "+
			"and follows the nodes' settings", unknown.GetSpecifiedName())
	}
	return cli.FlagError(cmd, err)
}

func (f *brokerFlags) load(cmd *cobra.Command) (c config.Config, controlPlane api.ClientConfig, err error) {
	l, err := config.Load(config.DefaultBroker(), cmd.Flags(), os.Environ())
	if err != nil {
		return c, controlPlane, cli.Usage(err)
	}
	l.WatchAccessKey(cmd.Flags(), os.Environ())
	l.Kafka.NodeID = f.name
	if controlPlane, err = f.ClientConfig(api.DefaultClientConfig().RetryFor); err != nil {
		return c, controlPlane, err
	}
	broker := server.BrokerConfig{Config: l.Server(), ControlPlane: controlPlane, AdvertiseDomain: f.domain}
	if err := l.ValidateWith(broker.Validate); err != nil {
		return c, controlPlane, cli.Usage(err)
	}
	return l.Config, controlPlane, nil
}

func (f *brokerFlags) start(ctx context.Context, c config.Config, controlPlane api.ClientConfig) (service, error) {
	if err := errors.Join(f.TLS.Reload(&controlPlane, c.Logger), f.Login.Reload(&controlPlane, c.Logger)); err != nil {
		return service{}, err
	}
	b, err := server.StartBroker(ctx, server.BrokerConfig{Config: c.Server(), ControlPlane: controlPlane, AdvertiseDomain: f.domain})
	if err != nil {
		return service{}, err
	}
	a := b.Addresses()
	c.Logger.Info("serving", "release", release.Version(), "broker", b.Name(), "kafka", a.Kafka.Advertised, "kafka_tls",
		a.KafkaTLS.Advertised,
		"http", listenerURL("http", a.HTTP), "https", listenerURL("https", a.HTTPS))
	logNamedListeners(c.Logger, b.KafkaListeners())
	logSchemaRegistry(c.Logger, b.SchemaRegistryAddresses())
	return service{
		lifecycle: b, announceReady: func() { c.Logger.Info("ready") }, describe: func() []any { return []any{"broker", b.Name()} },
	}, nil
}
