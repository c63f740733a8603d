package server

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/kafka/schemaid"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/internal/storehealth"
	"github.com/cpnode/cpnode/store"
)

// CloseKafka closes the Kafka listeners and leaves the node running. It commits and acknowledges the records that
// were accepted, which takes a quorum: to stop a whole cluster, call it on every server before the first Close.
func (s *Server) CloseKafka() { s.stopKafka() }

// Drain withdraws the node's broker, and directs its clients to the other brokers for Config.Kafka.DrainTime or until ctx
// ends. Call it once, before Close.
func (s *Server) Drain(ctx context.Context) { s.drain(ctx) }

// drain does not wait on a host that has failed. A second call, such as for SIGTERM during a removal, waits for the first.
func (h *host) drain(ctx context.Context) {
	kafka := h.kafka.Load()
	if kafka == nil || h.running.Err() != nil {
		return
	}
	if h.leaving.Swap(true) {
		select {
		case <-h.drained:
		case <-ctx.Done():
		}
		return
	}
	defer close(h.drained)
	if h.health.HasStandby() {
		kafka.ExpectStandby()
	}
	began := time.Now()
	kafka.Drain(ctx)
	h.exit.noteDrain(time.Since(began) - h.config.Kafka.DrainTime)
}

var (
	errNotRegistered = errors.New("this broker is not registered with the control plane, or its session has timed out")
	errLeaving       = errors.New("this broker is leaving the cluster")
)

// outOfService is why the host's broker is not advertised.
func (h *host) outOfService() error {
	if h.leaving.Load() {
		return errLeaving
	}
	return cmp.Or(h.health.Withdrawn(), errNotRegistered)
}

// startKafka serves Kafka clients once the node is ready.
func (s *Server) startKafka() error {
	s.serveKafka(len(s.config.Node.Peers) > 1, func() (*broker.Broker, error) {
		c := s.brokerConfig(s.node.Status().ClusterID)
		c.NodeID = cmp.Or(c.NodeID, s.config.Node.NodeID)
		c.Quotas = s.quotas
		return broker.New(brokerPlane(s.plane), s.guarded, c)
	})
	s.closeKafkaAtEnd(s.node)
	s.retireBeforeRemoval()
	return nil
}

// serveKafka opens a broker once the host is ready, and gives it the Kafka listeners.
func (h *host) serveKafka(otherBrokers bool, open func() (*broker.Broker, error)) {
	all := h.listeners.kafka
	h.stopKafka = h.background(func(ctx context.Context) {
		if len(all) == 0 {
			return
		}
		defer closeListeners(all)
		defer h.kafkaEnded.Store(true)
		if err := h.runBroker(ctx, all, otherBrokers, open); err != nil {
			h.kafkaFailed(err)
		}
	})
}

// withdrawInterval is how often a host checks whether it may still serve.
const withdrawInterval = 100 * time.Millisecond

// closeKafkaAtEnd closes the Kafka listeners once another cluster has taken this one's place. The clients then look for that.
func (h *host) closeKafkaAtEnd(member storehealth.Member) {
	h.background(func(ctx context.Context) {
		for sleep.For(ctx, withdrawInterval) == nil {
			if member.Lineage().Archive == store.ArchiveEnded {
				h.logger.Error("closing the Kafka listeners and rejecting all writes", "reason", ops.NotOwner(member.Lineage()))
				h.stopKafka()
				return
			}
		}
	})
}

func (h *host) runBroker(ctx context.Context, all []*listener, otherBrokers bool, open func() (*broker.Broker, error)) error {
	ready := make([]net.Listener, len(all))
	var waiting errgroup.Group
	for i, l := range all {
		waiting.Go(func() (err error) {
			ready[i], err = l.awaitReady(ctx, h.ready, otherBrokers)
			return err
		})
	}
	if err := waiting.Wait(); err != nil || ctx.Err() != nil { // the host may stop before it was ready
		return err
	}
	b, err := open()
	if err != nil {
		return err
	}
	h.kafkaOpened.Store(new(time.Now()))
	h.kafka.Store(b)
	h.meter.SetTraffic(b.Traffic)
	serving, ctx := errgroup.WithContext(ctx) // a broker that has lost a listener must not be advertised
	for i, l := range all {
		wrapped := h.listeners.wrap(l, countingListener{ready[i], &l.accepted}, h.registry)
		serving.Go(func() error {
			if err := b.ServeListener(wrapped, l.kafka); !errors.Is(err, broker.ErrClosed) {
				return err
			}
			return nil
		})
	}
	<-ctx.Done()
	return errors.Join(b.Close(), serving.Wait())
}

func (h *host) brokerConfig(clusterID string) broker.Config {
	c := h.config.Kafka
	hostnet.Set(&c, hostnet.Of(&h.config))
	schemaid.Set(&c, h.schemaIDs)
	c.ClusterID = clusterID
	c.Policy = h.config.withPrincipalRules(cmp.Or(c.Policy, networkPolicy(h.config.Insecure || h.config.KafkaInsecure)))
	c.Logger = cmp.Or(c.Logger, h.logger)
	if c.Registerer == nil {
		c.Registerer = h.registry
	}
	if c.PeerAddr == "" {
		c.PeerAddr = h.peerAddr()
	}
	var named []string
	c.AdvertisedAddr, c.TLSAdvertisedAddr = "", ""
	for _, l := range h.listeners.kafka {
		switch l.kafka.Name {
		case ops.ProtocolPlaintext:
			c.AdvertisedAddr = l.advertised
		case ops.ProtocolSSL:
			c.TLSAdvertisedAddr = l.advertised
		default:
			named = append(named, l.kafka.Endpoint())
		}
	}
	c.NamedListeners = strings.Join(named, ",")
	return c
}

// awaitReady returns the socket once the node is ready. Until then clients wait in the backlog, unless there are
// other brokers: then their connections are refused, so that they try those. Where the system cannot do that they are
// accepted and reset, after which kafkajs gives up a transaction.
func (l *listener) awaitReady(ctx context.Context, ready func() error, otherBrokers bool) (net.Listener, error) {
	if otherBrokers && l.fixedPort && ready() != nil {
		if resume, err := l.tcp.Pause(); err == nil {
			for ready() != nil && sleep.For(ctx, readyInterval) == nil {
			}
			return l.tcp, resume()
		}
	}
	for ready() != nil && ctx.Err() == nil {
		if !otherBrokers {
			sleep.For(ctx, readyInterval)
			continue
		}
		if err := l.tcp.SetDeadline(time.Now().Add(readyInterval)); err != nil {
			return nil, err
		}
		conn, err := l.tcp.Accept()
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
		case err != nil:
			return nil, err
		case ready() == nil: // the client may have seen the node become ready
			return &primedListener{l.tcp, conn}, l.tcp.SetDeadline(time.Time{})
		default:
			broker.Refuse(conn)
		}
	}
	return l.tcp, l.tcp.SetDeadline(time.Time{})
}

// primedListener returns a connection that was already accepted before any other.
type primedListener struct {
	net.Listener
	first net.Conn // nil once returned
}

func (p *primedListener) Accept() (net.Conn, error) {
	if first := p.first; first != nil {
		p.first = nil
		return first, nil
	}
	return p.Listener.Accept()
}
