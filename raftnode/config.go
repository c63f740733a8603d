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

	"github.com/cpnode/cpnode/internal/base/configerr"
	"github.com/cpnode/cpnode/internal/net/hostport"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/store"
)

// Peer is the ID and raft address of one node of the cluster.
type Peer = peer.Peer

// TLSFiles names the PEM files of the raft port. They are reloaded when they change.
type TLSFiles = peer.TLSFiles

// Config configures a node. Start from DefaultConfig.
type Config struct {
	// NodeID is the permanent name of the node within its cluster: 1 to 64 letters, digits, '.', '_' or '-'.
	NodeID string
	// DataDir holds all files of the node. It is created if it does not exist.
	DataDir string
	// RaftAddr is the host:port to listen on. Port 0 picks a free one.
	RaftAddr string
	// RaftAdvertise is the address at which other nodes reach this node. If it is empty, this node's address in Peers is
	// used, or else the one that it listens on.
	RaftAdvertise string
	// HTTPAdvertise is the address at which clients reach this node. It is only reported to other nodes, and may be
	// empty.
	HTTPAdvertise string
	// HTTPSAdvertise is like HTTPAdvertise, for TLS.
	HTTPSAdvertise string
	// Peers lists every node of the cluster, including this one. Nodes that are to form a cluster need the same list.
	// Once the cluster exists, the list is only used to find the other nodes. A node that has no peers at its first
	// start is a cluster of its own.
	Peers []Peer

	// RaftTLS and RaftSecretFile select how nodes authenticate each other: by certificates, or by a shared secret. Both
	// are set only during a migration to TLS.
	RaftTLS        TLSFiles
	RaftSecretFile string
	// RaftTLSMode is the step of that migration: peer.TLSAccept, peer.TLSDial or peer.TLSRequire. Empty means
	// peer.TLSRequire.
	RaftTLSMode string
	// RaftTLSNames lists common names or DNS names, one of which every node's certificate must have. If it is empty, any
	// certificate signed by the CA is accepted as a node's.
	RaftTLSNames []string
	// ClientCAFile holds the CAs of client certificates, if any. If they also sign the nodes' certificates, RaftTLSNames
	// is required.
	ClientCAFile string
	// Insecure allows RaftAddr to be a non-loopback address although connections need neither a certificate nor a
	// secret.
	Insecure bool

	// DeadNodeCleanup is how long a voter may be unreachable before the leader removes it. At least three voters always
	// remain. 0 disables the removal.
	DeadNodeCleanup time.Duration

	// Settings holds the values that the leader writes into log entries, and the limits on requests.
	Settings ops.Settings
	// MaxProposals and MaxProposalBytes bound the number and total size of the log entries that await their result.
	// Beyond them, a write is rejected with OVERLOADED.
	MaxProposals     int
	MaxProposalBytes int64
	// OutcomeTimeout bounds the wait for the result of one log entry.
	OutcomeTimeout time.Duration
	// ReadTimeout bounds how long a read waits for its consistency level.
	ReadTimeout time.Duration

	// HeartbeatTimeout, ElectionTimeout, LeaderLeaseTimeout and CommitTimeout are passed to the fields of raft.Config
	// with the same names.
	HeartbeatTimeout   time.Duration
	ElectionTimeout    time.Duration
	LeaderLeaseTimeout time.Duration
	CommitTimeout      time.Duration
	// MaxAppendEntries bounds the number of entries in one AppendEntries RPC, one write to the log, and one batch
	// passed to the state machine.
	MaxAppendEntries int
	// TrailingLogs is how many entries remain in the log after a snapshot. A follower that was briefly down, or is busy
	// installing a snapshot, can then catch up from the log.
	TrailingLogs uint64
	// SnapshotThreshold is the number of new entries after which a snapshot is taken. The node checks it every one to
	// two SnapshotIntervals.
	SnapshotThreshold uint64
	SnapshotInterval  time.Duration

	// RaftLogStore selects where a new data directory keeps the entries of the raft log: LogStoreBoltDB or LogStoreWAL.
	// Existing entries stay where they are.
	RaftLogStore string

	// LeaderSlowDisk is how long a leader may have slow writes to the raft log, or commit nothing although entries are
	// pending, before it gives up leadership. 0 disables these checks.
	LeaderSlowDisk time.Duration
	// SlowWrite is the duration from which a write is logged, with a breakdown of its time. 0 disables that.
	SlowWrite time.Duration
	// CheckpointInterval is how often the nodes compare digests of their states, if the state has changed. 0 disables
	// the comparison.
	CheckpointInterval time.Duration
	// ClockMaxSkew is how far the leader's clock may differ from the clocks of a quorum.
	ClockMaxSkew time.Duration
	// ClockSettle is how long the clocks of a quorum must run without a jump before anything is deleted because of its
	// age. It is counted from the start of a node, and again from each jump. 0 disables the wait.
	ClockSettle time.Duration
	// DiskMinFree is how many bytes must be free in the data directory's file system. With less, the node rejects client
	// writes. 0 disables the check.
	DiskMinFree int64

	// StateSync selects when the state file is synced. With "always", every transaction is synced. With "interval", the
	// file is synced after StateSyncInterval or StateSyncMaxTransactions, whichever comes first, and for every snapshot.
	// If the machine crashes between two syncs, the lost changes are replayed from the log.
	StateSync                string
	StateSyncInterval        time.Duration
	StateSyncMaxTransactions int
	// LogMaxBytes is the size beyond which the log keeps fewer entries than TrailingLogs. 0 means no limit.
	LogMaxBytes int64
	// EraseInterval is how often the node removes old log entries, regardless of TrailingLogs, and overwrites the free
	// pages of its state. Both can contain inline records. Backups then have zeros in place of free pages. 0 disables
	// all of this.
	EraseInterval time.Duration
	// StateMaxBytes bounds the size of the state file, and is at least 64 MiB. 0 means 64 GiB if StateSync is
	// "interval", and otherwise no limit. A quarter of it, at most 256 MiB, is reserved for operations that free space.
	// Committed entries that do not fit wait until there is space.
	StateMaxBytes int
	// Child starts the separate process that checks a state file which a machine crash may have left partly written. The
	// zero value starts this executable again, so its main function must call store.ChildMain first. Otherwise such a
	// file is rejected.
	Child store.Child

	// Logger receives the log lines of the node and of raft. If it is nil, they are discarded.
	Logger *slog.Logger
	// Registerer receives the node's metrics, unless it is nil. Nodes that share a process need one each, or distinct
	// labels (prometheus.WrapRegistererWith).
	Registerer prometheus.Registerer
	// MayForm, if set, is called before empty nodes form a new cluster. While it returns an error they wait, and Ready
	// reports that error. Joining an existing cluster does not call it.
	MayForm func(context.Context) error
	// AwaitOwner keeps a restored node from being ready until an archiver has determined which cluster owns its object
	// store prefix. It also makes the writes of clients wait until the archiver has called Node.AdmitWrites.
	AwaitOwner bool
	// Now is the wall clock from which log entries get their timestamps.
	Now func() time.Time

	// Surroundings replace the network and the disk, for tests and simulators.
	Surroundings Surroundings

	// beforeAppend is called before each append to the raft log, for tests.
	beforeAppend func()
	// beforeTerm is called before each term is stored, for tests.
	beforeTerm func(term uint64)
	// confirm replaces confirmWithQuorum, for tests that compare it with other ways to confirm leadership.
	confirm confirmFunc
	// disableEarlyElections is for tests that start every election themselves.
	disableEarlyElections bool
	// clockResetDelay is how long the cluster clock may be ahead of the quorum's clocks before the leader resets it.
	clockResetDelay time.Duration
	// pollInterval is how often the leader polls the members for their reports, and how often a node without a leader
	// checks whether it has been removed.
	pollInterval time.Duration
	// leaderWait is how long a request waits for a leader to be elected.
	leaderWait time.Duration
	// featureLevel is the highest feature level that this node supports. Only tests lower it.
	featureLevel uint64
	// servedLevel is the lowest feature level at which this node serves. Only tests lower it.
	servedLevel uint64
}

