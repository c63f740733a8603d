package server

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/internal/net/hostport"
	"github.com/cpnode/cpnode/internal/net/keyfiles"
	"github.com/cpnode/cpnode/internal/net/peerlink"
	"github.com/cpnode/cpnode/internal/net/tlsport"
	"github.com/cpnode/cpnode/ops"
)

// Address is the host:port that a listener is bound to, and the one that clients are given. Both are empty for a
// listener that the node does not have.
type Address struct{ Listen, Advertised string }

// Addresses are those of a node's client listeners. Kafka and KafkaTLS are the first Kafka listener without and with TLS.
type Addresses struct{ HTTP, HTTPS, Kafka, KafkaTLS Address }

// Addresses returns the addresses of the client listeners, with the ports that were picked.
func (s *Server) Addresses() Addresses { return s.listeners.addresses() }

func (l *listeners) addresses() Addresses {
	a := Addresses{HTTP: l.http.address(), HTTPS: l.https.address()}
	for _, kafka := range slices.Backward(l.kafka) {
		if kafka.secure {
			a.KafkaTLS = kafka.address()
		} else {
			a.Kafka = kafka.address()
		}
	}
	return a
}

// KafkaListener is a Kafka listener with its name and its security protocol, as Kafka spells them.
type KafkaListener struct {
	Name, Protocol string
	Address
}

// KafkaListeners returns all Kafka listeners, with the ports that were picked.
func (s *Server) KafkaListeners() []KafkaListener { return s.listeners.describeKafka() }

func (l *listeners) describeKafka() (all []KafkaListener) {
	for _, one := range l.kafka {
		all = append(all, KafkaListener{one.kafka.Name, one.kafka.Protocol, one.address()})
	}
	return all
}

// listener is one address on which clients are served.
type listener struct {
	accepted atomic.Int64 // connections of a Kafka listener, before any handshake

	name           string   // in metrics and the log
	key            string   // that configures its address
	secure         bool     // it uses TLS
	tls            TLS      // if it does
	protocols      []string // offered through ALPN
	network        hostnet.Network
	tcp            hostnet.Listener // nil if the node does not have this listener
	fixedPort      bool             // the port was configured, and not picked
	advertised     string
	maxConnections int
	kafka          ops.Listener // zero for HTTP
}

func (l *listener) address() Address {
	if l.tcp == nil {
		return Address{}
	}
	return Address{l.tcp.Addr().String(), l.advertised}
}

// listeners are a node's client listeners.
type listeners struct {
	http, https listener
	kafka       []*listener // all are open

	schemas, schemasTLS listener // of the schema registry
	catalog, catalogTLS listener // of the Iceberg catalog alone

	keys   watchedTLS
	policy tlsport.Policy
	logger *slog.Logger
}

// listen binds all client listeners.
func (h *host) listen() error {
	c := &h.config
	l := &listeners{
		http: listener{name: "http"}, https: listener{name: "https", secure: true, tls: c.TLS, protocols: []string{"h2", "http/1.1"}},
		logger: h.logger,
	}
	var err error
	if l.keys, err = c.watchTLS(h.logger, l.advertisedHosts); err != nil {
		return err
	}
	l.policy, _ = c.tlsPolicy() // validated
	h.listeners = l
	h.onClose(func() error {
		closeListeners(l.all())
		return nil
	})
	err = cmp.Or(l.http.open(h, "http.addr", c.HTTPAddr, c.HTTPAdvertise),
		h.listenForKafka(), l.https.open(h, "https.addr", c.HTTPSAddr, c.HTTPSAdvertise), h.listenForSchemas(), h.listenForCatalog())
	if err != nil {
		return err
	}
	http, kafka := connectionLimits(c.ServesKafka())
	shareConnections(http, slices.Concat(l.forHTTP(), l.forSchemas(), l.forCatalog()))
	shareConnections(kafka, l.kafka)
	return nil
}

// releasedLabels are the names of two listeners in metrics and the log. All others appear under their own.
var releasedLabels = map[string]string{ops.ProtocolPlaintext: "kafka", ops.ProtocolSSL: "kafka_tls"}

func (h *host) listenForKafka() error {
	all, _ := h.config.kafkaListeners() // validated, unless there are none
	for _, c := range all {
		l := &listener{name: cmp.Or(releasedLabels[c.Name], c.Name), secure: c.UsesTLS(), tls: c.tls, kafka: c.Listener}
		err := l.open(h, c.key, c.listen, c.Addr)
		if err != nil && h.anyKafkaPort {
			err = l.open(h, c.key, anyLoopbackPort, c.Addr)
		}
		switch {
		case err == nil:
			l.completeAdvertised(h)
			h.listeners.kafka = append(h.listeners.kafka, l)
		case h.config.KafkaOptional && c.key == kafkaAddrKey:
			h.logger.Warn("starting without a Kafka listener", "reason", err)
		default:
			return err
		}
	}
	return nil
}

