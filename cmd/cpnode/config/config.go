package config

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/broker/merge"
	"github.com/cpnode/cpnode/internal/configerr"
	"github.com/cpnode/cpnode/internal/hostport"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/pruner"
	"github.com/cpnode/cpnode/purger"
	"github.com/cpnode/cpnode/raftnode"
)

// Config is everything that a node is started with. Start from Default.
type Config struct {
	// Node is the part of the raft node, without its logger and registerer.
	Node raftnode.Config
	// HTTPAddr is the host:port to serve HTTP on; port 0 picks a free one.
	HTTPAddr string
	// HTTPAdvertise is where clients reach the node, as the node says it; empty is
	// the address it serves on, with the host of its raft port where it serves on all.
	HTTPAdvertise string
	// HTTPSAddr, HTTPSAdvertise and KafkaTLSAddr are those of the ports with TLS, empty for none, and TLS their keys.
	HTTPSAddr, HTTPSAdvertise, KafkaTLSAddr string
	TLS                                     TLS
	// HTTPInsecure and KafkaInsecure allow clients from beyond loopback, without a user or TLS; Insecure allows
	// both, and is Node.Insecure too.
	HTTPInsecure, KafkaInsecure, Insecure bool
	// SuperUsers and AllowedHosts are lists as they were written: see SuperPrincipals and Hosts.
	SuperUsers, AllowedHosts string
	// RequestMemory is api.EmbeddedConfig.RequestMemory.
	RequestMemory int64
	// TopicPurger, FileCleaner, OrphanScanner and Pruner are those of the background workers.
	TopicPurger   purger.TopicPurgerConfig
	FileCleaner   purger.FileCleanerConfig
	OrphanScanner purger.OrphanScannerConfig
	Pruner        pruner.Config
	// Merge is how batches that Kafka's clients wrote are merged: see Merger.
	Merge merge.Config
	// MergeRateSet says that the operator has set Merge.MaxBytesPerSecond.
	MergeRateSet bool
	// InlineBytes is Node.Settings.InlineBytes where there is an object store; Gather is when they move there.
	InlineBytes int64
	Gather      merge.GatherConfig
	// ObjectStore is where the objects of files lie, of type NoObjectStore when that is
	// not the node's business. Its secret key is not read yet: see LazyObjectStore.
	ObjectStore objectstore.Config
	// ObjectSecretFile is the file that holds the secret key.
	ObjectSecretFile string
	// KafkaAddr is where Kafka's clients are served, empty for nowhere, and Kafka how.
	KafkaAddr string
	Kafka     broker.Config
	// PprofAddr is where Go's profiles are served, empty for nowhere.
	PprofAddr string
	// LogLevel is the least severe line that is logged.
	LogLevel slog.Level
	// LogFormat is LogText or LogJSON.
	LogFormat string
}

// The formats of log lines.
const (
	LogText = "text"
	LogJSON = "json"
)

// Where a node listens that was told nothing else.
const (
	DefaultHTTPAddr = "127.0.0.1:7480"
	DefaultRaftAddr = "127.0.0.1:7490"
)

// Default is the configuration of a node that was told nothing but its name.
func Default() Config {
	node := raftnode.DefaultConfig()
	node.DataDir, node.RaftAddr = "cpnode-data", DefaultRaftAddr
	merging := merge.DefaultConfig()
	merging.MaxBytesPerSecond = 32 << 20 // released as the key's default, and not applied
	return Config{
		Node: node, HTTPAddr: DefaultHTTPAddr, RequestMemory: api.DefaultRequestMemory, LogLevel: slog.LevelInfo, LogFormat: LogText,
		TopicPurger: purger.DefaultTopicPurgerConfig(), FileCleaner: purger.DefaultFileCleanerConfig(), Pruner: pruner.DefaultConfig(), Merge: merging,
		InlineBytes: ops.DefaultInlineBytes, Gather: merge.DefaultGatherConfig(),
		ObjectStore: objectstore.Config{Type: NoObjectStore}, Kafka: broker.DefaultConfig(), TLS: TLS{ClientAuth: ClientAuthNone},
		OrphanScanner: purger.DefaultOrphanScannerConfig(),
	}
}