// Surroundings lets tests and simulators replace or intercept the network and the disk. A nil field selects the real
// implementation.
type Surroundings struct {
	// Listen and Dial replace TCP for the connections between nodes. Dial must return when its context is done. A Read
	// whose deadline has passed must still return data that has already arrived, or the end of the connection, and
	// report a timeout only if there is neither.
	Listen func(addr string) (net.Listener, error)
	Dial   func(ctx context.Context, addr string) (net.Conn, error)
	// Log returns the storage for raft's entries, term and vote, in place of the files of RaftLogStore. Open calls it
	// once, and the result is closed with the node.
	Log func() (LogDisk, error)
	// LogWrite is called before entries or a term are written to the log. The write waits until it returns.
	LogWrite func()
	// State is called before each change to the state's files, and can reject it by returning an error: see
	// store.Options.Watch.
	State func(store.Change) error
	// Apply is called before committed entries are applied, with the time at which the leader appended the last of them.
	// The entries wait until it returns, while raft continues.
	Apply func(taken time.Time)
	// FreeBytes returns the free space in the data directory's file system, or a negative number if it is unknown.
	FreeBytes func() int64
	// BootID returns a value that changes with each boot of the machine.
	BootID func() string
}

// defaultRaftAddr is the default of an embedded node. The daemon uses another port (server.DefaultRaftAddr). Neither can
// change, because both were released and existing clusters have them in their raft configuration.
const defaultRaftAddr = "127.0.0.1:7400"

