package main

import (
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
)

func serveCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "serve",

		SuggestFor: []string{"run", "start", "server"},
		Short:      "Run a node of a cluster",
		Long: `Runs a node until SIGTERM or Ctrl-C. The nodes of a cluster may be started in any
order; on first start, the cluster forms once all of them can reach each other.`,
		Example: `  P=a=127.0.0.1:7491,b=127.0.0.1:7492,c=127.0.0.1:7493
  cpnode serve --node-id a --data-dir data-a --peers $P \
    --http-addr 127.0.0.1:7481 --raft-addr 127.0.0.1:7491`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := loadConfig(cmd, config.Default())
			if err != nil {
				return err
			}
			outliveTerminal()
			return serve(cmd, l.Config, logAddresses, func() {})
		},
	}
	config.AddFlags(c.Flags(), config.Default())
	return c
}

// devConfig is what `cpnode dev` changes in the defaults: a cluster of one, which
// nobody has to reach at its raft port and whose data nobody misses, and a Kafka broker whose
// puts cost nothing.
func devConfig() config.Config {
	c := config.Default()
	c.Node.NodeID, c.Node.RaftAddr, c.Node.ClockSettle = "dev", "127.0.0.1:0", 0
	c.KafkaAddr, c.Kafka.AutoCreateTopics, c.Kafka.CommitInterval, c.Kafka.InitialRebalanceDelay =
		"127.0.0.1:9092", true, 5*time.Millisecond, 0
	c.Archive.Enable, c.Kafka.DrainTime = false, 0
	c.SchemaRegistry.Addr = server.DefaultSchemaRegistryAddr
	return c
}

func devCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "dev",
		Short: "Run a single node for development",
		Example: `  cpnode dev               keeps its data in ./cpnode-data
  cpnode dev --ephemeral   deletes it on exit`,
	}
	config.AddFlags(c.Flags(), devConfig())
	c.Flags().Lookup("object.store.type").DefValue = objectstore.TypeDirectory // see devObjects
	ephemeral := c.Flags().Bool("ephemeral", false, "keep the data in a temporary directory that is removed on exit")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		ctx, end := untilUnattended(cmd.Context())
		defer end()
		cmd.SetContext(ctx)
		base := devConfig()
		if *ephemeral {
			dir, err := os.MkdirTemp("", "cpnode-dev-")
			if err != nil {
				return err
			}
			defer os.RemoveAll(dir)
			base.Node.DataDir = dir
		}
		l, err := loadConfig(cmd, base, devObjects, devSchemaRegistry)
		if err != nil {
			return err
		}
		l.KafkaOptional = l.Origins["kafka.listen.addr"] == "default" // another Kafka may have the port
		l.SchemaRegistry.AnyPort = l.Origins["schema.registry.addr"] == "default"
		l.PrivateObjects = l.ObjectStore.Type == objectstore.TypeDirectory && l.Origins["object.store.directory"] == "default"
		devUploads(l)
		return serve(cmd, l.Config, greetOnceStoreWorks(ctx), end)
	}
	return c
}

// devObjects keeps Kafka's records beside the state, unless an object store is named.
func devObjects(c *config.Config) {
	if c.ServesKafka() && c.ObjectStore.Type == server.NoObjectStore && c.ObjectStore.URL == "" {
		c.ObjectStore.Type, c.ObjectStore.Directory = objectstore.TypeDirectory, filepath.Join(c.Node.DataDir, "objects")
	}
}

// devSchemaRegistry leaves the default registry out if there is no broker to keep its topic.
func devSchemaRegistry(c *config.Config) {
	if !c.ServesKafka() && c.SchemaRegistry.Addr == server.DefaultSchemaRegistryAddr {
		c.SchemaRegistry.Addr = ""
	}
}
