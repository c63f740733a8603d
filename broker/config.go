package broker

import (
	"cmp"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/zones"
	"github.com/cpnode/cpnode/internal/base/configerr"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/schemaid"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/internal/net/hostport"
)

// Config configures a broker. Start from DefaultConfig. The corresponding configuration keys are in parentheses.
type Config struct {
	// NodeID is the control plane node that this broker is part of. The control plane assigns its broker ID, and tells the
	// brokers of each other. If it is empty, the broker is standalone, and has no consumer groups.
	NodeID string
	// Transient means that this broker is not a node, and NodeID is only its name. It gets a new broker ID whenever it joins,
	// and its registration is deleted when it leaves or its session ends.
	Transient bool
	// BrokerID is the ID of a standalone broker.
	BrokerID int32
	// Rack is the zone that this broker is in (broker.rack).
	Rack string
	// SubnetZones and ListenerZones tell the zones of clients: "10.0.0.0/20=a,10.0.16.0/20=b" (client.subnet.zone.map), and
	// "ZONE_A:a,ZONE_B:b" (listener.zone.map). The longest matching prefix counts, and else the listener.
	SubnetZones, ListenerZones string
	// ClusterID is what clients are told, and what the keys of objects begin with.
	ClusterID string
	// AdvertisedAddr is where clients are told to find this broker; empty: where it listens
	// (kafka.advertised.addr).
	AdvertisedAddr string
	// TLSAdvertisedAddr is what clients are told whose connection is a *tls.Conn (kafka.tls.advertised.addr).
	// With it, an empty AdvertisedAddr says that this broker has no plain listener.
	TLSAdvertisedAddr string
	// NamedListeners advertises further listeners, which ServeListener serves: the [ops.Listener.Endpoint] of each, with
	// commas between them. With any, an empty AdvertisedAddr says that this broker has no listener PLAINTEXT.
	NamedListeners string
	// PeerAddr is where other brokers reach one of this broker's listeners, to forward the requests of its groups; empty: at
	// its advertised address, unless they share that (broker.peer.addr). Only package server makes that work over TLS.
	PeerAddr string
	// Policy decides which listeners require a login before access control is on, and where passwords are accepted (kafka.insecure).
	Policy access.Policy
	// MaxReauth is how soon a SASL client must authenticate again; 0 means only when its token expires (connections.max.reauth.ms).
	MaxReauth time.Duration
	// MaxConnectionsPerIP limits the connections from one address. Zero means no limit, and a negative value admits only the addresses
	// that have an override (max.connections.per.ip).
	MaxConnectionsPerIP int
	// MaxConnectionsPerIPOverrides has other limits for single hosts: "10.0.0.7:100,gateway:200" (max.connections.per.ip.overrides).
	MaxConnectionsPerIPOverrides string
	// DrainTime is how long Drain directs clients to the other brokers; 0: Drain does nothing (broker.drain.ms).
	DrainTime time.Duration

	// CommitInterval is how often buffered records are uploaded as an object, unless it is full earlier (produce.commit.interval.ms).
	CommitInterval time.Duration
	// PaceProducers gives Java's producers a throttle time that ends shortly before the next object closes (produce.pacing.enable).
	PaceProducers bool
	// RowsPerSecond is the cluster's budget of rows, of which each broker has an equal share. Above it the commit
	// interval grows, up to a second. 0 is no bound.
	RowsPerSecond int64
	// InlineMaxBytes of records travel in one commit instead of an object; 0: none do (produce.inline.max.bytes).
	// Above InlineRateBytes a second of such batches all go into objects (produce.inline.rate.bytes).
	// It needs a control plane whose settings have InlineBytes.
	InlineMaxBytes  int
	InlineRateBytes int64
	// InlineBudgetBytes a second go inline beyond that rate, for producers that their requests in flight would hold back;
	// 0: none do (produce.inline.budget.bytes). Negative means DefaultInlineBudget.
	InlineBudgetBytes int64
	// MaxMessageBytes bounds one batch of records (max.message.bytes).
	MaxMessageBytes int
	// MaxTimestampAhead is how far in the future a record's time may be; a wrong one would
	// hold up retention (message.timestamp.after.max.ms).
	MaxTimestampAhead time.Duration
	// TableMaxLag replaces the default of table.max.lag.ms, unless it is 0.
	TableMaxLag time.Duration

	// MaxRequestBytes bounds one request (socket.request.max.bytes).
	MaxRequestBytes int
	// MemoryBytes bounds the requests in memory: beyond it connections are not read. The records in responses have a bound of
	// the same size: beyond it a response holds one batch (kafka.request.memory.bytes).
	MemoryBytes int64
	// CacheBytes of what was written or read last are kept in memory (fetch.cache.max.bytes).
	CacheBytes int64
	// MaxFetchBytes bounds the records in one response, except for its first batch (fetch.max.bytes).
	MaxFetchBytes int32

	// AutoCreateTopics creates a topic when a client that allows it asks for its metadata (auto.create.topics.enable).
	// Partitions is the default number of partitions (num.partitions).
	AutoCreateTopics bool
	Partitions       int32
	// DisableTopicDeletion rejects DeleteTopics (delete.topic.enable=false).
	DisableTopicDeletion bool

	// MinSessionTimeout and MaxSessionTimeout bound what members of consumer groups may ask for
	// (group.min.session.timeout.ms, group.max.session.timeout.ms). InitialRebalanceDelay is how long
	// the first member of a group waits for others (group.initial.rebalance.delay.ms).
	// MaxGroupMembers bounds a group (group.max.size).
	MinSessionTimeout, MaxSessionTimeout, InitialRebalanceDelay time.Duration
	MaxGroupMembers                                             int

	// ConsumerGroups is for groups of the consumer protocol; zero means the defaults (group.consumer.*).
	ConsumerGroups group.ConsumerConfig
	// ShareGroups is for share groups; zero means the defaults (group.share.*).
	ShareGroups group.ShareConfig
	// StreamsGroups is for streams groups; zero means the defaults (group.streams.*).
	StreamsGroups group.StreamsConfig
	// MaxShareSessions bounds the share consumers that fetch from this broker; zero means the default
	// (group.share.max.share.sessions).
	MaxShareSessions int
	// DeadLetterPrefix is what the names of dead-letter topics must begin with; empty allows any name
	// (errors.deadletterqueue.topic.name.prefix).
	DeadLetterPrefix string
	// AutoCreateDeadLetterTopics creates a share group's dead-letter topic when it is needed
	// (errors.deadletterqueue.auto.create.topics.enable).
	AutoCreateDeadLetterTopics bool

	// Quotas are shared with the node, which runs their Follow. If it is nil, the broker keeps its own.
	Quotas *Quotas

	// MaxTransactionTimeout bounds the timeout that a transactional producer may ask for; zero means the default
	// (transaction.max.timeout.ms).
	MaxTransactionTimeout time.Duration

	// MigrationSourceFile is the client.properties of the Kafka cluster that topics are migrated from; empty: there is none
	// (migration.source.file). MigrationBytesPerSecond bounds what this broker copies; 0 is no bound (migration.max.bytes.per.second).
	MigrationSourceFile     string
	MigrationBytesPerSecond int64

	// Logger and Registerer may be nil.
	Logger     *slog.Logger
	Registerer prometheus.Registerer

	networkSetting //nolint:unused // package hostnet calls its methods
	schemaSetting  //nolint:unused // package schemaid calls its methods
}

