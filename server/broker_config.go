package server

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
)

// BrokerConfig configures a Broker. Start from DefaultBrokerConfig, and add the endpoints and the object store.
type BrokerConfig struct {
	// Config has the listeners, TLS, OAuth, Kafka, the object store, Merge and Compact. What only a node has is ignored.
	//
	// Kafka.NodeID is the broker's name, which no other running broker may have; empty derives one from the host name
	// and the addresses. Without a Kafka listener the broker takes DefaultKafkaAddr, or a free port if that is in use.
	Config
	// ControlPlane has the HTTP endpoints of the nodes, and the broker's credentials.
	ControlPlane api.ClientConfig
	// AdvertiseDomain turns the IP address that is advertised for a listener on all interfaces into a name, which a
	// wildcard certificate can cover: 10.1.2.3 becomes 10-1-2-3.DOMAIN, as in the DNS of Kubernetes.
	AdvertiseDomain string
}

// DefaultKafkaAddr is where Kafka's clients look by default.
const DefaultKafkaAddr = "127.0.0.1:9092"

const anyLoopbackPort = "127.0.0.1:0"

// DefaultBrokerConfig returns the defaults of `cpnode broker`, with which several brokers can run on one host.
func DefaultBrokerConfig(endpoints ...string) BrokerConfig {
	c := BrokerConfig{Config: DefaultConfig(), ControlPlane: api.DefaultClientConfig(endpoints...)}
	c.HTTPAddr = anyLoopbackPort
	return c
}

func (c *BrokerConfig) withKafkaListener() Config {
	config := c.Config
	if !config.ServesKafka() {
		config.KafkaAddr = DefaultKafkaAddr
	}
	config.KafkaOptional = false
	config.Tables.CatalogAddr = "" // only nodes serve the catalog
	config.Tables.CatalogTLSAddr = ""
	return config
}

const maxNameLength = 64

var notInName = regexp.MustCompile(`[^A-Za-z0-9._-]`)

// Validate checks the configuration without reading a file or opening a socket. StartBroker calls it.
func (c *BrokerConfig) Validate() error {
	config := c.withKafkaListener()
	config.ResolveObjectStore()
	switch name := c.Kafka.NodeID; {
	case len(name) > maxNameLength || notInName.MatchString(name):
		return fmt.Errorf("name: %q must be at most %d letters, digits, . _ -", name, maxNameLength)
	case notInName.MatchString(c.AdvertiseDomain):
		return fmt.Errorf("advertise-domain: %q must be a DNS name, without a port", c.AdvertiseDomain)
	case !config.durableStore():
		return errors.New(
			"object.store.url: a broker needs the object store of its cluster: give it the object.store.* settings of the nodes")
	}
	if err := c.ControlPlane.Validate(); err != nil {
		return fmt.Errorf("ControlPlane.%w", err)
	}
	return cmp.Or(config.validateHTTP(), config.validateWorkers(), config.validateTLS(), config.validateKafka(), config.validateStoreName(),
		config.validateSchemaRegistry(), config.OAuth.Validate())
}

// defaultName is the same when a broker restarts at its address, so that it replaces its predecessor at once.
func defaultName(kafka []*listener) string {
	machine, _ := os.Hostname() // the addresses alone tell most brokers apart
	identity := []byte(machine)
	for _, l := range kafka {
		identity = fmt.Append(identity, l.address())
	}
	sum := sha256.Sum256(identity)
	suffix := fmt.Sprintf("-%x", sum[:4])
	machine = notInName.ReplaceAllString(cmp.Or(machine, "broker"), "-")
	return machine[:min(len(machine), maxNameLength-len(suffix))] + suffix
}

// publicHost is what is advertised for a listener on all interfaces.
func (c *BrokerConfig) publicHost(ctx context.Context) string {
	host := hostTowards(ctx, c.ControlPlane.Endpoints)
	if c.AdvertiseDomain == "" {
		return host
	}
	return strings.NewReplacer(".", "-", ":", "-").Replace(host) + "." + c.AdvertiseDomain
}

// resolveTimeout bounds the name lookups of hostTowards.
const resolveTimeout = 2 * time.Second

// hostTowards returns this machine's IP address on the route to the nodes. If their names do not resolve yet, it is that
// of its first network interface beyond loopback.
func hostTowards(ctx context.Context, endpoints []string) string {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	for _, endpoint := range endpoints {
		u, _ := url.Parse(endpoint) // validated
		// Connecting a UDP socket selects a route, and sends nothing.
		if conn, err := new(net.Dialer).DialContext(ctx, "udp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443"))); err == nil {
			ip := conn.LocalAddr().(*net.UDPAddr).IP
			_ = conn.Close()
			return ip.String()
		}
	}
	addrs, _ := net.InterfaceAddrs() // without any, loopback is all that is left
	for _, addr := range addrs {
		if network, ok := addr.(*net.IPNet); ok && network.IP.IsGlobalUnicast() {
			return network.IP.String()
		}
	}
	return "127.0.0.1"
}
