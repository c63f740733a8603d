package api

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/policy"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// adminVerbs is the table of calls about the cluster and the workers of its leader.
var adminVerbs = []*verb{
	direct("cluster-status", "Get the status of the cluster members.", false,
		policy.Read(policy.Observers), clusterStatus),
	nodeQuery("cluster-health", "Check the health of the cluster, with the cause and remedy of each problem.",
		policy.Observers, clusterHealth),
	nodeQuery("get-overview", "Rank groups by lag and topics by size, and list the cleanup backlog.",
		policy.Observers, getOverview),
	nodeQuery("get-cost", "Estimate the bill of the next 30 days, by cause and by topic.",
		policy.Observers, getCost),
	nodeQuery("get-group-lag", "Get the lag of a consumer group, by partition.",
		policy.Observers, getGroupLag),
	direct("cluster-join", "Add a node to the cluster.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.Idempotent),
		func(ctx context.Context, e *Embedded, r *ClusterJoinRequest) (*ClusterJoinResponse, error) {
			instance, err := e.node.Join(ctx, raftnode.Peer{ID: r.NodeID, Addr: r.RaftAddr})
			return &ClusterJoinResponse{instance}, err
		}),
	direct("cluster-remove", "Remove a node from the cluster permanently.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent), clusterRemove),
	direct("cluster-transfer", "Transfer leadership to another node.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent),
		func(ctx context.Context, e *Embedded, r *ClusterTransferRequest) (*ClusterTransferResponse, error) {
			err := e.node.Transfer(ctx, r.NodeID)
			return &ClusterTransferResponse{e.node.LeaderID()}, err
		}),
	direct("cluster-upgrade", "Raise the feature level of the cluster.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.Idempotent),
		func(ctx context.Context, e *Embedded, r *ClusterUpgradeRequest) (*ClusterUpgradeResponse, error) {
			from, to, err := e.node.Upgrade(ctx, uint64(r.Level))
			return &ClusterUpgradeResponse{int64(from), int64(to)}, err
		}),
	nodeQuery("access-status", "Get whether access control is enabled, and which clients are still unauthenticated.",
		policy.Observers, accessStatus),
	direct("archive-claim", "Take the object store prefix over, and end its other owners.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent), archiveClaim),
	direct("archive-abandon", "Give up the archive of the state in the object store.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent), archiveAbandon),
	direct("hold-objects", "Keep the objects of a backup.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent), holdObjects),
	direct("release-objects", "End holds on objects early.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent), releaseObjects),
	direct(commitFilesName, "Commit several objects, each independently.", true,
		policy.Write(policy.Brokers, policy.NotAudited, policy.Idempotent), commitFiles),
	direct("run-worker", "Run one cycle of a background worker now.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent), runWorker),
	direct("report-health", "Report the health of a node or a broker to the leader.", true,
		policy.Write(policy.Brokers, policy.NotAudited, policy.Idempotent), reportHealth),
	direct("report-remote-offsets", "Report tiered storage offsets to the consolidation pruner and the cross-tier reporter.", true,
		policy.Write(policy.Brokers, policy.NotAudited, policy.Idempotent), reportRemoteOffsets),
}

// direct is a verb that is no log entry of its own, by the types of its request and
// answer.
func direct[Req, Resp any, R interface {
	*Req
	ops.Request
}](name, summary string, write bool, p policy.Policy, call func(context.Context, *Embedded, R) (*Resp, error)) *verb {
	return withPolicy(p, verb{
		name: name, summary: summary, write: write, admin: true,
		newRequest: func() ops.Request { return R(new(Req)) }, newResponse: func() any { return new(Resp) },
		run: func(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
			if read.Level == raftnode.Stale {
				return e.ownStatus(read)
			}
			answer, err := call(ctx, e, req.(R))
			return answer, Info{AppliedIndex: e.node.Status().AppliedIndex}, err
		},
	})
}

func clusterStatus(ctx context.Context, e *Embedded, _ *ClusterStatusRequest) (*ClusterStatusResponse, error) {
	s, err := e.node.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	answer := &ClusterStatusResponse{
		Complete: true, ClusterID: s.ClusterID, LeaderID: s.LeaderID, Term: int64(s.Term),
		ConfigurationIndex: int64(s.ConfigurationIndex), FeatureLevel: int64(s.FeatureLevel), FailuresTolerated: int64(s.FailuresTolerated),
		StateClockAheadMs: s.Clock.StateAhead.Milliseconds(),
		DeletionWaitsMs:   s.Clock.Waits.Milliseconds(), DeletionWaitsFor: s.Clock.WaitsFor,
		Members: make([]MemberStatus, len(s.Members)),
	}
	// Errors are ignored, because the members matter most when the state cannot be read.
	if brokers, err := e.brokers(ctx); err == nil && len(brokers) > 0 {
		answer.Brokers = brokers
	}
	_, _ = e.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) (err error) {
		answer.Storage, err = tx.ObjectBytes()
		return err
	})
	answer.MergeLagMs = e.sessions.MergeLagMs()
	answer.HeldBack = e.sessions.HeldBack()
	answer.BrokerProblems = e.health.problems()
	answer.TimedOutBrokers = e.timedOutBrokers()
	if w := e.workers.Load(); w != nil && w.MergeLag != nil {
		answer.MergeLagMs = max(answer.MergeLagMs, w.MergeLag().Milliseconds())
	}
	if w := e.workers.Load(); w != nil && w.Archive.Status != nil {
		answer.Archive = w.Archive.Status()
	}
	answer.Archive.InheritedHoldUntil = e.inheritedHoldUntil(ctx)
	for i, m := range s.Members {
		answer.Members[i] = MemberStatus{
			NodeID: m.ID, Instance: m.Instance, RaftAddr: m.Addr, HTTPAddr: m.HTTPAddr,
			HTTPSAddr: m.HTTPSAddr, Role: m.Role, Leader: m.Leader, Reachable: m.Reachable,
			LastContactMs: protocol.Millis(m.LastContact), LastIndex: int64(m.LastIndex),
			CommitIndex: int64(m.CommitIndex), AppliedIndex: int64(m.AppliedIndex),
			ClockOffsetMs: m.ClockOffset.Milliseconds(), FeatureLevel: int64(m.FeatureLevel),
			DiskFreeBytes: m.DiskFreeBytes, Problem: m.Problem,
			StoreProblem: m.Store.Problem, StoreMarker: markerOf(m.Store),
		}
	}
	return answer, nil
}

// markerOf is empty for a node with the wrong store, which must not lead brokers there.
func markerOf(r raftnode.StoreReport) string {
	if r.Mismatch {
		return ""
	}
	return r.Token
}

// ownStatus is what this node knows without asking anybody.
func (e *Embedded) ownStatus(read raftnode.ReadOptions) (any, Info, error) {
	if read.MinIndex > 0 || read.MaxStaleness > 0 {
		return nil, Info{}, ops.Errorf(ops.InvalidRequest, "min_index, max_staleness_ms: apply only to reads of the state")
	}
	s := e.node.Status()
	answer := &ClusterStatusResponse{
		ClusterID: s.ClusterID, LeaderID: s.LeaderID, Term: int64(s.Term),
		ConfigurationIndex: -1, FeatureLevel: int64(e.node.FeatureLevel()), FailuresTolerated: -1,
		StateClockAheadMs: s.Clock.StateAhead.Milliseconds(),
		DeletionWaitsMs:   s.Clock.Waits.Milliseconds(), DeletionWaitsFor: s.Clock.WaitsFor,
		Members: []MemberStatus{},
	}
	peers := s.Peers
	if !slices.ContainsFunc(peers, func(p raftnode.Peer) bool { return p.ID == s.NodeID }) {
		peers = append(peers, raftnode.Peer{ID: s.NodeID}) // not yet a member, or no longer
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
			}
			if node, ok := e.node.(*raftnode.Node); ok && markerOf(node.StoreReport()) != "" {
				m.Instance = node.Instance()
				m.StoreMarker = markerOf(node.StoreReport())
			}
		}
		answer.Members = append(answer.Members, m)
	}
	return answer, Info{AppliedIndex: s.AppliedIndex}, nil
}

// Workers are the background workers beside a node.
type Workers struct {
	// RunOnce carries out one cycle now, by the worker's name, and says what it did.
	// Errors that are no *ops.Error are answered as INTERNAL and logged.
	RunOnce map[string]func(context.Context) ([]WorkerTotal, error)
	// ReportRemoteOffsets takes the last offsets that tiered storage holds. complete is
	// false when there was no room for some. Where nil, such reports are refused.
	ReportRemoteOffsets func([]ops.PruneLog) (complete bool)
	// ReportLogStarts takes the first offsets that tiered storage holds; the same.
	ReportLogStarts func([]ops.AdvanceLogStart) (complete bool)
	// MergeLag is how far merging is behind, for the cluster's status; nil where nothing merges.
	MergeLag func() time.Duration
	// Archive is the node's archiver.
	Archive ArchiveHooks
	// Migrator is the controller of migrations; nil rejects their verbs.
	Migrator Migrator
	// Deletion is how the node deletes objects.
	Deletion DeletionHooks
}

// SetWorkers makes the node's workers known, whose calls this is for. Before, and
// without any, calls about them are refused.
func (e *Embedded) SetWorkers(w Workers) { e.workers.Store(&w) }

// ownWorkers are those of this node, which must lead.
func (e *Embedded) ownWorkers() (*Workers, error) {
	if leader := e.node.LeaderID(); leader != e.id {
		return nil, raftnode.ErrNotLeader
	}
	w := e.workers.Load()
	if w == nil {
		return nil, ops.Errorf(ops.InvalidRequest, "worker: the leader, %s, runs no workers", e.id)
	}
	return w, nil
}

func runWorker(ctx context.Context, e *Embedded, r *RunWorkerRequest) (*RunWorkerResponse, error) {
	w, err := e.ownWorkers()
	if err != nil {
		return nil, err
	}
	run := w.RunOnce[r.Worker]
	if run == nil {
		names := slices.Sorted(maps.Keys(w.RunOnce))
		return nil, ops.Errorf(ops.InvalidRequest, "worker: %q is not one of %s", r.Worker, strings.Join(names, ", "))
	}
	totals, err := run(ctx)
	answer := &RunWorkerResponse{Totals: totals, Error: ops.None}
	if err == nil {
		return answer, nil
	}
	if !slices.ContainsFunc(totals, func(t WorkerTotal) bool { return t.Value != 0 }) {
		return nil, err
	}
	answer.Message = err.Error()
	answer.Error = ops.Internal
	if e, ok := errors.AsType[*ops.Error](err); ok {
		answer.Error = e.Code
	}
	return answer, nil
}

func reportRemoteOffsets(_ context.Context, e *Embedded, r *ReportRemoteOffsetsRequest) (*ReportRemoteOffsetsResponse, error) {
	w, err := e.ownWorkers()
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
