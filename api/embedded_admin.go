package api

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/ops/policy"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// adminVerbs is the table of the administrative calls: those about the cluster, and about the workers of its leader.
var adminVerbs = []*verb{
	adminVerb("cluster-status", "Get the status of the cluster members.", false,
		policy.Read(policy.Observers), clusterStatus),
	adminQuery("cluster-health", "Check the health of the cluster, with the cause and remedy of each problem.",
		policy.Observers, clusterHealth),
	adminQuery("get-overview", "Rank groups by lag and topics by size, and list the cleanup backlog.",
		policy.Observers, getOverview),
	adminQuery("get-cost", "Estimate the bill for the next 30 days, by cause and by topic.",
		policy.Observers, getCost),
	adminQuery("get-group-lag", "Get the lag of a consumer group, by partition.",
		policy.Observers, getGroupLag),
	adminQuery("get-leader-epochs", "Get the leader epochs of logs, whose start offsets are the end offsets at each restore.",
		policy.Observers, getLeaderEpochs),
	adminQuery("count-table-rows", "Count the rows that an erasure would remove from an Iceberg table.",
		policy.Brokers, countTableRows),
	adminQuery("preview-table-rewrite", "List the columns that a rewrite of an Iceberg table would drop or round.",
		policy.Operators, previewTableRewrite),
	adminVerb("cluster-join", "Add a node to the cluster.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.Idempotent),
		func(ctx context.Context, e *Embedded, r *ClusterJoinRequest) (*ClusterJoinResponse, error) {
			instance, err := e.node.Join(ctx, raftnode.Peer{ID: r.NodeID, Addr: r.RaftAddr})
			return &ClusterJoinResponse{instance}, err
		}),
	adminVerb("cluster-remove", "Remove a node from the cluster permanently.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent), clusterRemove),
	adminVerb("cluster-transfer", "Transfer leadership to another node.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent),
		func(ctx context.Context, e *Embedded, r *ClusterTransferRequest) (*ClusterTransferResponse, error) {
			err := e.node.Transfer(ctx, r.NodeID)
			return &ClusterTransferResponse{e.node.LeaderID()}, err
		}),
	adminVerb("cluster-upgrade", "Raise the feature level of the cluster.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.Idempotent), clusterUpgrade),
	adminQuery("access-status", "Get whether access control is enabled, and which clients are still unauthenticated.",
		policy.Observers, accessStatus),
	adminVerb("archive-claim", "Take over the object store prefix, and end the other clusters that own it.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent), archiveClaim),
	adminVerb("archive-abandon", "Abandon the archive of the state in the object store.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent), archiveAbandon),
	adminVerb("hold-objects", "Retain the objects that a backup needs.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent), holdObjects),
	adminVerb("release-objects", "End holds on objects early.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent), releaseObjects),
	adminVerb(commitFilesName, "Commit several objects, each independently.", true,
		policy.Write(policy.Brokers, policy.NotAudited, policy.Idempotent), commitFiles),
	adminVerb("run-worker", "Run one cycle of a background worker now.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent), runWorker),
	adminVerb("report-health", "Report the health of a node or a broker to the leader.", true,
		policy.Write(policy.Brokers, policy.NotAudited, policy.Idempotent), reportHealth),
	adminVerb("look-up-object", "Check whether the nodes' object stores have an object.", true,
		policy.Write(policy.Brokers, policy.NotAudited, policy.Idempotent), lookUpObject),
	adminVerb("report-objects", "Report objects that could not be read, so that the leader examines and repairs them.", true,
		policy.Write(policy.Brokers, policy.NotAudited, policy.Idempotent), reportObjects),
	adminVerb("look-up-copy", "Check whether the leader's copy for automatic repair has an object.", true,
		policy.Write(policy.Administrators, policy.NotAudited, policy.Idempotent), lookUpCopy),
	adminVerb("report-remote-offsets", "Report tiered storage offsets to the consolidation pruner and the cross-tier reporter.", true,
		policy.Write(policy.Brokers, policy.NotAudited, policy.Idempotent), reportRemoteOffsets),
}

// adminVerb returns a verb that is executed by calling a function on the leader. write says whether it may change something.
func adminVerb[Req, Resp any, R interface {
	*Req
	ops.Request
}](name, summary string, write bool, p policy.Policy, call func(context.Context, *Embedded, R) (*Resp, error)) *verb {
	return withPolicy(p, verb{
		name: name, summary: summary, write: write, admin: true,
		newRequest: func() ops.Request { return R(new(Req)) }, newResponse: func() any { return new(Resp) },
		run: func(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
			// Only cluster-status is a read among these verbs, and writes accept no read options.
			if read.Level == raftnode.Stale {
				return e.localStatus(read)
			}
			response, err := call(ctx, e, req.(R))
			return response, Info{AppliedIndex: e.node.Status().AppliedIndex}, err
		},
	})
}

// clusterStatus combines the leader's view of the members with the status of brokers, merging and the archive.
func clusterStatus(ctx context.Context, e *Embedded, _ *ClusterStatusRequest) (*ClusterStatusResponse, error) {
	s, err := e.node.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	response := &ClusterStatusResponse{
		Complete: true, ClusterID: s.ClusterID, LeaderID: s.LeaderID, Term: int64(s.Term),
		ConfigurationIndex: int64(s.ConfigurationIndex), FeatureLevel: int64(s.FeatureLevel), FailuresTolerated: int64(s.FailuresTolerated),
		StateClockAheadMs: s.Clock.StateAhead.Milliseconds(),
		DeletionWaitsMs:   s.Clock.Waits.Milliseconds(), DeletionWaitsFor: s.Clock.WaitsFor,
		Members: make([]MemberStatus, len(s.Members)),
	}
	// Errors are ignored, because the members matter most when the state cannot be read.
	if brokers, err := e.brokers(ctx); err == nil && len(brokers) > 0 {
		response.Brokers = brokers
		response.OlderBrokers = e.addReleases(brokers, s.Members)
	}
	_, _ = e.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) (err error) {
		response.Storage, err = tx.ObjectBytes()
		return err
	})
	response.MergeLagMs = e.sessions.MergeLagMs()
	response.HeldBack = e.sessions.HeldBack()
	response.BrokerProblems = e.health.problems()
	response.StrandedObjects = e.health.strandedObjects()
	response.TimedOutBrokers = e.timedOutBrokers()
	if w := e.workers.Load(); w != nil && w.MergeLag != nil {
		response.MergeLagMs = max(response.MergeLagMs, w.MergeLag().Milliseconds())
	}
	if w := e.workers.Load(); w != nil && w.Archive.Status != nil {
		response.Archive = w.Archive.Status()
	}
	if w := e.workers.Load(); w != nil && w.Scrub != nil {
		response.Scrub = w.Scrub()
	}
	if w := e.workers.Load(); w != nil && w.Objects != nil {
		response.Objects = w.Objects.Status()
	}
	e.reportErasureBound(response)
	response.Archive.InheritedHoldUntil = e.inheritedHoldUntil(ctx)
	for i, m := range s.Members {
		response.Members[i] = MemberStatus{
			NodeID: m.ID, Instance: m.Instance, RaftAddr: m.Addr, HTTPAddr: m.HTTPAddr,
			HTTPSAddr: m.HTTPSAddr, Role: m.Role, Leader: m.Leader, Reachable: m.Reachable,
			LastContactMs: protocol.Millis(m.LastContact), LastIndex: int64(m.LastIndex),
			CommitIndex: int64(m.CommitIndex), AppliedIndex: int64(m.AppliedIndex),
			ClockOffsetMs: m.ClockOffset.Milliseconds(), FeatureLevel: int64(m.FeatureLevel),
			DiskFreeBytes: m.DiskFreeBytes, Problem: m.Problem, ProblemCode: m.ProblemCode,
			StoreProblem: m.Store.Problem, StoreMarker: markerOf(m.Store), Release: m.Release,
			CatchUp: CatchUp{m.CatchUp.SentBytes, m.CatchUp.StateBytes, int64(m.CatchUp.BacklogEntries), int64(m.CatchUp.Transfers)},
		}
		if url := e.storeURL.Load(); url != nil && m.Store.Problem != "" {
			response.StoreURL = *url
		}
	}
	return response, nil
}

// SetStoreURL sets the location of this node's object store, by which the cluster's status names a failing bucket.
func (e *Embedded) SetStoreURL(url string) { e.storeURL.Store(&url) }

// markerOf returns the token by which a broker can verify that it has the same object store as a node. It is empty if the node has the
// wrong store, since brokers must not be led there.
func markerOf(r raftnode.StoreReport) string {
	if r.Mismatch {
		return ""
	}
	return r.Token
}

// localStatus returns the cluster's status as far as this node knows it, without contacting another node. What it does not know is -1.
func (e *Embedded) localStatus(read raftnode.ReadOptions) (any, Info, error) {
	if read.MinIndex > 0 || read.MaxStaleness > 0 {
		return nil, Info{}, ops.Errorf(ops.InvalidRequest, "min_index, max_staleness_ms: apply only to reads of the state")
	}
	s := e.node.Status()
	response := &ClusterStatusResponse{
		ClusterID: s.ClusterID, LeaderID: s.LeaderID, Term: int64(s.Term),
		ConfigurationIndex: -1, FeatureLevel: int64(e.node.FeatureLevel()), FailuresTolerated: -1,
		StateClockAheadMs: s.Clock.StateAhead.Milliseconds(),
		DeletionWaitsMs:   s.Clock.Waits.Milliseconds(), DeletionWaitsFor: s.Clock.WaitsFor,
		Members: []MemberStatus{},
	}
	e.reportErasureBound(response)
	peers := s.Peers
	if !slices.ContainsFunc(peers, func(p raftnode.Peer) bool { return p.ID == s.NodeID }) {
		// The node is not a member yet, or no longer.
		peers = append(peers, raftnode.Peer{ID: s.NodeID})
	}
	for _, p := range peers {
		m := MemberStatus{NodeID: p.ID, RaftAddr: p.Addr, Leader: p.ID == s.LeaderID,
			LastContactMs: -1, LastIndex: -1, CommitIndex: -1, AppliedIndex: -1, FeatureLevel: -1, DiskFreeBytes: -1}
		if p.ID == s.NodeID {
			m.Reachable = true
			m.LastContactMs = 0
			m.FeatureLevel = ops.FeatureLevel
			m.LastIndex = int64(s.LastIndex)
			m.CommitIndex = int64(s.CommitIndex)
			m.AppliedIndex = int64(s.AppliedIndex)
			if err := e.node.Ready(); err != nil {
				m.Problem = err.Error()
				m.ProblemCode = string(problem.CodeOf(err, problem.NodeOther))
			}
			if marker := markerOf(e.node.StoreReport()); marker != "" {
				m.Instance = e.node.Instance()
				m.StoreMarker = marker
			}
		}
		response.Members = append(response.Members, m)
	}
	return response, Info{AppliedIndex: s.AppliedIndex}, nil
}

// Workers connects the API to the background workers of a node.
type Workers struct {
	// RunOnce has, by the worker's name, a function that runs one cycle now and returns its totals. An error that is not an *ops.Error
	// is logged, and returned as INTERNAL.
	RunOnce map[string]func(context.Context) ([]WorkerTotal, error)
	// ReportRemoteOffsets receives the last offsets that tiered storage holds. complete is false if it had no room for some. If the
	// function is nil, such reports are rejected.
	ReportRemoteOffsets func([]ops.PruneLog) (complete bool)
	// ReportLogStarts is the same for the first offsets that tiered storage holds.
	ReportLogStarts func([]ops.AdvanceLogStart) (complete bool)
	// MergeLag returns how far merging is behind, for the cluster's status. It is nil if the node does not merge.
	MergeLag func() time.Duration
	// Archive is the node's archiver.
	Archive ArchiveHooks
	// Scrub returns the status of the node's scrub. It is nil if that is off.
	Scrub func() ScrubStatus
	// Objects is the node's list of missing and corrupt objects. It is nil if the node keeps none.
	Objects *ObjectHooks
	// Migrator is the controller of migrations; nil rejects their verbs.
	Migrator Migrator
	// Deletion is how the node deletes objects.
	Deletion DeletionHooks
	// Tables is how the node reads the files of tables.
	Tables TableHooks
	// LookUpObject asks all nodes for an object. If it is nil, such requests are rejected.
	LookUpObject func(context.Context, *LookUpObjectRequest) *LookUpObjectResponse
}

// SetWorkers connects the node's workers. Until it is called, calls about workers are rejected.
func (e *Embedded) SetWorkers(w Workers) { e.workers.Store(&w) }

// leaderWorkers returns this node's workers, or ErrNotLeader if it is not the leader.
func (e *Embedded) leaderWorkers() (*Workers, error) {
	if leader := e.node.LeaderID(); leader != e.id {
		return nil, raftnode.ErrNotLeader
	}
	w := e.workers.Load()
	if w == nil {
		return nil, ops.Errorf(ops.InvalidRequest, "worker: the leader, %s, runs no workers", e.id)
	}
	return w, nil
}

// runWorker runs one cycle of a worker on the leader.
func runWorker(ctx context.Context, e *Embedded, r *RunWorkerRequest) (*RunWorkerResponse, error) {
	w, err := e.leaderWorkers()
	if err != nil {
		return nil, err
	}
	run := w.RunOnce[r.Worker]
	if run == nil {
		names := slices.Sorted(maps.Keys(w.RunOnce))
		return nil, ops.Errorf(ops.InvalidRequest, "worker: %q is not one of %s", r.Worker, strings.Join(names, ", "))
	}
	totals, err := run(ctx)
	response := &RunWorkerResponse{Totals: totals, Error: ops.None}
	if err == nil {
		return response, nil
	}
	// A cycle that failed after it had done some work gets a response with both the totals and the error.
	if !slices.ContainsFunc(totals, func(t WorkerTotal) bool { return t.Value != 0 }) {
		return nil, err
	}
	response.Message = err.Error()
	response.Error = ops.Internal
	if e, ok := errors.AsType[*ops.Error](err); ok {
		response.Error = e.Code
	}
	return response, nil
}

// reportRemoteOffsets passes a broker's report about tiered storage to the leader's workers.
func reportRemoteOffsets(_ context.Context, e *Embedded, r *ReportRemoteOffsetsRequest) (*ReportRemoteOffsetsResponse, error) {
	w, err := e.leaderWorkers()
	if err != nil {
		return nil, err
	}
	switch {
	case w.ReportRemoteOffsets == nil && len(r.Offsets) > 0:
		return nil, ops.Errorf(ops.InvalidRequest, "offsets: the leader, %s, runs no consolidation pruner", e.id)
	case w.ReportLogStarts == nil && len(r.LogStarts) > 0:
		return nil, ops.Errorf(ops.InvalidRequest, "log_starts: the leader, %s, runs no cross-tier reporter", e.id)
	}
	offsets := len(r.Offsets) == 0 || w.ReportRemoteOffsets(r.Offsets)
	starts := len(r.LogStarts) == 0 || w.ReportLogStarts(r.LogStarts)
	return &ReportRemoteOffsetsResponse{offsets && starts}, nil
}
