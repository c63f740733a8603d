package api

import (
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

var _, _ Admin = (*Embedded)(nil), (*Client)(nil)

// ClusterStatusRequest returns members, leader, lag, clocks, disks and feature levels. A stale read returns the view of the
// node that is asked, and needs no leader.
type ClusterStatusRequest struct{}

// ClusterStatusResponse is the cluster as its leader sees it or, for a stale read, as one node does. That node lists itself among the
// members even while it is not one.
type ClusterStatusResponse struct {
	Complete           bool                   `json:"complete" doc:"True if the leader polled all members; otherwise this is one node's local view."`
	ClusterID          string                 `json:"cluster_id" doc:"Empty until the cluster is formed."`
	LeaderID           string                 `json:"leader_id" doc:"Empty when none is known."`
	Term               int64                  `json:"term"`
	ConfigurationIndex int64                  `json:"configuration_index" doc:"Log index of the membership configuration; -1 if unknown."`
	FeatureLevel       int64                  `json:"feature_level" doc:"Feature level of the cluster."`
	FailuresTolerated  int64                  `json:"failures_tolerated" doc:"How many more voters can fail without losing quorum; -1 if unknown."`
	StateClockAheadMs  int64                  `json:"state_clock_ahead_ms" doc:"How far the cluster clock is ahead of the responding node's clock; 0 if it is not ahead."`
	DeletionWaitsMs    int64                  `json:"deletion_waits_ms" doc:"Expected time until time-based retention resumes; 0 if it is not paused."`
	DeletionWaitsFor   string                 `json:"deletion_waits_for" doc:"Why time-based retention is paused; empty if it is not."`
	Members            []MemberStatus         `json:"members"`
	MergeLagMs         int64                  `json:"merge_lag_ms,omitzero" doc:"How long batches that are due have been waiting to be merged."`
	Archive            ArchiveStatus          `json:"archive,omitzero" doc:"Absent if the leader has no durable object store."`
	HeldBack           []ops.HeldBackProducer `json:"held_back,omitzero" doc:"The busiest producers whose records go through the raft log because their limit of requests in flight holds them back."`
	Brokers            []BrokerStatus         `json:"brokers,omitzero" doc:"The Kafka brokers; absent from one node's local view."`
	BrokerProblems     []BrokerProblem        `json:"broker_problems,omitzero" doc:"What nodes and brokers report about themselves."`
	TimedOutBrokers    []TimedOutBroker       `json:"timed_out_brokers,omitzero" doc:"Stateless brokers lost in the last ten minutes."`
	OlderBrokers       []OlderBroker          `json:"older_brokers,omitzero" doc:"Stateless brokers whose release is older than the leader's."`
	StrandedObjects    []StrandedObjects      `json:"stranded_objects,omitzero" doc:"Objects with records that are only in another object store."`

	ErasureBoundMs int64 `json:"erasure_bound_ms,omitzero" doc:"The erasure bound, with any extension by a hold or window."`
	// IsDefaultErasureBound is false if there is no bound.
	IsDefaultErasureBound bool `json:"is_default_erasure_bound,omitzero" doc:"reclaim.max.dead.age.ms is not set."`

	StoreURL string `json:"object_store_url,omitzero" doc:"The leader's bucket and prefix; only while a member has an object_store_problem."`

	Scrub ScrubStatus `json:"scrub,omitzero" doc:"Absent unless the leader has scrub.period.ms."`

	Objects ObjectsStatus `json:"objects,omitzero" doc:"Missing and corrupt objects, and their automatic repair."`

	Storage store.ObjectBytes `json:"storage,omitzero" doc:"The size of the objects with records; absent from one node's local view."`
}

// MemberStatus is one member. Numbers that are not known are -1.
type MemberStatus struct {
	NodeID        string `json:"node_id"`
	Instance      string `json:"instance" doc:"Identifies the data directory."`
	RaftAddr      string `json:"raft_addr" doc:"Empty until the leader has recorded it."`
	HTTPAddr      string `json:"http_addr"`
	HTTPSAddr     string `json:"https_addr,omitzero"`
	Role          string `json:"role" doc:"voter or learner; empty when not known."`
	Leader        bool   `json:"leader"`
	Reachable     bool   `json:"reachable"`
	LastContactMs int64  `json:"last_contact_ms" doc:"Time since the last contact."`
	LastIndex     int64  `json:"last_index" doc:"Last index in the member's raft log."`
	CommitIndex   int64  `json:"commit_index"`
	AppliedIndex  int64  `json:"applied_index" doc:"Last index applied to the member's state."`
	ClockOffsetMs int64  `json:"clock_offset_ms" doc:"Offset of the member's clock from the leader's; 0 if unknown."`
	FeatureLevel  int64  `json:"feature_level" doc:"Highest feature level that the member's version supports."`
	DiskFreeBytes int64  `json:"disk_free_bytes"`
	Problem       string `json:"problem" doc:"The member's problem; empty if it is healthy."`
	ProblemCode   string `json:"problem_code,omitzero" doc:"Stable code of the problem, which the troubleshooting guide lists."`
	StoreProblem  string `json:"object_store_problem,omitzero" doc:"Which of the member's object store requests fail and why, or that it uses a different store than the other nodes."`
	StoreMarker   string `json:"object_store_marker,omitzero" doc:"Content of the member's marker in the object store, by which a broker recognizes the cluster's store."`

	Release string  `json:"release,omitzero" doc:"The release that the member runs, if known."`
	CatchUp CatchUp `json:"catch_up,omitzero" doc:"Only while the member is receiving the leader's state and the entries that follow it."`
}

// CatchUp is the progress of a member that was too far behind for the leader's Raft log.
type CatchUp struct {
	SentBytes      int64 `json:"sent_bytes"`
	StateBytes     int64 `json:"state_bytes"`
	BacklogEntries int64 `json:"backlog_entries" doc:"Committed entries that the member needs after that state."`
	Transfers      int64 `json:"transfers" doc:"How many times this leader has started to send the state to the member."`
}

// ClusterJoinRequest adds a running node that has an empty directory. It is a learner until it has caught up, and then a
// voter. Adding an existing member is not an error.
type ClusterJoinRequest struct {
	NodeID   string `json:"node_id"`
	RaftAddr string `json:"raft_addr" doc:"The node's raft address, host:port."`
}

// ClusterJoinResponse identifies the data directory that was added.
type ClusterJoinResponse struct {
	Instance string `json:"instance"`
}

// ClusterRemoveRequest removes a node permanently. Its broker is drained first, for up to 8 s, and a leader first transfers
// leadership.
type ClusterRemoveRequest struct {
	NodeID string `json:"node_id"`
	Force  bool   `json:"force" default:"false" doc:"Remove the node even if the remaining reachable voters are not a quorum."`

	AwaitDrain bool `json:"await_drain,omitzero" default:"false" doc:"Respond with draining instead of ending a drain that takes over 8 s."`
}

// ClusterRemoveResponse names the node that was removed.
type ClusterRemoveResponse struct {
	NodeID   string `json:"node_id"`
	Draining bool   `json:"draining,omitzero" doc:"With await_drain: the node is not removed yet, so repeat the request."`
}

// ClusterTransferRequest transfers leadership to the specified node, or to any up-to-date node.
type ClusterTransferRequest struct {
	NodeID string `json:"node_id" default:"" doc:"The next leader; empty: any voter that is up to date."`
}

// ClusterTransferResponse names the leader, if one is known yet.
type ClusterTransferResponse struct {
	LeaderID string `json:"leader_id"`
}

// ClusterUpgradeRequest raises the feature level if every member responds and supports it.
//
// Every stateless broker that is in service must support the level too.
type ClusterUpgradeRequest struct {
	Level int64 `json:"level" min:"0" default:"0" doc:"0 = the level that the leader's version supports."`
}

// ClusterUpgradeResponse is the level before and after.
type ClusterUpgradeResponse struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// RunWorkerRequest runs a background worker once, after any run in progress. It returns what the worker did, and in `error`
// why it stopped early. `cpnode worker run --help` lists the workers.
type RunWorkerRequest struct {
	Worker string `json:"worker" doc:"Worker name, such as topic-purger; the error for an unknown name lists the valid ones."`
}

// RunWorkerResponse has the totals of the cycle, even if that failed after it had done some work. A cycle that failed before doing any
// returns an error instead.
type RunWorkerResponse struct {
	Totals  []WorkerTotal `json:"totals"`
	Error   ops.Code      `json:"error" doc:"NONE, or why the cycle ended early; the totals count the work done either way."`
	Message string        `json:"message" doc:"Human-readable error message; empty for NONE."`
}

// WorkerTotal is one count of a cycle. A flag is 1 for true.
type WorkerTotal struct {
	Name  string `json:"name"`
	Value int64  `json:"value"`
}

// ReportRemoteOffsetsRequest reports what has been copied to tiered storage, in `offsets` and `log_starts`, for the
// consolidation pruner and the cross-tier reporter. The leader keeps the report only in memory, so repeat it regularly.
type ReportRemoteOffsetsRequest struct {
	Offsets   []ops.PruneLog        `json:"offsets" doc:"Offsets at or below those already reported are ignored."`
	LogStarts []ops.AdvanceLogStart `json:"log_starts" default:"[]" doc:"For advance-cross-tier-log-start, batched briefly; offsets at or below those already reported are ignored."`
}

// ReportRemoteOffsetsResponse says whether the leader had room for the whole report.
type ReportRemoteOffsetsResponse struct {
	Complete bool `json:"complete" doc:"False if the leader's queue was full for some partitions."`
}

// Validate has nothing to check.
func (*ClusterStatusRequest) Validate(ops.Limits) error { return nil }

// Validate requires both fields. The leader checks their values.
func (r *ClusterJoinRequest) Validate(ops.Limits) error {
	if err := requireField("node_id", r.NodeID); err != nil {
		return err
	}
	return requireField("raft_addr", r.RaftAddr)
}

// Validate requires the node's id.
func (r *ClusterRemoveRequest) Validate(ops.Limits) error { return requireField("node_id", r.NodeID) }

// Validate has nothing to check.
func (*ClusterTransferRequest) Validate(ops.Limits) error { return nil }

// Validate has nothing to check.
func (*ClusterUpgradeRequest) Validate(ops.Limits) error { return nil }

// Validate requires the worker's name.
func (r *RunWorkerRequest) Validate(ops.Limits) error { return requireField("worker", r.Worker) }

// Validate bounds the number of partitions.
func (r *ReportRemoteOffsetsRequest) Validate(l ops.Limits) error {
	if n := len(r.Offsets) + len(r.LogStarts); n > l.Items {
		return ops.Errorf(ops.RequestTooLarge, "offsets, log_starts: %d elements, the limit is %d", n, l.Items)
	}
	return nil
}

func requireField(field, value string) error {
	if value == "" {
		return ops.Errorf(ops.InvalidRequest, "%s: is required", field)
	}
	return nil
}
