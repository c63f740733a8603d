package server

import (
	"cmp"
	"errors"
	"fmt"
	"net"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/schemaid"
	"github.com/cpnode/cpnode/internal/net/hostport"
	"github.com/cpnode/cpnode/registry"
	"github.com/cpnode/cpnode/store"
)

// DefaultSchemaRegistryAddr is where a schema registry's clients usually look.
const DefaultSchemaRegistryAddr = "127.0.0.1:8081"

// SchemaRegistry configures the schema registry. It runs if it has a listener, and needs a Kafka listener beside it.
type SchemaRegistry struct {
	// Addr and TLSAddr are the host:port of its REST API, without and with TLS. Config.HTTPInsecure applies to Addr.
	Addr, TLSAddr string
	// AnyPort makes a free loopback port replace an Addr that cannot be bound.
	AnyPort bool
	// ProtectTopic makes changes of the registry's topic require alter on the cluster, even without a listener.
	ProtectTopic bool
	// UIURL names another registry for a node's web UI. UIClientFile is a properties file with its login and TLS settings.
	UIURL, UIClientFile string
}

func (r *SchemaRegistry) enabled() bool { return r.Addr != "" || r.TLSAddr != "" }

func (c *Config) validateSchemaRegistry() error {
	switch r := &c.SchemaRegistry; {
	case r.enabled() && !c.ServesKafka():
		return errors.New("schema.registry.addr, schema.registry.tls.addr: schemas are kept in a topic: set kafka.listen.addr too")
	case r.Addr != "" && !c.Insecure && !c.HTTPInsecure && !hostport.Loopback(r.Addr):
		return fmt.Errorf("schema.registry.addr: %s is not a loopback address, and passwords need TLS; "+
			"use 127.0.0.1, schema.registry.tls.addr, or --http.insecure on a network you trust", r.Addr)
	}
	return nil
}

// SchemaRegistryAddresses are those of the registry's listeners, without and with TLS.
type SchemaRegistryAddresses struct{ HTTP, HTTPS Address }

// SchemaRegistryAddresses returns the addresses of the schema registry, with the ports that were picked.
func (s *Server) SchemaRegistryAddresses() SchemaRegistryAddresses {
	return s.listeners.schemaAddresses()
}

// SchemaRegistryAddresses returns the addresses of the schema registry, with the ports that were picked.
func (b *Broker) SchemaRegistryAddresses() SchemaRegistryAddresses {
	return b.listeners.schemaAddresses()
}

func (l *listeners) schemaAddresses() SchemaRegistryAddresses {
	return SchemaRegistryAddresses{l.schemas.address(), l.schemasTLS.address()}
}

func (l *listeners) forSchemas() []*listener { return onlyOpen(&l.schemas, &l.schemasTLS) }

func (h *host) listenForSchemas() error {
	const key = "schema.registry.addr"
	c, l := &h.config.SchemaRegistry, h.listeners
	l.schemas = listener{name: "schema_registry"}
	l.schemasTLS = listener{name: "schema_registry_tls", secure: true, tls: h.config.TLS, protocols: l.https.protocols}
	err := l.schemas.open(h, key, c.Addr, "")
	if err != nil && c.AnyPort {
		err = l.schemas.open(h, key, anyLoopbackPort, "")
	}
	return cmp.Or(err, l.schemasTLS.open(h, "schema.registry.tls.addr", c.TLSAddr, ""))
}

func (s *Server) openSchemaRegistry() error {
	s.openSchemas(s.plane, s.node.Lineage)
	return nil
}

func (b *Broker) openSchemaRegistry() error {
	b.openSchemas(b.plane, b.plane.Lineage)
	return nil
}

// openSchemas sets h.schemas if the registry is on. It protects the topic before any listener is served.
func (h *host) openSchemas(plane registry.Plane, lineage func() store.Lineage) {
	c := &h.config.SchemaRegistry
	if c.enabled() || c.ProtectTopic {
		plane.Guard().Reserve(registry.Topic)
	}
	if !c.enabled() {
		h.openSchemasOnDemand(registry.Config{Plane: plane, Lineage: lineage, Dial: h.dialKafka, Logger: h.logger})
		return
	}
	h.schemas = registry.New(registry.Config{Plane: plane, Lineage: lineage, Dial: h.dialKafka, Logger: h.logger, Registerer: h.registry})
	h.schemaIDs = schemaid.Of(h.schemas)
	config := h.httpConfig()
	config.AllowedHosts += "," + c.Addr
	h.schemaServer = api.NewGuardedServer(plane.Guard(), h.schemas, config)
}

// startSchemaRegistry comes after startKafka, so that the broker is there for the registry's last requests.
func (h *host) startSchemaRegistry() error {
	if h.schemas != nil {
		h.onceReady(h.schemas.Run)
		h.serveHTTP(h.schemaServer, h.listeners.forSchemas())
	}
	return nil
}

// dialKafka connects to this process's broker.
func (h *host) dialKafka() (net.Conn, error) {
	kafka := h.kafka.Load()
	if kafka == nil {
		return nil, errNotRegistered
	}
	return kafka.Dial(), nil
}
