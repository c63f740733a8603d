package raftnode

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/internal/configerr"
	"github.com/cpnode/cpnode/internal/hostport"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/store"
)

// Peer is one node of the cluster.
type Peer = peer.Peer

// TLSFiles names PEM files. They are read again when they change.
type TLSFiles = peer.TLSFiles

// Config says how to run a node. Start from DefaultConfig.
type Config struct {
	// NodeID names the node within its cluster for ever; 1 to 64 bytes of
	// letters, digits, '.', '_', '-'.
	NodeID string
	// DataDir holds everything the node keeps; it is made when missing.
	DataDir string
	// RaftAddr is the host:port to listen on. Port 0 picks a free one.
	RaftAddr string
	// RaftAdvertise is where others reach this node; empty: the address of this
	// node in Peers, or else the one it listens on.
	RaftAdvertise string
	// HTTPAdvertise is where clients reach this node, for others to know; it may be
	// empty.
	HTTPAdvertise string
	// HTTPSAdvertise is the same over TLS.
	HTTPSAdvertise string
	// Peers lists every node of the cluster, this one included. Nodes that are to form
	// a cluster need the same list. Later it only says where to look for the others.
	// Without peers at its first start, the node is a cluster of its own.
	Peers []Peer

	// RaftTLS and RaftSecretFile are how nodes recognise each other: by certificates,
	// or by a secret that all of them share. Both are set only on the way to TLS.
	RaftTLS        TLSFiles
	RaftSecretFile string
	// RaftTLSMode is the step of that way: peer.TLSAccept, peer.TLSDial, or peer.TLSRequire, for which empty stands.
	RaftTLSMode string
	// RaftTLSNames are common or DNS names, one of which each node's certificate bears. Without any, every
	// certificate of the authority is a node's.
	RaftTLSNames []string
	// ClientCAFile holds the authorities of clients, if any. Where they are the nodes' too, RaftTLSNames must be given.
	ClientCAFile string
	// Insecure permits a RaftAddr beyond loopback that takes connections with neither certificate nor secret.
	Insecure bool

	// DeadNodeCleanup is how long a voter may be silent before the leader removes it.
	// Three voters always stay. 0: none is removed.
	DeadNodeCleanup time.Duration

	// Settings go into log entries and bound requests.
	Settings ops.Settings
	// MaxProposals and MaxProposalBytes bound the log entries that wait for their
	// outcome. Beyond them a write is refused with OVERLOADED.
	MaxProposals     int
	MaxProposalBytes int64
	// OutcomeTimeout bounds the wait for one entry's outcome.
	OutcomeTimeout time.Duration
	// ReadTimeout bounds the wait until a read may be answered.
	ReadTimeout time.Duration

	// HeartbeatTimeout, ElectionTimeout, LeaderLeaseTimeout and CommitTimeout
	// are raft's.
	HeartbeatTimeout   time.Duration
	ElectionTimeout    time.Duration
	LeaderLeaseTimeout time.Duration
	CommitTimeout      time.Duration
	// MaxAppendEntries bounds the entries of one message, of one write to the
	// log, and of one transaction on the state.
	MaxAppendEntries int
	// TrailingLogs is how many entries stay in the log behind a snapshot. A node that
	// was away for a moment, or is busy installing a snapshot, then needs no other.
	TrailingLogs uint64
	// SnapshotThreshold is after how many entries the next snapshot is taken. The node
	// looks for that every one to two SnapshotIntervals.
	SnapshotThreshold uint64
	SnapshotInterval  time.Duration

	// RaftLogStore is where a new directory keeps the entries of raft's log:
	// LogStoreBoltDB or LogStoreWAL. Existing entries stay where they are.
	RaftLogStore string

	// LeaderSlowDisk is how long a leader stays whose writes to the raft log are slow, or
	// who commits nothing though entries wait. Then it makes way for another. 0: for ever.
	LeaderSlowDisk time.Duration
	// SlowWrite is how long a write takes that the log tells of, with where its time went. 0: none.
	SlowWrite time.Duration
	// CheckpointInterval is how often the nodes compare digests of their states, unless
	// nothing has changed. 0: never.
	CheckpointInterval time.Duration
	// ClockMaxSkew is how far a leader's clock may be from a majority's.
	ClockMaxSkew time.Duration
	// ClockSettle is how long the clocks of a majority must run evenly before anything is
	// deleted for its age. It counts from the start of a node, and again whenever a clock is
	// set. 0: there is no wait.
	ClockSettle time.Duration
	// DiskMinFree is how many bytes must be free in the data directory's file system.
	// With less, the node refuses what clients write. 0: it does not look.
	DiskMinFree int64

	// StateSync says when the state file is synced. "always": with every transaction.
	// "interval": after StateSyncInterval or StateSyncMaxTransactions, whichever comes
	// first, and with every snapshot. If the machine crashes in between, the log brings
	// back what the state has lost.
	StateSync                string
	StateSyncInterval        time.Duration
	StateSyncMaxTransactions int
	// LogMaxBytes is the size beyond which the log keeps fewer entries than TrailingLogs; 0 is no bound.
	LogMaxBytes int64
	// EraseInterval is how often the node removes old log entries, whatever TrailingLogs says, and overwrites the free pages
	// of its state. Both can hold inline records. Backups then have zeros for free pages. 0 turns all this off.
	EraseInterval time.Duration
	// StateMaxBytes bounds the state file, and is at least 64 MiB. 0 stands for 64 GiB with
	// StateSync "interval", else for no bound. A quarter of it, at most 256 MiB, is reserved
	// for operations that free space. Entries that do not fit wait.
	StateMaxBytes int
	// Child checks a state file that a crash of the machine may have torn, in a process
	// of its own. The zero value starts this executable again, so its main must call
	// store.ChildMain first. Without that, such a file is refused.
	Child store.Child

	// Logger takes the node's and raft's lines; nil drops them.
	Logger *slog.Logger
	// Registerer takes the metrics; nil keeps none. Nodes that share a process
	// need one each, or labels (prometheus.WrapRegistererWith).
	Registerer prometheus.Registerer
	// MayForm, if set, is called before empty nodes form a new cluster. While it returns an error they wait, and Ready
	// reports that error. Joining an existing cluster does not call it.
	MayForm func(context.Context) error
	// AwaitOwner keeps a restored node from being ready until an archiver has looked for the owner of its object store.
	AwaitOwner bool
	// Now is the wall clock that stamps entries.
	Now func() time.Time

	// Surroundings replace the network and the disk, for tests and simulators.
	Surroundings Surroundings

	// beforeAppend is called before each append to the raft log, for tests.
	beforeAppend func()
	// beforeTerm is called before each term is stored, for tests.
	beforeTerm func(term uint64)
	// confirm overrides how leadership is confirmed, for tests that compare.
	confirm confirmFunc
	// clockPatience is how long the state's clock may be ahead before it is set back.
	clockPatience time.Duration
	// pollInterval is how often a leader asks the members how they are, and a node
	// without a leader whether it still is one.
	pollInterval time.Duration
	// leaderWait is how long a request waits for the next leader.
	leaderWait time.Duration
	// featureLevel is what this node supports: that of its release, but for tests.
	featureLevel uint64
}