// RaftNode is Node with what a key says about all ports.
func (c *Config) RaftNode() raftnode.Config {
	node := c.Node
	node.Insecure = node.Insecure || c.Insecure
	node.ClientCAFile = c.TLS.ClientCAFile
	return node
}

// Merger is Merge without a limit on the rate, unless the operator has set one: below the rate of
// the producers it would let the state grow without end.
func (c *Config) Merger() merge.Config {
	merging := c.Merge
	if !c.MergeRateSet {
		merging.MaxBytesPerSecond = 0
	}
	return merging
}

// Validate checks what no key can check alone.
func (c *Config) Validate() error {
	if c.Node.NodeID == "" {
		return errors.New("node.id: must be given: a name for this node, such as a")
	}
	switch heartbeat := c.Node.HeartbeatTimeout; {
	case c.Node.ElectionTimeout < heartbeat:
		return fmt.Errorf("raft.election.timeout.ms: must be at least raft.heartbeat.timeout.ms, %d", heartbeat.Milliseconds())
	case c.Node.LeaderLeaseTimeout > heartbeat:
		return fmt.Errorf("raft.leader.lease.timeout.ms: must be at most raft.heartbeat.timeout.ms, %d", heartbeat.Milliseconds())
	}
	node := c.RaftNode()
	if err := node.Validate(); err != nil {
		return renamed(err)
	}
	if !c.Insecure && !c.HTTPInsecure && !hostport.Loopback(c.HTTPAddr) {
		return fmt.Errorf("http.addr: %s is not a loopback address, and passwords need TLS; use 127.0.0.1, https.addr, or --http.insecure on a network you trust", c.HTTPAddr)
	}
	if c.PprofAddr != "" && !hostport.Loopback(c.PprofAddr) {
		return fmt.Errorf("pprof.addr: %s is not a loopback address; profiles show what is in memory: use 127.0.0.1, and a tunnel from elsewhere", c.PprofAddr)
	}
	return cmp.Or(renamed(c.Merge.Validate()), c.validateTLS(), c.validateKafka(), c.ValidateObjectStore())
}

// fieldKeys are the keys of what the parts' Validate names by field.
var fieldKeys = map[configerr.Name]string{
	"NodeID": "node.id", "DataDir": "data.dir", "RaftAddr": "raft.addr", "RaftAdvertise": "raft.advertise", "Peers": "peers", "Insecure": "--raft.insecure",
	"MaxProposalBytes": "proposals.max.bytes", "StateMaxBytes": "state.max.bytes", "RaftTLS": "raft.tls.*", "RaftSecretFile": "raft.secret.file",
	"RaftTLSMode": "raft.tls.mode", "RaftTLSNames": "raft.tls.names",
	"MaxObjectBytes": "merge.max.object.bytes",
	"Directory":      "object.store.directory", "S3.Endpoint": "object.store.endpoint", "S3.Bucket": "object.store.bucket",
	"S3.AccessKey, S3.SecretKey": "object.store.access.key, object.store.secret.key.file",
}

// renamed is an error of a part's Validate with keys in place of fields.
func renamed(err error) error {
	if wrong, ok := errors.AsType[*configerr.Error](err); ok {
		return wrong.Renamed(fieldKeys)
	}
	return err
}

// ParsePeers reads id=host:port,... ; an empty text is no peers.
func ParsePeers(text string) ([]raftnode.Peer, error) {
	var peers []raftnode.Peer
	for _, item := range split(text, ",") {
		id, addr, ok := strings.Cut(item, "=")
		if !ok || id == "" || addr == "" {
			return nil, fmt.Errorf("%q is not id=host:port", item)
		}
		peers = append(peers, raftnode.Peer{ID: id, Addr: addr})
	}
	return peers, nil
}
