package raftmetrics

import "github.com/prometheus/client_golang/prometheus"

// kind is the type of Prometheus metric that a measurement becomes.
type kind int

const (
	counter kind = iota
	gauge
	gaugeMs // a gauge that raft reports in milliseconds, exported in seconds
	timer   // a histogram that raft reports in milliseconds, exported in seconds
	sample  // a histogram of plain numbers
)

// metricDef maps one measurement of raft v1.7 to a Prometheus metric. Rows with the same name form one metric, and
// differ in their labels.
type metricDef struct {
	key        string // raft's key, joined with dots
	kind       kind
	name, help string
	// label, if set, is a label with the fixed value value. dynamicLabel, if set, is a label that takes its value from
	// raft's label raftLabel.
	label, value            string
	dynamicLabel, raftLabel string
}

const prefix = "cpnode_hashicorp_raft_"

const (
	helpState   = "Times that this node became a follower, candidate or leader."
	helpTimeout = "Timeouts after which a follower lost its leader (heartbeat) or a leader stepped down (leader_lease)."
	helpFSM     = "Duration of raft's calls to the state machine."
	helpSnap    = "Duration of the steps of a snapshot, and of the log truncation that follows."
	helpRPC     = "Time to handle an RPC from another node."
	helpNet     = "Duration of the steps of receiving an RPC, by RPC type."
	helpReplica = "Round-trip time of RPCs to other members."
	helpElect   = "Duration of vote requests."
	helpWork    = "Fraction of time that raft's goroutines are busy, measured once a second."
)

