package server

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/base/configerr"
	"github.com/cpnode/cpnode/internal/net/hostport"
)

// Validate checks the configuration without reading a file or opening a socket. Start calls it.
func (c *Config) Validate() error {
	return cmp.Or(c.validateNode(), c.validateHTTP(), c.validateWorkers(), c.validateTLS(), c.validateKafka(), c.ValidateObjectStore(),
		c.validateRestore(), c.validateInitialAccess(), c.validateSchemaRegistry(), c.validateCatalog(), c.OAuth.Validate())
}

// Warnings lists settings that are valid but probably not intended. Start logs them.
func (c *Config) Warnings() (warnings []string) {
	for _, p := range c.Node.Peers {
		if p.ID == c.Node.NodeID && hostport.Loopback(c.Node.RaftAddr) && !hostport.Loopback(p.Addr) {
			warnings = append(warnings,
				fmt.Sprintf("raft.addr: %s is on loopback, but peers lists this node at %s; set raft.addr unless a proxy forwards to it",
					c.Node.RaftAddr, p.Addr))
		}
	}
	warnings = append(warnings, c.erasureWarnings()...)
	return append(warnings, c.brokerWarnings()...)
}

// brokerWarnings are those that also concern a broker without disks.
func (c *Config) brokerWarnings() []string {
	const shortestClientTimeout = 10 * time.Second // the default of franz-go, sarama and kafka-go
	warnings := c.tlsWarnings()
	if c.Kafka.CommitInterval >= shortestClientTimeout {
		warnings = append(warnings, fmt.Sprintf("produce.commit.interval.ms: at %d, producers can time out before their records are "+
			"uploaded; lower it, or raise their request timeouts", c.Kafka.CommitInterval.Milliseconds()))
	}
	return warnings
}

func (c *Config) validateNode() error {
	switch heartbeat := c.Node.HeartbeatTimeout; {
	case c.Node.NodeID == "":
		return errors.New("node.id: is required: a name for this node, such as a; cpnode dev runs one without any configuration")
	case c.Node.ElectionTimeout < heartbeat:
		return fmt.Errorf("raft.election.timeout.ms: must be at least raft.heartbeat.timeout.ms, %d", heartbeat.Milliseconds())
	case c.Node.LeaderLeaseTimeout > heartbeat:
		return fmt.Errorf("raft.leader.lease.timeout.ms: must be at most raft.heartbeat.timeout.ms, %d", heartbeat.Milliseconds())
	}
	node := c.raftConfig()
	return withKeyNames(node.Validate())
}

func (c *Config) validateHTTP() error {
	if c.HTTPAddr != "" && !c.Insecure && !c.HTTPInsecure && !hostport.Loopback(c.HTTPAddr) {
		return fmt.Errorf("http.addr: %s is not a loopback address, and passwords need TLS; "+
			"use 127.0.0.1, https.addr, or --http.insecure on a network you trust", c.HTTPAddr)
	}
	return nil
}

func (c *Config) validateWorkers() error {
	for _, name := range c.DisabledWorkers {
		if !slices.Contains(workerNames, name) {
			return fmt.Errorf("DisabledWorkers: %q is not one of %s", name, strings.Join(workerNames, ", "))
		}
	}
	if err := c.Archive.Validate(); err != nil {
		return fmt.Errorf("Archive.%w", err)
	}
	if err := c.Compact.Validate(); err != nil {
		return fmt.Errorf("Compact.%w", err)
	}
	return cmp.Or(configerr.AtLeast("StoreProbeInterval", c.StoreProbeInterval, time.Millisecond), withKeyNames(c.Merge.Validate()))
}

