package serve

import (
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/internal/base/release"
	"github.com/cpnode/cpnode/internal/net/hostport"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
)

// announcer reports a started node's addresses, and returns the function that reports its readiness.
type announcer func(out io.Writer, c config.Config, s *server.Server) (ready func())

// logAddresses is the announcer of serve.
func logAddresses(_ io.Writer, c config.Config, s *server.Server) (ready func()) {
	a := s.Addresses()
	c.Logger.Info("serving", "release", release.Version(), "node", c.Node.NodeID, "http", listenerURL("http", a.HTTP),
		"raft", s.Node().RaftAddr(), "raft_advertised", s.Node().RaftAdvertised(),
		"kafka", a.Kafka.Listen, "data", c.Node.DataDir, "https", listenerURL("https", a.HTTPS), "kafka_tls", a.KafkaTLS.Advertised)
	logNamedListeners(c.Logger, s.KafkaListeners())
	logSchemaRegistry(c.Logger, s.SchemaRegistryAddresses())
	logCatalog(c.Logger, s)
	return func() { c.Logger.Info("ready") }
}

// logNamedListeners adds those that the line "serving" has no field for.
func logNamedListeners(logger *slog.Logger, all []server.KafkaListener) {
	for _, l := range all {
		if l.Name != ops.ProtocolPlaintext && l.Name != ops.ProtocolSSL {
			logger.Info("Kafka listener", "name", l.Name, "protocol", l.Protocol, "listen", l.Listen, "advertised", l.Advertised)
		}
	}
}

func logSchemaRegistry(logger *slog.Logger, a server.SchemaRegistryAddresses) {
	for _, url := range schemaRegistryURLs(a) {
		logger.Info("schema registry", "url", url)
	}
}

func logCatalog(logger *slog.Logger, s *server.Server) {
	plain, secure := s.CatalogAddresses()
	for url := range strings.FieldsSeq(listenerURL("http", plain) + " " + listenerURL("https", secure)) {
		logger.Info("table catalog", "url", url+api.CatalogPath)
	}
}

func schemaRegistryURLs(a server.SchemaRegistryAddresses) []string {
	return strings.Fields(listenerURL("http", a.HTTP) + " " + listenerURL("https", a.HTTPS))
}

func describeListener(l server.KafkaListener) string {
	switch l.Name {
	case ops.ProtocolPlaintext:
		return l.Listen
	case ops.ProtocolSSL:
		return l.Advertised + " with TLS"
	}
	return fmt.Sprintf("%s is %s (%s), advertised as %s", l.Listen, l.Name, l.Protocol, l.Advertised)
}

// listenerURL is empty for a listener that the node does not have.
func listenerURL(scheme string, a server.Address) string {
	if a.Advertised == "" {
		return ""
	}
	return scheme + "://" + a.Advertised
}

// printGreeting shows the addresses of dev. It prints in one write, so that a reader gets all of the text or none.
func printGreeting(out io.Writer, c config.Config, s *server.Server) (ready func()) {
	a := s.Addresses()
	http := listenerURL("http", a.HTTP)
	var text strings.Builder
	fmt.Fprintf(&text, "cpnode %s: node %s\n", release.Version(), c.Node.NodeID)
	for _, l := range s.KafkaListeners() {
		fmt.Fprintf(&text, "  kafka %s\n", describeListener(l))
		if l.Name == ops.ProtocolPlaintext && l.Listen != l.Advertised { // scripts read the line above as an address
			fmt.Fprintf(&text, "        advertised as %s\n", l.Advertised)
		}
	}
	if https := listenerURL("https", a.HTTPS); https != "" {
		fmt.Fprintf(&text, "  https %s\n", https)
	}
	raft := s.Node().RaftAddr()
	if advertised := s.Node().RaftAdvertised(); advertised != raft {
		raft += ", advertised as " + advertised
	}
	fmt.Fprintf(&text, "  http  %s\n  raft  %s\n  data  %s\n", http, raft, c.Node.DataDir)
	for _, url := range schemaRegistryURLs(s.SchemaRegistryAddresses()) {
		fmt.Fprintf(&text, "  schema registry %s\n", url)
	}
	if s.SchemaRegistryAddresses().HTTP.Listen == server.DefaultSchemaRegistryAddr {
		fmt.Fprintln(&text, "If your own registry needs that port, move cpnode's registry: --schema.registry.addr 127.0.0.1:8082")
	}
	for _, l := range s.KafkaListeners() {
		if l.Protocol == ops.ProtocolPlaintext && !hostport.Loopback(l.Listen) && !c.KafkaInsecure {
			fmt.Fprintf(&text, "Warning: %s is not a loopback address, so the node disconnects every client that does not\n"+
				"authenticate. In a container, run dev with --container. On a network that you trust, add\n"+
				"--insecure.\n", l.Listen)
		}
	}
	for _, hint := range containerHints(a.Kafka.Listen) {
		fmt.Fprintln(&text, hint)
	}
	fmt.Fprintf(&text, "Until the node is ready, %s/readyz shows what it is waiting for. Press Ctrl-C to stop it.\n", http)
	fmt.Fprint(out, text.String())
	return func() { suggestCommands(out, a.Kafka.Listen, http) }
}

func suggestCommands(out io.Writer, kafka, http string) {
	endpoints := " --endpoints " + http // also the default, since the current profile may name a production cluster
	fmt.Fprintf(out, "Ready. Try:\n")
	if kafka != "" {
		fmt.Fprintf(out, "  echo hello | %s topic produce greetings%s\n  %[1]s topic consume greetings --exit%[2]s\n",
			cli.Program, endpoints)
	} else {
		fmt.Fprintf(out, "  %s topic create orders --partitions 3%s\n", cli.Program, endpoints)
	}
	fmt.Fprintf(out, "  %s/ui in a browser\n", http)
}