// table lists everything that raft measures. Its legacy metrics, whose names end in a peer's name, are disabled
// (NoLegacyTelemetry).
var table = []metricDef{
	{key: "raft.apply", kind: counter, name: "applies_total", help: "Entries submitted to raft."},
	{key: "raft.barrier", kind: counter, name: "barriers_total", help: "Raft barriers requested."},
	{key: "raft.verify_leader", kind: counter, name: "verify_leader_total", help: "Leadership verifications requested."},
	{key: "raft.restore", kind: counter, name: "user_restores_total", help: "External snapshots restored into raft."},
	{key: "raft.restoreUserSnapshot", kind: timer, name: "user_restore_duration_seconds", help: "Time to restore an external snapshot."},
	{key: "raft.state.follower", kind: counter, name: "state_changes_total", help: helpState, label: "state", value: "follower"},
	{key: "raft.state.candidate", kind: counter, name: "state_changes_total", help: helpState, label: "state", value: "candidate"},
	{key: "raft.state.leader", kind: counter, name: "state_changes_total", help: helpState, label: "state", value: "leader"},
	{key: "raft.transition.heartbeat_timeout", kind: counter, name: "timeouts_total", help: helpTimeout, label: "kind", value: "heartbeat"},
	{key: "raft.transition.leader_lease_timeout", kind: counter, name: "timeouts_total",
		help: helpTimeout, label: "kind", value: "leader_lease"},
	{key: "raft.candidate.electSelf", kind: timer, name: "election_duration_seconds", help: helpElect, label: "kind", value: "vote"},
	{key: "raft.candidate.preElectSelf", kind: timer, name: "election_duration_seconds", help: helpElect, label: "kind", value: "pre_vote"},

	{key: "raft.peers", kind: gauge, name: "peers", help: "Members in the configuration, as last recorded by the leader."},
	{key: "raft.commitNumLogs", kind: gauge, name: "commit_entries", help: "Entries in the last commit batch."},
	{key: "raft.commitTime", kind: timer, name: "commit_duration_seconds",
		help: "Time from submitting an entry to raft to its commit, on the leader."},
	{key: "raft.leader.dispatchLog", kind: timer, name: "leader_append_duration_seconds", help: "Time of a leader's write to its own log."},
	{key: "raft.leader.dispatchNumLogs", kind: gauge, name: "leader_append_entries", help: "Entries in the leader's last log write."},
	{
		key: "raft.leader.oldestLogAge", kind: gaugeMs, name: "leader_oldest_entry_age_seconds",
		help: "Age of the oldest entry in the leader's log.",
	},
	{key: "raft.leader.lastContact", kind: timer, name: "leader_last_contact_seconds",
		help: "Time since the last contact with each follower, " +
			"at the leader's lease check."},

	{key: "raft.fsm.enqueue", kind: timer, name: "fsm_duration_seconds", help: helpFSM, label: "call", value: "enqueue"},
	{key: "raft.fsm.apply", kind: timer, name: "fsm_duration_seconds", help: helpFSM, label: "call", value: "apply"},
	{key: "raft.fsm.applyBatch", kind: timer, name: "fsm_duration_seconds", help: helpFSM, label: "call", value: "apply_batch"},
	{key: "raft.fsm.store_config", kind: timer, name: "fsm_duration_seconds", help: helpFSM, label: "call", value: "store_configuration"},
	{key: "raft.fsm.snapshot", kind: timer, name: "fsm_duration_seconds", help: helpFSM, label: "call", value: "snapshot"},
	{key: "raft.fsm.restore", kind: timer, name: "fsm_duration_seconds", help: helpFSM, label: "call", value: "restore"},
	{key: "raft.fsm.lastRestoreDuration", kind: gaugeMs, name: "fsm_last_restore_duration_seconds", help: "Duration of the last restore."},
	{key: "raft.fsm.applyBatchNum", kind: sample, name: "fsm_batch_entries", help: "Entries per batch applied to the state machine."},
	{key: "raft.thread.main.saturation", kind: sample, name: "thread_busy_ratio", help: helpWork, label: "thread", value: "main"},
	{key: "raft.thread.fsm.saturation", kind: sample, name: "thread_busy_ratio", help: helpWork, label: "thread", value: "fsm"},

	{key: "raft.snapshot.takeSnapshot", kind: timer, name: "snapshot_duration_seconds", help: helpSnap, label: "step", value: "all"},
	{key: "raft.snapshot.create", kind: timer, name: "snapshot_duration_seconds", help: helpSnap, label: "step", value: "create"},
	{key: "raft.snapshot.persist", kind: timer, name: "snapshot_duration_seconds", help: helpSnap, label: "step", value: "persist"},
	{key: "raft.compactLogs", kind: timer, name: "snapshot_duration_seconds", help: helpSnap, label: "step", value: "compact_log"},
	{key: "raft.removeOldLogs", kind: timer, name: "snapshot_duration_seconds", help: helpSnap, label: "step", value: "remove_log"},

	{key: "raft.rpc.processHeartbeat", kind: timer, name: "rpc_duration_seconds", help: helpRPC, label: "rpc", value: "heartbeat"},
	{key: "raft.rpc.appendEntries", kind: timer, name: "rpc_duration_seconds", help: helpRPC, label: "rpc", value: "append_entries"},
	{key: "raft.rpc.appendEntries.storeLogs", kind: timer, name: "rpc_duration_seconds",
		help: helpRPC, label: "rpc", value: "append_entries_store"},
	{key: "raft.rpc.appendEntries.processLogs", kind: timer, name: "rpc_duration_seconds",
		help: helpRPC, label: "rpc", value: "append_entries_process"},
	{key: "raft.rpc.requestVote", kind: timer, name: "rpc_duration_seconds", help: helpRPC, label: "rpc", value: "request_vote"},
	{key: "raft.rpc.installSnapshot", kind: timer, name: "rpc_duration_seconds", help: helpRPC, label: "rpc", value: "install_snapshot"},
	{key: "raft.net.getRPCType", kind: timer, name: "net_wait_duration_seconds", help: "Time until the first byte of the next message."},
	{key: "raft.net.rpcDecode", kind: timer, name: "net_duration_seconds",
		help: helpNet, label: "step", value: "decode", dynamicLabel: "rpc", raftLabel: "rpcType"},
	{key: "raft.net.rpcEnqueue", kind: timer, name: "net_duration_seconds",
		help: helpNet, label: "step", value: "enqueue", dynamicLabel: "rpc", raftLabel: "rpcType"},
	{key: "raft.net.rpcRespond", kind: timer, name: "net_duration_seconds",
		help: helpNet, label: "step", value: "respond", dynamicLabel: "rpc", raftLabel: "rpcType"},

	{key: "raft.replication.heartbeat", kind: timer, name: "replication_duration_seconds",
		help: helpReplica, label: "rpc", value: "heartbeat", dynamicLabel: "peer", raftLabel: "peer_id"},
	{key: "raft.replication.appendEntries.rpc", kind: timer, name: "replication_duration_seconds",
		help: helpReplica, label: "rpc", value: "append_entries", dynamicLabel: "peer", raftLabel: "peer_id"},
	{key: "raft.replication.installSnapshot", kind: timer, name: "replication_duration_seconds",
		help: helpReplica, label: "rpc", value: "install_snapshot", dynamicLabel: "peer", raftLabel: "peer_id"},
	{key: "raft.replication.appendEntries.logs", kind: counter, name: "replication_entries_total",
		help: "Entries sent to another member.", dynamicLabel: "peer", raftLabel: "peer_id"},
}

var (
	// timeBuckets ranges from an in-memory call to an election on a slow network. It uses factors of four, because these
	// histograms are numerous and only serve diagnosis.
	timeBuckets = prometheus.ExponentialBuckets(0.000_1, 4, 9)
	// countBuckets ranges up to the maximum number of entries in one RPC.
	countBuckets = prometheus.ExponentialBuckets(1, 4, 6)
	ratioBuckets = []float64{.1, .25, .5, .75, .9, 1}
)

// labels returns the names of the row's labels: the fixed one, and then the dynamic one.
func (l *metricDef) labels() (names []string) {
	for _, name := range []string{l.label, l.dynamicLabel} {
		if name != "" {
			names = append(names, name)
		}
	}
	return names
}

// buckets returns the histogram buckets for the row.
func (l *metricDef) buckets() []float64 {
	switch {
	case l.kind == timer:
		return timeBuckets
	case l.label == "thread":
		return ratioBuckets
	default:
		return countBuckets
	}
}
