package config

import (
	"slices"
	"strings"

	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// Key is one line of the registry.
type Key struct {
	// Name is the key in files, and with CPNODE_ before it and _ for . in capitals
	// the environment variable.
	Name string
	// dashed keys have a flag with - for . because they are typed often.
	dashed bool
	field  func(*Config) value
	// Meaning is a sentence for help and reference.
	Meaning string
}

// Flag is the name of the key's flag.
func (k Key) Flag() string {
	if k.dashed {
		return strings.ReplaceAll(k.Name, ".", "-")
	}
	return k.Name
}

// Env is the name of the key's environment variable.
func (k Key) Env() string { return envPrefix + strings.ToUpper(strings.ReplaceAll(k.Name, ".", "_")) }

// Value is what the key is set to in c, as it would be written in a file.
func (k Key) Value(c *Config) string { return k.field(c).String() }

// Type is one word: int, bytes, ms, bool, word, string, address or list.
func (k Key) Type() string { return k.field(new(Config)).Type() }

// allowed is the range of values, empty for any.
func (k Key) allowed() string { return k.field(new(Config)).allowed }

// Bounds of times and sizes that several keys share.
const (
	day  = 86_400_000
	year = 365 * day
	mib  = 1 << 20
	gib  = 1 << 30
)

// groups are the keys as reference, help and example have them.
var groups = []struct {
	title string
	keys  []Key
}{
	{"Node", nodeKeys}, {"Kafka", kafkaKeys}, {"New topics", topicKeys}, {"Groups of the consumer protocol", consumerGroupKeys},
	{"Share groups", shareGroupKeys}, {"Streams groups", streamsGroupKeys},
	{"TLS for clients", tlsKeys}, {"Access", accessKeys}, {"OAuth", oauthKeys}, {"Workers", workerKeys}, {"Object store", objectStoreKeys},
	{"State and log entries", stateKeys}, {"Limits", limitKeys}, {"Leader eligibility", fitnessKeys}, {"Raft", raftKeys},
	{"Schema registry", registryKeys}, {"Tables", tableKeys}, {"Tiered storage, for brokers that embed cpnode", tierKeys},
}

// Keys is every key, in the order of the reference. All need a restart to change.
var Keys = slices.Concat(nodeKeys, kafkaKeys, topicKeys, consumerGroupKeys, shareGroupKeys, streamsGroupKeys, tlsKeys, accessKeys,
	oauthKeys, workerKeys, objectStoreKeys, stateKeys, limitKeys, fitnessKeys, raftKeys, registryKeys, tableKeys, tierKeys)

var nodeKeys = []Key{
	{"node.id", true, func(c *Config) value { return text(&c.Node.NodeID, "1 to 64 letters, digits, . _ -") },
		"ID of the node within its cluster; it cannot be changed later."},
	{"data.dir", true, func(c *Config) value { return path(&c.Node.DataDir) },
		"Directory for all of the node's data; created if missing."},
	{"http.addr", true, func(c *Config) value { return address(&c.HTTPAddr, false) },
		"Address of the HTTP listener; port 0 picks a free port."},
	{"http.advertise", true, func(c *Config) value { return address(&c.HTTPAdvertise, true) },
		"HTTP address advertised to clients and other nodes; empty uses the listen address, with the host " +
			"of raft.advertise if the node listens on all interfaces."},
	{"raft.addr", true, func(c *Config) value { return address(&c.Node.RaftAddr, false) },
		"Address of the raft listener, for other nodes; port 0 picks a free port."},
	{"raft.advertise", true, func(c *Config) value { return address(&c.Node.RaftAdvertise, true) },
		"Raft address advertised to other nodes; empty uses this node's address in peers."},
	{"peers", true, func(c *Config) value { return peers(&c.Node.Peers) },
		"All nodes of the initial cluster, including this node. Use the same value on all nodes. An empty value on first start " +
			"creates a single-node cluster. After the first start, the list is used only to discover the other nodes."},
	{"insecure", true, func(c *Config) value { return boolean(&c.Insecure) },
		"Trust the network: sets http.insecure, kafka.insecure and raft.insecure."},
	{"http.insecure", false, func(c *Config) value { return boolean(&c.HTTPInsecure) },
		"Allow a non-loopback http.addr, and passwords without TLS. Until access control is enabled, " +
			"anyone who can reach http.addr or https.addr has full access."},
	{"raft.insecure", false, func(c *Config) value { return boolean(&c.Node.Insecure) },
		"Allow a non-loopback raft.addr without certificates or a shared secret."},
	{"raft.tls.cert.file", false, func(c *Config) value { return path(&c.Node.RaftTLS.CertFile) },
		"PEM certificate that authenticates this node to the other nodes; must be valid for server and client authentication. " +
			"Reloaded when it changes."},
	{"raft.tls.key.file", false, func(c *Config) value { return path(&c.Node.RaftTLS.KeyFile) },
		"PEM private key of raft.tls.cert.file."},
	{"raft.tls.ca.file", false, func(c *Config) value { return path(&c.Node.RaftTLS.CAFile) },
		"PEM certificates of the CAs that sign node certificates. These CAs must sign nothing else, unless raft.tls.names is set."},
	{"raft.tls.names", false, func(c *Config) value { return nameList(&c.Node.RaftTLSNames) },
		"Common names or DNS names that are allowed for nodes. Each node certificate must have one of these names; empty accepts " +
			"any certificate signed by the CAs. Required if the CAs also sign client certificates."},
	{"raft.tls.mode", false, func(c *Config) value {
		return oneOf(&c.Node.RaftTLSMode, peer.TLSAccept, peer.TLSDial, peer.TLSRequire)
	},
		"Stage of migrating a running cluster to TLS; apply each stage on all nodes before the next stage. accept allows " +
			"incoming TLS as well as plaintext, dial also uses TLS for outgoing connections, require rejects plaintext."},
	{"raft.secret.file", false, func(c *Config) value { return path(&c.Node.RaftSecretFile) },
		"File with a shared secret of at least 16 bytes, the same on all nodes, that authenticates them to each other " +
			"without TLS. The secret does not protect against attackers who can modify traffic."},
	{"dead.node.cleanup.ms", false, func(c *Config) value { return millis(&c.Node.DeadNodeCleanup, 0, year) },
		"How long a voter may be unreachable before the leader removes it, as long as the cluster " +
			"has more than three voters; 0 disables removal."},
	{"ui.read.only", false, func(c *Config) value { return boolean(&c.UIReadOnly) },
		"Make the web UI read-only. The HTTP API and the Kafka listeners are not affected."},
	{"ui.schema.registry.url", false, func(c *Config) value { return text(&c.SchemaRegistry.UIURL, "") },
		"URL of a schema registry that the web UI uses instead of this node's registry."},
	{"ui.schema.registry.client.file", false, func(c *Config) value { return path(&c.SchemaRegistry.UIClientFile) },
		"A client.properties file with the credentials and TLS settings for the external schema registry of the web UI."},
	{"pprof.addr", false, func(c *Config) value { return address(&c.PprofAddr, true) },
		"Loopback address that serves Go profiles for go tool pprof; empty disables it."},
	{"log.level", true, func(c *Config) value { return level(&c.LogLevel) },
		"Minimum log level."},
	{"log.format", true, func(c *Config) value { return oneOf(&c.LogFormat, LogText, LogJSON) },
		"Log format."},
	{"log.slow.write.ms", false, func(c *Config) value { return millis(&c.Node.SlowWrite, 0, day) },
		"The leader logs writes slower than this, with a latency breakdown; 0 disables it."},
}

var stateKeys = []Key{
	{"batch.coalescing.enabled", false, func(c *Config) value { return boolean(&c.Node.Settings.Coalesce) },
		"Coalesce adjacent record batches of a commit into one metadata row."},
	{"topic.undelete.window.ms", false, func(c *Config) value { return millis(&c.Node.Settings.UndeleteWindowMs, 0, 10*year) },
		"How long a deleted topic keeps its records and can be restored; 0 makes every deletion permanent."},
	{"commit.replay.retention.ms", false, func(c *Config) value { return millis(&c.Node.Settings.ReplayRetentionMs, 0, 10*year) },
		"How long the response to a commit is retained, so that a retry of the commit gets the original response."},
	{"forgotten.key.retention.ms", false, func(c *Config) value { return millis(&c.Node.Settings.ForgottenKeyRetentionMs, 0, 10*year) },
		"How long the object key of a deleted file is fenced against a delayed duplicate of its commit."},
	{"object.fence.retention.ms", false, func(c *Config) value { return millis(&c.Node.Settings.ObjectFenceRetentionMs, 0, 10*year) },
		"How long a fence set by is-safe-to-delete-file lasts."},
	{"topic.purger.max.batches.per.entry", false, func(c *Config) value { return count(&c.Node.Settings.PurgeRows, 1, 100_000) },
		"Maximum rows per log entry of purge-deleted-logs; bounds how long it can delay a commit."},
	{"retention.enforcement.max.batches.per.entry", false,
		func(c *Config) value { return count(&c.Node.Settings.RetentionRows, 1, 100_000) },
		"Maximum rows per log entry of enforce-retention."},
	{"delete.records.max.batches.per.entry", false, func(c *Config) value { return count(&c.Node.Settings.DeleteRecordsRows, 1, 100_000) },
		"Maximum rows per log entry of delete-records."},
	{"merge.max.batches.per.entry", false, func(c *Config) value { return count(&c.Node.Settings.MergeRows, 1, 100_000) },
		"Maximum rows per log entry of merge-batches; a merged batch, which replaces up to 256, is never split."},
	{"expire.max.rows.per.entry", false, func(c *Config) value { return count(&c.Node.Settings.ExpireRows, 1, 100_000) },
		"Maximum rows per log entry of expire-producers, expire-fences, expire-gathered and expire-replays."},
	{"request.max.items.per.entry", false, func(c *Config) value { return count(&c.Node.Settings.ItemRows, 1, 100_000) },
		"Maximum items per log entry of an operation on many logs or files."},
	{"broker.max.partitions.per.entry", false, func(c *Config) value { return count(&c.Node.Settings.BrokerRows, 1, 100_000) },
		"Maximum partitions processed per log entry when a broker is fenced, unfenced or registered."},
	{"broker.session.timeout.ms", false, func(c *Config) value { return millis(&c.Node.Settings.BrokerSessionMs, 100, day) },
		"How long a broker may go without sending a heartbeat before it is fenced. A broker whose process has ended is fenced immediately."},
	{"state.sync", false, func(c *Config) value {
		return oneOf(&c.Node.StateSync, raftnode.StateSyncAlways, raftnode.StateSyncInterval)
	},
		"When the state file is synced to disk: on every transaction, or periodically, in which case changes lost in a " +
			"machine crash are replayed from the raft log."},
	{"state.sync.interval.ms", false, func(c *Config) value { return millis(&c.Node.StateSyncInterval, 1, 3_600_000) },
		"Maximum time between syncs while the state is changing."},
	{"state.sync.max.transactions", false, func(c *Config) value { return count(&c.Node.StateSyncMaxTransactions, 1, 1_000_000) },
		"Maximum state transactions between syncs, which bounds the replay at startup. With " +
			"state.sync interval, 256 entries count as one."},
	{"state.max.bytes", false, func(c *Config) value { return bytes(&c.Node.StateMaxBytes, 0, 64*1024*gib) },
		"Maximum size of the state file; entries that do not fit wait. 0 means 64 GiB with state.sync interval, and no limit otherwise."},
	{"watch.history.events", false, func(c *Config) value { return count(&c.Node.Settings.EventHistory, 1, 10_000_000) },
		"Number of log entries with topic, broker and partition changes retained for watches; the leader's value applies."},
}

var limitKeys = []Key{
	{"request.max.bytes", false, func(c *Config) value { return bytes(&c.Node.Settings.Limits.RequestBytes, 1024, gib) },
		"Maximum size of a request body."},
	{"request.memory.bytes", false, func(c *Config) value { return bytes(&c.RequestMemory, 1024, 1024*gib) },
		"Memory for requests in flight, whether received over HTTP or from other nodes; each request counts as four times its " +
			"body. Requests beyond this limit fail with OVERLOADED. One request of the maximum size always fits."},
	{"entry.max.bytes", false, func(c *Config) value { return bytes(&c.Node.Settings.Limits.EntryBytes, 1024, 63*mib) },
		"Maximum size of a log entry."},
	{"commit.max.batches", false, func(c *Config) value { return count(&c.Node.Settings.Limits.Batches, 1, 1_000_000) },
		"Maximum batches per commit."},
	{"request.max.items", false, func(c *Config) value { return count(&c.Node.Settings.Limits.Items, 1, 1_000_000) },
		"Maximum items in any other request."},
	{"topic.max.partitions", false, func(c *Config) value { return count(&c.Node.Settings.Limits.Partitions, 1, 100_000) },
		"Maximum partitions per topic."},
	{"object.key.max.bytes", false, func(c *Config) value { return bytes(&c.Node.Settings.Limits.ObjectKey, 1, 16*1024) },
		"Maximum length of an object key."},
	{"answer.max.rows", false, func(c *Config) value { return count(&c.Node.Settings.Limits.AnswerRows, 1, 10_000_000) },
		"Maximum rows in a response, even if the request's limit is 0 (no limit)."},
	{"list.max.rows", false, func(c *Config) value { return count(&c.Node.Settings.Limits.ListedMaximum, 1, 1_000_000) },
		"Maximum rows per page of a list, unless the request's limit is 0; a limit above both this value and 1000 is rejected."},
	{"proposals.max", false, func(c *Config) value { return count(&c.Node.MaxProposals, 1, 1_000_000) },
		"Maximum log entries in flight; further writes fail with OVERLOADED."},
	{"proposals.max.bytes", false, func(c *Config) value { return bytes(&c.Node.MaxProposalBytes, 1024, 16*gib) },
		"Maximum bytes of log entries in flight; further writes fail with OVERLOADED."},
	{"outcome.timeout.ms", false, func(c *Config) value { return millis(&c.Node.OutcomeTimeout, 10, day) },
		"Timeout for the result of one log entry, after which the write fails with OUTCOME_UNKNOWN."},
	{"read.timeout.ms", false, func(c *Config) value { return millis(&c.Node.ReadTimeout, 10, day) },
		"How long a read may wait for the state to catch up before it fails with NOT_CAUGHT_UP."},
}

var fitnessKeys = []Key{
	{"leader.slow.disk.ms", false, func(c *Config) value { return millis(&c.Node.LeaderSlowDisk, 0, day) },
		"How long the leader's raft log writes may stay slow, or entries stay pending with none " +
			"committed, before the leader steps down; 0 disables the check."},
	{"clock.max.skew.ms", false, func(c *Config) value { return millis(&c.Node.ClockMaxSkew, 1, day) },
		"Maximum skew between the leader's clock and the clocks of a quorum; beyond this skew, the leader stops proposing and steps down."},
	{"clock.settle.ms", false, func(c *Config) value { return millis(&c.Node.ClockSettle, 0, day) },
		"How long the clocks of a quorum must be stable, after startup or a clock jump, before time-based retention runs; a " +
			"grace period or retention of 0 is not delayed. 0 disables the delay."},
	{"checkpoint.digest.interval.ms", false, func(c *Config) value { return millis(&c.Node.CheckpointInterval, 0, day) },
		"How often the nodes compare digests of their states, if the states have changed; a node that has " +
			"diverged from the majority stops. 0 disables the check."},
	{"disk.min.free.bytes", false, func(c *Config) value { return bytes(&c.Node.DiskMinFree, 0, 1024*gib) },
		"Minimum free space in the data directory's file system; below this value, writes fail with " +
			"STORAGE_FULL and a leader steps down. 0 disables the check."},
}

var raftKeys = []Key{
	{"raft.heartbeat.timeout.ms", false, func(c *Config) value { return millis(&c.Node.HeartbeatTimeout, 5, 60_000) },
		"How long a follower waits without contact from the leader before starting an election."},
	{"raft.election.timeout.ms", false, func(c *Config) value { return millis(&c.Node.ElectionTimeout, 5, 60_000) },
		"Election timeout; at least the heartbeat timeout."},
	{"raft.leader.lease.timeout.ms", false, func(c *Config) value { return millis(&c.Node.LeaderLeaseTimeout, 5, 60_000) },
		"How long a leader may go without contacting a quorum before it steps down; at most the heartbeat timeout."},
	{"raft.commit.timeout.ms", false, func(c *Config) value { return millis(&c.Node.CommitTimeout, 1, 60_000) },
		"Interval at which an idle leader resends the commit index to followers."},
	{"raft.max.append.entries", false, func(c *Config) value { return count(&c.Node.MaxAppendEntries, 1, 1024) },
		"Maximum entries per raft message, log write and state transaction."},
	{"raft.log.store", false, func(c *Config) value {
		return oneOf(&c.Node.RaftLogStore, raftnode.LogStoreBoltDB, raftnode.LogStoreWAL)
	},
		"Raft log store for a new data directory: one bbolt file, or segment files with one sync per append. An " +
			"existing directory keeps its store; nodes may use different stores."},
	{"raft.log.max.bytes", false, func(c *Config) value { return bytes(&c.Node.LogMaxBytes, 0, 1024*gib) },
		"Size above which the log retains fewer entries than raft.trailing.logs; 0 means no limit. Below 128 MiB, lagging " +
			"followers soon need a full snapshot."},
	{"raft.trailing.logs", false, func(c *Config) value { return count(&c.Node.TrailingLogs, 1, unbounded) },
		"Entries retained in the log after a snapshot."},
	{"raft.snapshot.threshold", false, func(c *Config) value { return count(&c.Node.SnapshotThreshold, 1, unbounded) },
		"Number of entries since the last snapshot that triggers the next one."},
	{"raft.snapshot.interval.ms", false, func(c *Config) value { return millis(&c.Node.SnapshotInterval, 5, day) },
		"How often a node checks whether a snapshot is due."},
}