// Surroundings are what a node meets outside of its process. What is nil is real.
type Surroundings struct {
	// Listen and Dial make the connections between nodes, in place of TCP. Dial ends
	// with its context. A read whose deadline has passed still returns what has arrived,
	// or the end of the connection. Only without either does it say that it is late.
	Listen func(addr string) (net.Listener, error)
	Dial   func(ctx context.Context, addr string) (net.Conn, error)
	// Log keeps raft's entries and promises in place of the files of RaftLogStore. It
	// is called once, by Open, and its result closed with the node.
	Log func() (LogDisk, error)
	// LogWrite is called before entries or a term are written to the log. The write waits until it returns.
	LogWrite func()
	// State sees each change to the files of the state before it is made, and refuses
	// it with an error: see store.Options.Watch.
	State func(store.Change) error
	// Apply is called before committed entries reach the state, with when the leader took the
	// last of them. They wait until it returns, while raft goes on.
	Apply func(taken time.Time)
	// FreeBytes is what is free in the data directory's file system, negative when
	// it is not known.
	FreeBytes func() int64
	// BootID tells the boots of the machine apart.
	BootID func() string
}

// defaultRaftAddr is that of an embedded node. The daemon has another port (server.DefaultRaftAddr):
// both were released, and clusters have them in their lists of members.
const defaultRaftAddr = "127.0.0.1:7400"