// schemaSetting lets package server give the broker the registry that validates schema ids.
type schemaSetting = schemaid.Setting //nolint:unused // as for its field

// networkSetting lets the simulator replace the network.
type networkSetting = hostnet.Setting //nolint:unused // as for its field

// DefaultConfig suits an object store that charges for each PUT.
func DefaultConfig() Config {
	return Config{
		BrokerID:              1,
		ClusterID:             "cpnode",
		CommitInterval:        250 * time.Millisecond,
		RowsPerSecond:         60_000,
		MaxMessageBytes:       1<<20 + 12,
		MaxTimestampAhead:     time.Hour,
		InlineMaxBytes:        64 << 10,
		InlineRateBytes:       defaultInlineRate,
		InlineBudgetBytes:     DefaultInlineBudget,
		MaxRequestBytes:       100 << 20,
		MemoryBytes:           256 << 20,
		CacheBytes:            256 << 20,
		MaxFetchBytes:         55 << 20,
		Partitions:            1,
		MinSessionTimeout:     6 * time.Second,
		MaxSessionTimeout:     30 * time.Minute,
		InitialRebalanceDelay: 3 * time.Second,
		MaxGroupMembers:       10_000,
		ConsumerGroups:        group.DefaultConsumerConfig(),
		ShareGroups:           group.DefaultShareConfig(),
		StreamsGroups:         group.DefaultStreamsConfig(),
		MaxShareSessions:      defaultMaxShareSessions,
		DeadLetterPrefix:      "dlq.",
		MaxTransactionTimeout: defaultMaxTransactionTimeout,

		MigrationBytesPerSecond: 64 << 20,
	}
}

const (
	defaultMaxTransactionTimeout = 15 * time.Minute
	defaultInlineRate            = 384 << 10
	defaultMaxShareSessions      = 2000 // as in Kafka
	// DefaultInlineBudget is the default of Config.InlineBudgetBytes.
	DefaultInlineBudget = 16 << 20
)

// inlineBudget resolves a negative budget.
func (c *Config) inlineBudget() int64 {
	if c.InlineBudgetBytes < 0 {
		return DefaultInlineBudget
	}
	return c.InlineBudgetBytes
}

