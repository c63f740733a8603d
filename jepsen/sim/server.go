package sim

import (
	"context"
	"log/slog"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/sim/mix"
	"github.com/cpnode/cpnode/server"
)

// The ports of every machine.
const (
	raftPort     = 7400
	httpPort     = 7480
	kafkaPort    = 9092
	registryPort = 8081
)

const (
	// drainTime is the default of cpnode serve.
	drainTime = 7 * time.Second
	// keepDeletedFor is how long an object outlives its last batch, and how far back the archive reaches.
	keepDeletedFor = 10 * time.Second
	// cacheBytes hold a few seconds of the load, so that consumers read from the bucket too.
	cacheBytes = 128 << 10
)

func (m *machine) addr(port uint16) string { return netip.AddrPortFrom(m.ip, port).String() }

// startServer starts a node with its broker, as cpnode serve does.
func (m *machine) startServer(p *process) error {
	c := m.serverConfig(p)
	s, err := server.Start(context.Background(), c)
	if err != nil {
		return err
	}
	p.program = s
	p.node = s.Node()
	p.plane = s.Plane()
	return nil
}

// startBroker starts a broker without disks, as cpnode broker does.
func (m *machine) startBroker(p *process) error {
	var endpoints []string
	for _, n := range m.cluster.nodes {
		endpoints = append(endpoints, "http://"+n.addr(httpPort))
	}
	c := server.DefaultBrokerConfig(endpoints...)
	c.Config = m.serverConfig(p)
	c.Kafka.NodeID = m.name
	b, err := server.StartBroker(context.Background(), c)
	if err == nil {
		p.program = b
	}
	return err
}

func (m *machine) serverConfig(p *process) server.Config {
	c := server.DefaultConfig()
	hostnet.Set(&c, p.host)
	c.HTTPAddr = m.addr(httpPort)
	c.KafkaAddr = m.addr(kafkaPort)
	c.Objects = m.bucket.Load().NewClient(p.over)
	c.Logger = slog.New(fencingCheck{m.logger().Handler(), m, p})
	c.Registry = prometheus.NewRegistry()
	p.metrics = c.Registry

	c.Kafka.Rack = m.zone
	c.Kafka.MinSessionTimeout = time.Second
	if m.isNode {
		c.Node = m.nodeConfig(p)
	}
	if m.cluster.scenario.Mix != nil {
		m.applyMixed(&c)
	} else {
		m.applyLong(&c)
	}
	if plan := m.cluster.scenario.Mix; plan != nil && plan.Has(mix.Glue) {
		useGlue(&c, m.glueTransport(p))
	}
	return c
}

// applyLong leaves the default time-outs, since the bound on a client's pause is a promise about those. Only the background work is
// so much quicker that a run of two minutes sees all of it.
func (m *machine) applyLong(c *server.Config) {
	c.Node.Settings.UndeleteWindowMs = workEvery.Milliseconds()
	c.Kafka.DrainTime = drainTime
	c.Kafka.CacheBytes = cacheBytes
	if m.cluster.scenario.SmallInline {
		c.Kafka.InlineMaxBytes = kafka.LargeBytes
		c.InlineBytes = smallInlineBytes
	}

	c.Gather.MaxAge = workEvery
	c.Merge.Interval = workEvery
	c.Merge.MinAge = 5 * time.Second
	c.Pruner.RetentionInterval = workEvery
	c.TopicPurger.Interval = workEvery
	c.FileCleaner.Interval = workEvery
	c.FileCleaner.Retention = keepDeletedFor
	c.ArchiveWindow = keepDeletedFor
}

// smallInlineBytes are reached within seconds while nothing is gathered.
const smallInlineBytes = 256 << 10