// DefaultConfig is everything but NodeID, DataDir and the addresses. Its timers
// let the others notice a dead leader within a second and have a new one within
// two, also on machines where a disk write now and then takes 200 ms. 50 transactions
// between syncs keep the state file below twice its content where each changes most pages,
// and cost no more than 200 do (BenchmarkSyncPoints of package store).
func DefaultConfig() Config {
	return Config{
		RaftAddr: defaultRaftAddr, RaftTLSMode: peer.TLSRequire,
		Settings: ops.DefaultSettings(), MaxProposals: 4096, MaxProposalBytes: 64 << 20,
		OutcomeTimeout: 10 * time.Second, ReadTimeout: 5 * time.Second,
		HeartbeatTimeout: 500 * time.Millisecond, ElectionTimeout: 500 * time.Millisecond,
		LeaderLeaseTimeout: 500 * time.Millisecond, CommitTimeout: 50 * time.Millisecond,
		LeaderSlowDisk: 5 * time.Second, SlowWrite: time.Second, DiskMinFree: 256 << 20,
		ClockMaxSkew: 10 * time.Second, ClockSettle: 5 * time.Minute, CheckpointInterval: 10 * time.Second,
		MaxAppendEntries: 512,
		TrailingLogs:     32_768, SnapshotThreshold: 32_768, SnapshotInterval: 30 * time.Second, LogMaxBytes: 512 << 20,
		RaftLogStore: LogStoreWAL,
		StateSync:    StateSyncInterval, StateSyncInterval: time.Second, StateSyncMaxTransactions: 50,
		Now: time.Now, clockPatience: 30 * time.Second, pollInterval: time.Second,
		leaderWait: 500 * time.Millisecond, featureLevel: ops.FeatureLevel,
	}
}

// Fields that messages name beside the wrong one.
const (
	raftAddr       configerr.Name = "RaftAddr"
	raftAdvertise  configerr.Name = "RaftAdvertise"
	raftTLS        configerr.Name = "RaftTLS"
	raftTLSMode    configerr.Name = "RaftTLSMode"
	raftSecretFile configerr.Name = "RaftSecretFile"
)

// Validate names the first field that is wrong.
func (c *Config) Validate() error {
	switch {
	case !peer.ValidNodeID(c.NodeID):
		return configerr.Errorf("NodeID", "%q must be 1 to %d letters, digits, '.', '_' or '-'", c.NodeID, peer.MaxNodeID)
	case c.DataDir == "":
		return configerr.Errorf("DataDir", "is required")
	case c.MaxProposals < 1:
		return configerr.Errorf("MaxProposals", "%d must be at least 1", c.MaxProposals)
	case c.MaxProposalBytes < int64(max(c.Settings.Limits.EntryBytes, c.Settings.Limits.SealEntryBytes)):
		return configerr.Errorf("MaxProposalBytes", "%d must be large enough for one entry (%d, or %d for a seal)",
			c.MaxProposalBytes, c.Settings.Limits.EntryBytes, c.Settings.Limits.SealEntryBytes)
	case c.Settings.Limits.EntryBytes < 1 || c.Settings.Limits.RequestBytes < 1:
		return configerr.Errorf("Settings.Limits", "EntryBytes and RequestBytes must be at least 1")
	case c.OutcomeTimeout <= 0:
		return configerr.Errorf("OutcomeTimeout", "must be positive")
	case c.ReadTimeout <= 0:
		return configerr.Errorf("ReadTimeout", "must be positive")
	case c.StateSync != StateSyncAlways && c.StateSync != StateSyncInterval:
		return configerr.Errorf("StateSync", "%q must be %q or %q", c.StateSync, StateSyncAlways, StateSyncInterval)
	case c.RaftLogStore != LogStoreBoltDB && c.RaftLogStore != LogStoreWAL:
		return configerr.Errorf("RaftLogStore", "%q must be %q or %q", c.RaftLogStore, LogStoreBoltDB, LogStoreWAL)
	case c.StateSyncInterval <= 0:
		return configerr.Errorf("StateSyncInterval", "must be positive")
	case c.StateSyncMaxTransactions < 1:
		return configerr.Errorf("StateSyncMaxTransactions", "%d must be at least 1", c.StateSyncMaxTransactions)
	case c.StateMaxBytes != 0 && c.StateMaxBytes < minStateBytes:
		return configerr.Errorf("StateMaxBytes", "%d must be 0 or at least %d", c.StateMaxBytes, minStateBytes)
	case c.ClockMaxSkew <= 0:
		return configerr.Errorf("ClockMaxSkew", "must be positive")
	case c.ClockSettle < 0:
		return configerr.Errorf("ClockSettle", "must not be negative")
	case c.LeaderSlowDisk < 0 || c.DiskMinFree < 0 || c.CheckpointInterval < 0:
		return configerr.Errorf("LeaderSlowDisk, DiskMinFree and CheckpointInterval", "must not be negative")
	case c.Now == nil:
		return configerr.Errorf("Now", "is required")
	}
	if err := peer.ValidAddr(c.RaftAddr, true); err != nil {
		return configerr.Errorf(raftAddr, "%w", err)
	}
	if err := c.validateSecurity(); err != nil {
		return err
	}
	if err := c.validatePeers(); err != nil {
		return err
	}
	if err := raft.ValidateConfig(c.RaftConfig()); err != nil {
		return fmt.Errorf("raft timers: %w", err)
	}
	return nil
}