func (c *Config) validateKafka() error {
	if !c.ServesKafka() {
		return nil
	}
	switch listeners, err := c.kafkaListeners(); {
	case err != nil:
		return err
	case !c.hasObjectStore():
		return fmt.Errorf("%s: records are kept in an object store: set object.store.type or object.store.url", listeners[0].key)
	case c.Kafka.MaxSessionTimeout < c.Kafka.MinSessionTimeout:
		return errors.New("group.max.session.timeout.ms: must be at least group.min.session.timeout.ms")
	case c.Kafka.MemoryBytes < int64(c.Kafka.MaxRequestBytes):
		return fmt.Errorf("kafka.request.memory.bytes: must hold one request (socket.request.max.bytes, %d)", c.Kafka.MaxRequestBytes)
	}
	if err := c.Kafka.ConsumerGroups.Validate(); err != nil {
		return withKeyNames(err)
	}
	if invalid, ok := errors.AsType[*configerr.Error](c.Kafka.ShareGroups.Validate()); ok {
		return invalid.Renamed(shareKeyNames)
	}
	if invalid, ok := errors.AsType[*configerr.Error](c.Kafka.StreamsGroups.Validate()); ok {
		return invalid.Renamed(streamsKeyNames)
	}
	kafka := c.Kafka
	kafka.ClusterID = "unknown" // until the cluster has formed
	if err := kafka.Validate(); err != nil {
		if invalid, ok := errors.AsType[*configerr.Error](err); ok && keyNames[invalid.Field] != "" {
			return withKeyNames(err)
		}
		return fmt.Errorf("Kafka.%w", err)
	}
	return nil
}

// keyNames maps the fields that other packages name in their errors to configuration keys.
var keyNames = map[configerr.Name]string{
	"NodeID": "node.id", "DataDir": "data.dir", "RaftAddr": "raft.addr",
	"RaftAdvertise": "raft.advertise", "Peers": "peers", "Insecure": "--raft.insecure",
	"MaxProposalBytes": "proposals.max.bytes", "StateMaxBytes": "state.max.bytes",
	"RaftTLS": "raft.tls.*", "RaftSecretFile": "raft.secret.file",
	"RaftTLSMode": "raft.tls.mode", "RaftTLSNames": "raft.tls.names",
	"Default.SessionTimeout": "group.consumer.session.timeout.ms", "Max.SessionTimeout": "group.consumer.max.session.timeout.ms",
	"Max.HeartbeatInterval":  "group.consumer.max.heartbeat.interval.ms",
	"Max.AssignmentInterval": "group.consumer.max.assignment.interval.ms",
	"SubnetZones":            "client.subnet.zone.map", "ListenerZones": "listener.zone.map", "PeerAddr": "broker.peer.addr",
	"MaxObjectBytes": "merge.max.object.bytes",
	"Directory":      "object.store.directory", "S3.Endpoint": "object.store.endpoint", "S3.Bucket": "object.store.bucket",
	"URL": "object.store.url", "Type": "object.store.type", "Prefix": "object.store.prefix", "S3.Region": "object.store.region",
	"S3.Addressing": "object.store.addressing", "S3.KMSKey": "object.store.kms.key", "S3.AccessKey": "object.store.access.key",
	"S3.AccessKey, S3.SecretKey": "object.store.access.key, object.store.secret.key.file",
}

// shareKeyNames is keyNames for share groups, whose fields have the names of those of the consumer protocol.
var shareKeyNames = map[configerr.Name]string{
	"Default.SessionTimeout": "group.share.session.timeout.ms",
	"Max.SessionTimeout":     "group.share.max.session.timeout.ms",
	"Max.HeartbeatInterval":  "group.share.max.heartbeat.interval.ms",
	"Max.AssignmentInterval": "group.share.max.assignment.interval.ms",
	"Max.LockDuration":       "group.share.max.record.lock.duration.ms",
	"Max.DeliveryLimit":      "group.share.max.delivery.count.limit",
	"Max.MaxLocks":           "group.share.max.partition.max.record.locks",
}

// streamsKeyNames is shareKeyNames for streams groups.
var streamsKeyNames = map[configerr.Name]string{
	"Default.SessionTimeout": "group.streams.session.timeout.ms",
	"Max.SessionTimeout":     "group.streams.max.session.timeout.ms",
	"Max.HeartbeatInterval":  "group.streams.max.heartbeat.interval.ms",
	"Max.AssignmentInterval": "group.streams.max.assignment.interval.ms",
	"MaxStandbyReplicas":     "group.streams.max.standby.replicas",
}

func withKeyNames(err error) error {
	if invalid, ok := errors.AsType[*configerr.Error](err); ok {
		return invalid.Renamed(keyNames)
	}
	return err
}
