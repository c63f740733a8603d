package serve

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/internal/net/hostport"
)

const (
	containerRegistryAddr = ":8081"
	// containerListener serves other containers, which cannot use the address that is advertised to the container's host.
	containerListener, containerListenerPort = "CONTAINERS", "19092"

	configPoll = 20 * time.Millisecond
)

// listenOnAllInterfaces changes the defaults, because a published port does not lead to the container's loopback address. The advertised
// addresses stay on 127.0.0.1, which is where the host publishes them.
func listenOnAllInterfaces(c *config.Config) {
	c.KafkaAddr = ":9092"
	c.HTTPAddr = ":7480"
	c.SchemaRegistry.Addr = containerRegistryAddr
	c.KafkaInsecure = true
	c.HTTPInsecure = true
}

// addContainerListener leaves alone a configuration that names listeners of its own.
func addContainerListener(c *config.Config) {
	hasOwn := c.KafkaListeners+c.KafkaAdvertisedListeners+c.KafkaProtocolMap != ""
	ip := ownIPv4()
	if hasOwn || c.KafkaAddr == "" || ip == "" {
		return
	}
	if _, port, _ := net.SplitHostPort(c.KafkaAddr); port == containerListenerPort {
		return
	}
	c.KafkaListeners = containerListener + "://:" + containerListenerPort
	c.KafkaAdvertisedListeners = containerListener + "://" + net.JoinHostPort(ip, containerListenerPort)
	c.KafkaProtocolMap = containerListener + ":PLAINTEXT"
}

// ownIPv4 is empty in a container without a network. Unlike the host name, the address works on every kind of container network.
func ownIPv4() string {
	addrs, _ := net.InterfaceAddrs() // without them, only the host's clients are served
	for _, addr := range addrs {
		if network, ok := addr.(*net.IPNet); ok && network.IP.To4() != nil && network.IP.IsGlobalUnicast() {
			return network.IP.String()
		}
	}
	return ""
}

// awaitConfig returns when the configuration file has content. A container engine creates the file before it writes to it.
func awaitConfig(cmd *cobra.Command) error {
	flag, _ := cmd.Flags().GetString(config.FileFlag) // the flag exists
	path := cmp.Or(flag, textfile.Path(os.Getenv(config.FileEnv)))
	if path == "" {
		return cli.Usagef("--await-config: requires --config FILE")
	}
	for said := false; ; said = true {
		if info, err := os.Stat(path); err == nil && info.Size() > 0 {
			return nil
		}
		if !said {
			fmt.Fprintf(cmd.ErrOrStderr(), "Waiting for %s.\n", path)
		}
		if err := sleep.For(cmd.Context(), configPoll); err != nil {
			return err
		}
	}
}

// containerHints are for the usual first attempts with an image. kafka is the listen address.
func containerHints(kafka string) (hints []string) {
	if hostport.Loopback(kafka) && slices.ContainsFunc([]string{"/.dockerenv", "/run/.containerenv"}, exists) {
		hints = append(hints, "To serve clients outside this container, add --container.")
	}
	if os.Getenv("KAFKA_ADVERTISED_LISTENERS") != "" {
		hints = append(hints, "Warning: KAFKA_ADVERTISED_LISTENERS is ignored. Use --kafka.advertised.addr HOST:PORT.")
	}
	return hints
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