func (c *Config) maxTransactionTimeout() time.Duration {
	return cmp.Or(c.MaxTransactionTimeout, defaultMaxTransactionTimeout)
}

func (c *Config) namedEndpoints() []string {
	return strings.FieldsFunc(c.NamedListeners, func(r rune) bool { return r == ',' })
}

func (c *Config) validatePeerAddr() error {
	_, _, err := net.SplitHostPort(c.PeerAddr)
	if c.PeerAddr != "" && (err != nil || hostport.Wildcard(c.PeerAddr) || len(c.PeerAddr) > cluster.MaxPeerAddr) {
		return configerr.Errorf("PeerAddr",
			"%q must be a host:port that other brokers can reach, of at most %d bytes", c.PeerAddr, cluster.MaxPeerAddr)
	}
	return nil
}

// Validate names the first field that is wrong.
func (c *Config) Validate() error {
	if _, _, err := net.SplitHostPort(c.AdvertisedAddr); c.AdvertisedAddr != "" && err != nil {
		return fmt.Errorf("AdvertisedAddr: %q must be host:port", c.AdvertisedAddr)
	}
	if _, _, err := net.SplitHostPort(c.TLSAdvertisedAddr); c.TLSAdvertisedAddr != "" && err != nil {
		return fmt.Errorf("TLSAdvertisedAddr: %q must be host:port", c.TLSAdvertisedAddr)
	}
	if err := cmp.Or(c.validatePeerAddr(), c.validateConnectionLimits()); err != nil {
		return err
	}
	if _, err := zones.Parse(c.SubnetZones, c.ListenerZones); err != nil {
		return err
	}
	for _, endpoint := range c.namedEndpoints() {
		_, addr, _ := strings.Cut(endpoint, "://")
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return fmt.Errorf("NamedListeners: %q must be NAME:PROTOCOL://host:port", endpoint)
		}
	}
	for _, f := range []struct {
		name         string
		value, least int64
	}{
		{"RowsPerSecond", c.RowsPerSecond, 0},
		{"BrokerID", int64(c.BrokerID), 0},
		{"MaxReauth", int64(c.MaxReauth), 0},
		{"CommitInterval", int64(c.CommitInterval), 0},
		{"MaxMessageBytes", int64(c.MaxMessageBytes), recordbatch.HeaderBytes},
		{"MaxTimestampAhead", int64(c.MaxTimestampAhead), 0},
		{"MaxRequestBytes", int64(c.MaxRequestBytes), 1 << 10},
		{"MemoryBytes", c.MemoryBytes, int64(c.MaxRequestBytes)},
		{"CacheBytes", c.CacheBytes, 0},
		{"MaxFetchBytes", int64(c.MaxFetchBytes), 1 << 10},
		{"Partitions", int64(c.Partitions), 1},
		{"MinSessionTimeout", int64(c.MinSessionTimeout), 1},
		{"MaxSessionTimeout", int64(c.MaxSessionTimeout), int64(c.MinSessionTimeout)},
		{"InitialRebalanceDelay", int64(c.InitialRebalanceDelay), 0},
		{"MaxGroupMembers", int64(c.MaxGroupMembers), 1},
		{"InlineMaxBytes", int64(c.InlineMaxBytes), 0},
		{"InlineRateBytes", c.InlineRateBytes, 0},
		{"MaxTransactionTimeout", int64(c.MaxTransactionTimeout), 0},
		{"MigrationBytesPerSecond", c.MigrationBytesPerSecond, 0},
		{"DrainTime", int64(c.DrainTime), 0},
	} {
		if f.value < f.least {
			return fmt.Errorf("%s: %d must be at least %d", f.name, f.value, f.least)
		}
	}
	if err := c.ConsumerGroups.Validate(); err != nil {
		return fmt.Errorf("ConsumerGroups.%w", err)
	}
	if err := c.ShareGroups.Validate(); err != nil {
		return fmt.Errorf("ShareGroups.%w", err)
	}
	if err := c.StreamsGroups.Validate(); err != nil {
		return fmt.Errorf("StreamsGroups.%w", err)
	}
	if c.Transient && c.NodeID == "" {
		return fmt.Errorf("NodeID: a transient broker requires a name")
	}
	if c.ClusterID == "" {
		return fmt.Errorf("ClusterID: is required")
	}
	return nil
}

func (c *Config) consumerGroups() *group.ConsumerConfig {
	return new(cmp.Or(c.ConsumerGroups, group.DefaultConsumerConfig()))
}

func (c *Config) streamsGroups() *group.StreamsConfig {
	return new(cmp.Or(c.StreamsGroups, group.DefaultStreamsConfig()))
}

func (c *Config) shareGroups() *group.ShareConfig {
	return new(cmp.Or(c.ShareGroups, group.DefaultShareConfig()))
}
