package main

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/hostport"
	"github.com/cpnode/cpnode/internal/keyfiles"
	"github.com/cpnode/cpnode/internal/tlsport"
	"github.com/cpnode/cpnode/raftnode"
)

// port is one address at which clients are served. Its zero value is a port that the node does not have.
type port struct {
	name       string       // in metrics and the log
	secure     bool         // it speaks TLS
	protocols  []string     // that its TLS offers
	listener   net.Listener // of TCP
	advertised string       // where clients reach it
	places     int          // for so many of them
}

// addr is where the port listens.
func (p *port) addr() string {
	if p.listener == nil {
		return ""
	}
	return p.listener.Addr().String()
}

// listeners are a node's ports for clients.
type listeners struct {
	http, https, kafka, kafkaTLS port

	keys       *keyfiles.Watched[*keyfiles.TLS]
	clientAuth tls.ClientAuthType
	logger     *slog.Logger
}

// openListeners opens all ports or none. Where another program has Kafka's plain port, which is most likely a Kafka, a
// node that may do without says so and serves the rest.
func openListeners(c config.Config, logger *slog.Logger, kafkaOptional bool) (*listeners, error) {
	keys, err := c.WatchTLS(logger)
	if err != nil {
		return nil, err
	}
	l := &listeners{
		http: port{name: "http"}, https: port{name: "https", secure: true, protocols: []string{"h2", "http/1.1"}},
		kafka: port{name: "kafka"}, kafkaTLS: port{name: "kafka_tls", secure: true},
		keys: keys, clientAuth: c.TLS.ClientAuthType(), logger: logger,
	}
	err = l.kafka.open(c, "kafka.listen.addr", c.KafkaAddr, c.Kafka.AdvertisedAddr)
	if err != nil && kafkaOptional {
		logger.Warn("Kafka's clients are not served", "reason", err)
		err = nil
	}
	err = cmp.Or(l.http.open(c, "http.addr", c.HTTPAddr, c.HTTPAdvertise), err,
		l.https.open(c, "https.addr", c.HTTPSAddr, c.HTTPSAdvertise),
		l.kafkaTLS.open(c, "kafka.tls.listen.addr", c.KafkaTLSAddr, c.Kafka.TLSAdvertisedAddr))
	if err != nil {
		l.close()
		return nil, err
	}
	http, kafka := places(c)
	share(http, l.forHTTP())
	share(kafka, l.forKafka())
	return l, nil
}

// open does nothing without an address.
func (p *port) open(c config.Config, key, addr, said string) (err error) {
	if addr == "" {
		return nil
	}
	if p.listener, err = listen(key, addr); err == nil {
		p.advertised = advertised(c, said, p.listener.Addr())
	}
	return err
}

func share(places int, among []*port) {
	for _, p := range among {
		p.places = max(places/len(among), 1)
	}
}

func (l *listeners) forHTTP() []*port  { return openOnes(&l.http, &l.https) }
func (l *listeners) forKafka() []*port { return openOnes(&l.kafka, &l.kafkaTLS) }

func openOnes(all ...*port) []*port {
	return slices.DeleteFunc(all, func(p *port) bool { return p.listener == nil })
}

// admit is the port as its server takes it: behind a door, and with TLS where it has that. It is called once a port.
func (l *listeners) admit(p *port, tcp net.Listener, r prometheus.Registerer) net.Listener {
	guarded, refusals := guard(tcp, p.name, p.places, l.logger, r), tlsport.NewRefusals(p.name, l.logger, r)
	if !p.secure {
		return tlsport.Plain(guarded, refusals)
	}
	return tlsport.Listen(guarded, tlsport.Config{Keys: l.keys, ClientAuth: l.clientAuth, Protocols: p.protocols, Refusals: refusals})
}

// watchCertificate warns before the certificate ends, until stop is called.
func (l *listeners) watchCertificate(r prometheus.Registerer) (stop func()) {
	expiry := &keyfiles.Expiry{Ends: func() time.Time { return l.keys.Current().Ends() }, For: "clients", Peer: "client", Logger: l.logger}
	r.MustRegister(expiry.Metric("cpnode_tls_certificate_end_timestamp_seconds"))
	return inBackground(expiry.Run)
}

// close frees the ports that no server has closed.
func (l *listeners) close() { closePorts(append(l.forHTTP(), l.forKafka()...)) }

func closePorts(all []*port) {
	for _, p := range all {
		_ = p.listener.Close() // it fails where it is closed already
	}
}

func listen(key, addr string) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	return l, explainAddress(err, key, addr)
}

func explainAddress(err error, key, addr string) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%s: %s is in use by another process; stop it or name another port", key, addr)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", key, err)
	}
	return nil
}

// advertised is where clients reach this node, which serves at at: where it is said, or else
// there. Nobody dials the address that stands for all of them.
func advertised(c config.Config, said string, at net.Addr) string {
	if said != "" {
		return said
	}
	if !hostport.Wildcard(at.String()) {
		return at.String()
	}
	_, port, _ := net.SplitHostPort(at.String()) // it is a listener's
	return net.JoinHostPort(raftHost(c.Node), port)
}

// raftHost is the host at which the other nodes look for this one.
func raftHost(c raftnode.Config) string {
	addr := cmp.Or(c.RaftAdvertise, c.RaftAddr)
	for _, p := range c.Peers {
		if p.ID == c.NodeID {
			addr = p.Addr
		}
	}
	host, _, _ := net.SplitHostPort(addr) // it was checked
	return host
}