// DefaultConfig returns defaults for everything except NodeID, DataDir and the addresses of other nodes.
//
// With these timeouts, a follower notices a silent leader after one to three times HeartbeatTimeout, and starts an election. They
// leave room for machines where a disk write occasionally takes 200 ms.
//
// Each sync of the state rewrites a page for every busy partition. With one a second, that would be more than the records themselves.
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
		StateSync:    StateSyncInterval, StateSyncInterval: 5 * time.Second, StateSyncMaxTransactions: 250,
		Now: time.Now, clockResetDelay: 30 * time.Second, pollInterval: time.Second,
		leaderWait: 500 * time.Millisecond, featureLevel: ops.FeatureLevel, servedLevel: ops.PreviousFeatureLevel,
	}
}

// These are the names of fields that validation errors mention in addition to the invalid field.
const (
	raftAddr       configerr.Name = "RaftAddr"
	raftAdvertise  configerr.Name = "RaftAdvertise"
	raftTLS        configerr.Name = "RaftTLS"
	raftTLSMode    configerr.Name = "RaftTLSMode"
	raftSecretFile configerr.Name = "RaftSecretFile"
)

// Validate returns an error that names the first invalid field, or nil.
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

// validatePeers checks Peers and RaftAdvertise, and that they give this node one address that others can dial.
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

// Security returns the authentication settings of the raft port.
func (c *Config) Security() peer.SecurityConfig {
	return peer.SecurityConfig{
		TLS: c.RaftTLS, Mode: c.RaftTLSMode, Names: c.RaftTLSNames, ClientCAFile: c.ClientCAFile, SecretFile: c.RaftSecretFile,
	}
}

// validateSecurity checks that the authentication settings are consistent, and that the raft port is not open to the
// network without authentication unless Insecure is set. It also checks DeadNodeCleanup.
func (c *Config) validateSecurity() error {
	migrating := c.RaftTLSMode == peer.TLSAccept || c.RaftTLSMode == peer.TLSDial
	exposed := c.RaftSecretFile == "" && !c.Insecure && !hostport.Loopback(c.RaftAddr) // plaintext would be unauthenticated
	t := c.RaftTLS
	hasTLS := c.RaftTLS != TLSFiles{}
	switch {
	case hasTLS && (t.CertFile == "" || t.KeyFile == "" || t.CAFile == ""):
		return configerr.Errorf(raftTLS, "certificate, key and CA must be set together")
	case !migrating && c.RaftTLSMode != "" && c.RaftTLSMode != peer.TLSRequire:
		return configerr.Errorf(raftTLSMode, "%q must be %q, %q or %q", c.RaftTLSMode, peer.TLSAccept, peer.TLSDial, peer.TLSRequire)
	case !hasTLS && (migrating || len(c.RaftTLSNames) > 0):
		return configerr.Errorf(raftTLS, "certificate, key and CA are required with %s or %s", raftTLSMode, configerr.Name("RaftTLSNames"))
	case slices.Contains(c.RaftTLSNames, ""):
		return configerr.Errorf("RaftTLSNames", "names must not be empty")
	case migrating && exposed:
		return configerr.Errorf(raftTLSMode, "%s also accepts plaintext connections, and %s is not a loopback address; keep "+
			"%s or %s until it is %s", c.RaftTLSMode, c.RaftAddr, raftSecretFile, configerr.Name("Insecure"), peer.TLSRequire)
	case hasTLS && !migrating && c.RaftSecretFile != "":
		return configerr.Errorf(raftSecretFile, "cannot be combined with %s; set one of them, or %s while a running cluster "+
			"migrates to TLS", raftTLS, raftTLSMode)
	case !hasTLS && exposed:
		return configerr.Errorf(raftAddr, "%s is not a loopback address, and anyone who can reach it could change the "+
			"cluster; set %s or %s, or %s on a trusted network", c.RaftAddr, raftTLS, raftSecretFile, configerr.Name("Insecure"))
	case c.DeadNodeCleanup < 0:
		return configerr.Errorf("DeadNodeCleanup", "must not be negative")
	}
	return nil
}

// minStateBytes is the lowest valid StateMaxBytes.
const minStateBytes = 64 << 20

// RaftConfig returns the raft configuration that the node runs with, except that it has no logger and its LocalID is the
// plain NodeID.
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
	// A snapshot is only a sync record of the state file, so at startup the state already contains it.
	r.NoSnapshotRestoreOnStart = true
	return r
}
