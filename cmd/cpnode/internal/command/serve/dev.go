package serve

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/console"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/settings"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
)

const anyLoopbackPort = "127.0.0.1:0"

// DevConfig is what `cpnode dev` changes in the defaults: a cluster of one, which
// nobody has to reach at its raft port and whose data nobody misses, and a Kafka broker whose
// puts cost nothing.
func DevConfig() config.Config {
	c := config.Default()
	c.Node.NodeID = "dev"
	c.Node.RaftAddr = anyLoopbackPort
	c.Node.ClockSettle = 0
	c.KafkaAddr = "127.0.0.1:9092"
	c.Kafka.AutoCreateTopics = true
	c.Kafka.CommitInterval = 5 * time.Millisecond
	c.Kafka.InitialRebalanceDelay = 0
	c.Kafka.DrainTime = 0
	c.Archive.Enable = false
	c.Kafka.TableMaxLag = 5 * time.Second
	c.SchemaRegistry.Addr = server.DefaultSchemaRegistryAddr
	return c
}

// DevCommand returns `cpnode dev`.
func DevCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "dev",
		Short: "Run a single node for development",
		Long: `Runs a Kafka broker, a schema registry and the web UI on this machine, until
Ctrl-C. The node needs no configuration, and creates topics when clients first
use them. It logs only warnings and errors, unless --log-level or --log-format
is given. It accepts the same configuration as cpnode serve.`,
		Example: `  cpnode dev               keeps its data in ./cpnode-data
  cpnode dev --ephemeral   deletes it on exit
  cpnode dev --kafka.listen.addr 127.0.0.1:19092
  cpnode dev --apply topics.yaml
  cpnode dev --object.store.url s3://records/dev --archive.enable
  docker run -p 127.0.0.1:9092:9092 cpnode dev --container`,
	}
	config.AddFlags(c.Flags(), DevConfig())
	cli.ShowOnlyFlags(c, "ephemeral", "container", "apply", "await-config", "config", "data-dir", "http-addr", "kafka.listen.addr",
		"kafka.advertised.addr", "schema.registry.addr", "object.store.url", "num.partitions", "log-level")
	c.Flags().Lookup("object.store.type").DefValue = objectstore.TypeDirectory // see devObjects
	var f devFlags
	c.Flags().BoolVar(&f.ephemeral, "ephemeral", false, "keep the data in a temporary directory that is removed on exit")
	c.Flags().BoolVar(&f.container, "container", false, "listen on all interfaces, and accept unauthenticated clients")
	c.Flags().StringVar(&f.declaration, "apply", "", "apply this file or directory before serving clients, as with --shorten-retention")
	c.Flags().BoolVar(&f.awaitConfig, "await-config", false, "wait until the --config file has been written")
	c.RunE = func(cmd *cobra.Command, _ []string) error { return f.run(cmd) }
	return c
}

// devFlags are the flags of dev that are no keys.
type devFlags struct {
	ephemeral, container, awaitConfig bool
	declaration                       string
}

func (f *devFlags) run(cmd *cobra.Command) error {
	ctx, end := console.UntilUnattended(cmd.Context())
	defer end()
	cmd.SetContext(ctx)
	base := DevConfig()
	if f.ephemeral {
		dir, err := os.MkdirTemp("", "cpnode-dev-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		base.Node.DataDir = dir
	}
	if f.awaitConfig {
		if err := awaitConfig(cmd); err != nil {
			return err
		}
	}
	l, err := f.load(cmd, base)
	if err != nil {
		return err
	}
	if f.declaration != "" {
		if err := applyFirst(cmd, l.Config, f.declaration); err != nil {
			return fmt.Errorf("--apply: %w", err)
		}
	}
	return serve(cmd, l.Config, greetOnceStoreWorks(ctx, l), end)
}

func (f *devFlags) load(cmd *cobra.Command, base config.Config) (*config.Loaded, error) {
	completions := []func(*config.Config){devObjects, devSchemaRegistry}
	if f.container {
		listenOnAllInterfaces(&base)
		completions = append(completions, addContainerListener)
	}
	l, err := settings.Load(cmd, base, completions...)
	if err != nil {
		return nil, err
	}
	// Another Kafka may have these ports, but not in a container, where another port would not be published.
	l.KafkaOptional = !f.container && l.Origins["kafka.listen.addr"] == "default"
	l.SchemaRegistry.AnyPort = !f.container && l.Origins["schema.registry.addr"] == "default"
	l.PrivateObjects = l.ObjectStore.Type == objectstore.TypeDirectory && l.Origins["object.store.directory"] == "default"
	hostnet.Set(&l.Config.Config, hostnet.BothLoopbacks)
	DevUploads(l)
	devLogLevel(l)
	return l, nil
}

// devLogLevel keeps routine messages out of a terminal that dev shares with other commands, unless the log is asked for.
func devLogLevel(l *config.Loaded) {
	if l.Origins["log.level"] == "default" && l.Origins["log.format"] == "default" {
		l.LogLevel = slog.LevelWarn
	}
}

// devObjects keeps Kafka's records beside the state, unless an object store is named.
func devObjects(c *config.Config) {
	if c.ServesKafka() && c.ObjectStore.Type == server.NoObjectStore && c.ObjectStore.URL == "" {
		c.ObjectStore.Type = objectstore.TypeDirectory
		c.ObjectStore.Directory = filepath.Join(c.Node.DataDir, "objects")
	}
}

// devSchemaRegistry leaves the default registry out if there is no broker to keep its topic.
func devSchemaRegistry(c *config.Config) {
	isDefault := c.SchemaRegistry.Addr == server.DefaultSchemaRegistryAddr || c.SchemaRegistry.Addr == containerRegistryAddr
	if !c.ServesKafka() && isDefault {
		c.SchemaRegistry.Addr = ""
	}
}