// completeAdvertised fills in an empty host and port 0 of a Kafka listener's advertised address, as Kafka does.
func (l *listener) completeAdvertised(h *host) {
	host, port, _ := net.SplitHostPort(l.advertised) // validated
	boundHost, boundPort, _ := net.SplitHostPort(l.tcp.Addr().String())
	if host == "" {
		host = boundHost
		if hostport.Wildcard(l.tcp.Addr().String()) {
			host = h.publicHost()
		}
	}
	if port == "0" {
		port = boundPort
	}
	l.advertised = net.JoinHostPort(host, port)
	l.kafka.Addr = l.advertised
}

// peerAddr is where other brokers reach this one: at its first Kafka listener beyond loopback, if it has one.
func (h *host) peerAddr() string {
	all := h.listeners.kafka
	beyond := slices.IndexFunc(all, func(l *listener) bool { return !hostport.Loopback(l.tcp.Addr().String()) })
	addr := all[max(beyond, 0)].tcp.Addr().String()
	if !hostport.Wildcard(addr) {
		return addr
	}
	_, port, _ := net.SplitHostPort(addr)
	return net.JoinHostPort(h.publicHost(), port)
}

// open does nothing without an address.
func (l *listener) open(h *host, key, addr, advertised string) error {
	if addr == "" {
		return nil
	}
	l.network = hostnet.Of(&h.config)
	socket, err := l.network.Listen(addr)
	if err != nil {
		return h.listeners.explainAddress(err, key, addr)
	}
	l.key = key
	l.tcp = socket
	_, asked, _ := net.SplitHostPort(addr) // it was valid
	l.fixedPort = asked == strconv.Itoa(l.tcp.Addr().(*net.TCPAddr).Port)
	if l.advertised = cmp.Or(advertised, socket.Addr().String()); advertised == "" && hostport.Wildcard(l.advertised) {
		// No client can dial a wildcard address.
		_, port, _ := net.SplitHostPort(l.advertised)
		l.advertised = net.JoinHostPort(h.publicHost(), port)
	}
	return nil
}

func (l *listeners) forHTTP() []*listener { return onlyOpen(&l.http, &l.https) }

func (l *listeners) all() []*listener {
	return slices.Concat(l.forHTTP(), l.kafka, l.forSchemas(), l.forCatalog())
}

// advertisedHosts returns those of the listeners whose certificate is in files.
func (l *listeners) advertisedHosts(files keyfiles.Files) (hosts []string) {
	for _, one := range l.all() {
		if one.secure && one.tls.files() == files {
			host, _, _ := net.SplitHostPort(one.advertised) // validated
			hosts = append(hosts, host)
		}
	}
	return hosts
}

func onlyOpen(all ...*listener) []*listener {
	return slices.DeleteFunc(all, func(l *listener) bool { return l.tcp == nil })
}

// wrap adds the connection limit, and TLS if the listener uses it. It is called once for each listener.
func (l *listeners) wrap(of *listener, tcp net.Listener, r prometheus.Registerer) net.Listener {
	limited, refusals := limitConnections(tcp, of.name, of.maxConnections, l.logger, r), tlsport.NewRefusals(of.name, l.logger, r)
	if !of.secure {
		return tlsport.Plain(limited, refusals)
	}
	config := tlsport.Config{
		Keys: l.keys[of.tls.files()], ClientAuth: of.tls.clientAuthType(), Protocols: of.protocols, Policy: l.policy, Refusals: refusals,
	}
	if of.kafka.Name != "" {
		config.Preface = peerlink.Preface
	}
	return tlsport.Listen(limited, config)
}

// watchCertificate warns before a certificate of the client listeners expires.
func (h *host) watchCertificate() error {
	expiry := &keyfiles.Expiry{Ends: h.listeners.keys.ends, For: "clients", Peer: "client", Logger: h.logger}
	h.background(expiry.Run)
	return h.registry.Register(expiry.Metric("cpnode_tls_certificate_end_timestamp_seconds"))
}

func closeListeners(all []*listener) {
	for _, l := range all {
		_ = l.tcp.Close() // it fails if its server has closed it
	}
}

// explainAddress adds the cure to an error of binding addr.
func (l *listeners) explainAddress(err error, key, addr string) error {
	if !errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%s: %w", key, err)
	}
	for _, own := range l.all() {
		if wanted, err := net.ResolveTCPAddr("tcp", addr); err == nil && overlap(wanted, own.tcp.Addr().(*net.TCPAddr)) {
			return fmt.Errorf("%s: %s is in use by this node's %s; give each listener its own port", key, addr, own.key)
		}
	}
	return fmt.Errorf("%s: %s is in use by another process; stop it or choose another port", key, addr)
}

func overlap(a, b *net.TCPAddr) bool {
	return a.Port == b.Port && (a.IP == nil || a.IP.IsUnspecified() || b.IP.IsUnspecified() || a.IP.Equal(b.IP))
}

// raftHost is the host of the node's Raft address.
func (s *Server) raftHost() string {
	c := &s.config.Node
	raftAddr := cmp.Or(c.RaftAdvertise, c.RaftAddr)
	for _, p := range c.Peers {
		if p.ID == c.NodeID {
			raftAddr = p.Addr
		}
	}
	host, _, _ := net.SplitHostPort(raftAddr) // validated
	return host
}