func (c *Config) validatePeers() error {
	if c.RaftAdvertise != "" {
		if err := peer.ValidAddr(c.RaftAdvertise, false); err != nil {
			return configerr.Errorf(raftAdvertise, "%w", err)
		}
	}
	if err := peer.CheckList(c.Peers, c.NodeID); err != nil {
		return configerr.Errorf("Peers", "%w", err)
	}
	for _, p := range c.Peers {
		if p.ID == c.NodeID && c.RaftAdvertise != "" && !strings.EqualFold(p.Addr, c.RaftAdvertise) {
			return configerr.Errorf("Peers", "%s=%s is this node, and %s is %s; set the same address in both, or omit %[3]s",
				p.ID, p.Addr, raftAdvertise, c.RaftAdvertise)
		}
	}
	if len(c.Peers) == 0 && c.RaftAdvertise == "" && hostport.Wildcard(c.RaftAddr) {
		return configerr.Errorf(raftAdvertise, "is required: %s %s is not an address that other nodes can connect to", raftAddr, c.RaftAddr)
	}
	return nil
}

// Security is what the raft port goes by.
func (c *Config) Security() peer.SecurityConfig {
	return peer.SecurityConfig{
		TLS: c.RaftTLS, Mode: c.RaftTLSMode, Names: c.RaftTLSNames, ClientCAFile: c.ClientCAFile, SecretFile: c.RaftSecretFile,
	}
}

func (c *Config) validateSecurity() error {
	moving := c.RaftTLSMode == peer.TLSAccept || c.RaftTLSMode == peer.TLSDial
	exposed := c.RaftSecretFile == "" && !c.Insecure && !hostport.Loopback(c.RaftAddr) // where plain connections are taken
	t := c.RaftTLS
	given := c.RaftTLS != TLSFiles{}
	switch {
	case given && (t.CertFile == "" || t.KeyFile == "" || t.CAFile == ""):
		return configerr.Errorf(raftTLS, "certificate, key and CA must be set together")
	case !moving && c.RaftTLSMode != "" && c.RaftTLSMode != peer.TLSRequire:
		return configerr.Errorf(raftTLSMode, "%q must be %q, %q or %q", c.RaftTLSMode, peer.TLSAccept, peer.TLSDial, peer.TLSRequire)
	case !given && (moving || len(c.RaftTLSNames) > 0):
		return configerr.Errorf(raftTLS, "certificate, key and CA are required with %s or %s", raftTLSMode, configerr.Name("RaftTLSNames"))
	case slices.Contains(c.RaftTLSNames, ""):
		return configerr.Errorf("RaftTLSNames", "names must not be empty")
	case moving && exposed:
		return configerr.Errorf(raftTLSMode, "%s also accepts plaintext connections, and %s is not a loopback address; keep "+
			"%s or %s until it is %s", c.RaftTLSMode, c.RaftAddr, raftSecretFile, configerr.Name("Insecure"), peer.TLSRequire)
	case given && !moving && c.RaftSecretFile != "":
		return configerr.Errorf(raftSecretFile, "cannot be combined with %s; set one of them, or %s while a running cluster "+
			"migrates to TLS", raftTLS, raftTLSMode)
	case !given && exposed:
		return configerr.Errorf(raftAddr, "%s is not a loopback address, and anyone who can reach it could change the "+
			"cluster; set %s or %s, or %s on a trusted network", c.RaftAddr, raftTLS, raftSecretFile, configerr.Name("Insecure"))
	case c.DeadNodeCleanup < 0:
		return configerr.Errorf("DeadNodeCleanup", "must not be negative")
	}
	return nil
}

const minStateBytes = 64 << 20

// RaftConfig is the raft configuration that the node runs with, without logger and
// with the node's name for its server id.
func (c *Config) RaftConfig() *raft.Config {
	r := raft.DefaultConfig()
	r.LocalID = raft.ServerID(c.NodeID)
	r.HeartbeatTimeout = c.HeartbeatTimeout
	r.ElectionTimeout = c.ElectionTimeout
	r.LeaderLeaseTimeout = c.LeaderLeaseTimeout
	r.CommitTimeout = c.CommitTimeout
	r.MaxAppendEntries = c.MaxAppendEntries
	r.BatchApplyCh = true
	r.TrailingLogs = c.TrailingLogs
	r.SnapshotThreshold = c.SnapshotThreshold
	r.SnapshotInterval = c.SnapshotInterval
	r.NoLegacyTelemetry = true
	// A snapshot is a record of the state file, which is there already.
	r.NoSnapshotRestoreOnStart = true
	return r
}
