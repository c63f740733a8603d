package api

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api/survey"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/ops/policy"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// ClusterHealthRequest returns the same as cluster-status, and a health status with causes and remedies. A stale read needs no
// leader.
type ClusterHealthRequest struct{}

// ClusterHealthResponse is the status of the cluster with what it means.
type ClusterHealthResponse struct {
	NodeID   string                `json:"node_id" doc:"The responding node."`
	Verdict  Severity              `json:"verdict" doc:"healthy, degraded or down: the worst of the findings."`
	Findings []Finding             `json:"findings" doc:"Most severe first."`
	Status   ClusterStatusResponse `json:"status" doc:"The leader's status, or this node's own if no leader responds."`
}

// GetOverviewRequest returns the groups with the most lag, the largest topics and the cleanup backlog. The results come from
// the node's last scan of its state, at any consistency. The request starts the next scan.
type GetOverviewRequest struct {
	Limit int64  `json:"limit" default:"10" min:"1" doc:"Maximum rows per list, at most 1,000."`
	Match string `json:"match" default:"" maxlen:"1024" doc:"Only names that contain this, or fit it as a pattern with *; ignores case."`
	Topic string `json:"topic" default:"" maxlen:"1024" doc:"Only the topic with this name, and the groups that consume it."`

	Sort       string `json:"sort,omitzero" default:"" doc:"name, rate, bytes, partitions, records, lag_ms, lag_records or members."`
	Descending bool   `json:"descending,omitzero" default:"false" doc:"Used with sort, which orders the lists that have the sort key."`
	Offset     int64  `json:"offset,omitzero" default:"0" min:"0" doc:"The rows to skip in each list."`
}

func (r *GetOverviewRequest) selection() survey.Selection {
	return survey.Selection{Offset: r.Offset, Limit: r.Limit, Match: r.Match, Topic: r.Topic, Sort: r.Sort, Descending: r.Descending}
}

// GetOverviewResponse is the head of each ranking.
type GetOverviewResponse struct {
	NowMs int64 `json:"now_ms" doc:"Current time on the responding node."`
	survey.Overview
}

// GetGroupLagRequest returns a consumer group's lag in each partition of the topics in which it has a commit or an assignment,
// by topic id and partition.
type GetGroupLagRequest struct {
	GroupID       string        `json:"group_id" maxlen:"1024"`
	FromTopicID   store.TopicID `json:"from_topic_id" default:"" doc:"With from_partition: the next value of the previous response."`
	FromPartition int32         `json:"from_partition" default:"0" min:"0"`
	Limit         int64         `json:"limit" default:"100" min:"1" doc:"At most 1,000."`
}

// GetGroupLagResponse is one page. Deleted topics count for the limit, and are not among the partitions.
type GetGroupLagResponse struct {
	Error      ops.Code              `json:"error" doc:"NONE or GROUP_ID_NOT_FOUND."`
	NowMs      int64                 `json:"now_ms" doc:"Current time on the responding node."`
	Summary    []survey.GroupLag     `json:"summary" doc:"Totals for the group from the last overview scan; empty until a scan has covered it."`
	Partitions []survey.PartitionLag `json:"partitions"`
	Next       []ops.LogRef          `json:"next" doc:"Where the next page begins; empty on the last one."`

	Trashed []survey.PartitionLag `json:"trashed,omitzero" doc:"The group's offsets in topics that are in the trash, without lag."`
}

// separateTrashed moves the rows of topics in the trash from Partitions to Trashed.
func (r *GetGroupLagResponse) separateTrashed() {
	for _, p := range r.Partitions {
		if p.IsTrashed() {
			r.Trashed = append(r.Trashed, p)
		}
	}
	r.Partitions = slices.DeleteFunc(r.Partitions, func(p survey.PartitionLag) bool { return p.IsTrashed() })
}

// Validate has nothing to check.
func (*ClusterHealthRequest) Validate(ops.Limits) error { return nil }

// Validate bounds the lists.
func (r *GetOverviewRequest) Validate(ops.Limits) error {
	if r.Sort != "" && !survey.IsSortKey(r.Sort) {
		return ops.Errorf(ops.InvalidRequest, "sort: must be name, rate, bytes, partitions, records, lag_ms, lag_records or members")
	}
	return checkLimit(r.Limit)
}

// Validate bounds the page.
func (r *GetGroupLagRequest) Validate(ops.Limits) error { return checkLimit(r.Limit) }

// checkLimit bounds the number of rows that a request asks for.
func checkLimit(limit int64) error {
	if limit > survey.MaxRows {
		return ops.Errorf(ops.InvalidRequest, "limit: must be <= %d", survey.MaxRows)
	}
	return nil
}

// adminQuery returns a verb for a read that needs more than the state, such as the time or the reports of other nodes. Unlike that of
// adminVerb, its handler gets the read options, and may run on a follower.
func adminQuery[Req, Resp any, R interface {
	*Req
	ops.Request
}](
	name, summary string, permission policy.Permission,
	call func(context.Context, *Embedded, R, raftnode.ReadOptions) (*Resp, raftnode.ReadInfo, error),
) *verb {
	return withPolicy(policy.Read(permission), verb{
		name: name, summary: summary, admin: true,
		newRequest: func() ops.Request { return R(new(Req)) }, newResponse: func() any { return new(Resp) },
		run: func(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
			response, readInfo, err := call(ctx, e, req.(R), read)
			return response, Info{AppliedIndex: readInfo.AppliedIndex, Staleness: readInfo.Staleness}, err
		},
	})
}

// leaderStatusTimeout is how long cluster-health waits for the leader, which responds from memory.
const leaderStatusTimeout = 2 * time.Second

// clusterHealth derives findings from the leader's status, or from this node's own if the leader does not respond.
func clusterHealth(
	ctx context.Context, e *Embedded, _ *ClusterHealthRequest, read raftnode.ReadOptions,
) (*ClusterHealthResponse, raftnode.ReadInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderStatusTimeout)
	defer cancel()
	status, leaderErr := e.ClusterStatus(ctx, &ClusterStatusRequest{})
	own, info, err := e.localStatus(read)
	if err != nil {
		return nil, raftnode.ReadInfo{}, err
	}
	if leaderErr != nil {
		status = own.(*ClusterStatusResponse)
	}
	response := &ClusterHealthResponse{NodeID: e.id, Verdict: Healthy, Findings: status.Findings(), Status: *status}
	if len(response.Findings) > 0 {
		response.Verdict = response.Findings[0].Severity
	}
	return response, raftnode.ReadInfo{AppliedIndex: info.AppliedIndex, Staleness: e.node.Staleness()}, nil
}

func newSurveyor(node Node) *survey.Surveyor {
	return survey.New(func(fn func(*store.ReadTx) error) error {
		_, err := node.View(context.Background(), raftnode.ReadOptions{Level: raftnode.Stale}, fn)
		return err
	})
}

// SetSchedule says when the workers clean up, so that get-overview can tell pending cleanup from overdue cleanup. Without it, nothing
// counts as overdue.
func (e *Embedded) SetSchedule(s survey.Schedule) { e.surveyor.SetSchedule(s) }

// getOverview returns a selection from this node's last survey of its state.
func getOverview(
	ctx context.Context, e *Embedded, r *GetOverviewRequest, read raftnode.ReadOptions,
) (*GetOverviewResponse, raftnode.ReadInfo, error) {
	last, readInfo, err := e.latestSurvey(ctx, read)
	if err != nil {
		return nil, readInfo, err
	}
	selected := last.Select(r.selection())
	return &GetOverviewResponse{time.Now().UnixMilli(), selected}, readInfo, nil
}

func (e *Embedded) latestSurvey(ctx context.Context, read raftnode.ReadOptions) (*survey.Survey, raftnode.ReadInfo, error) {
	// The survey is in memory. This empty read makes a node whose state is unusable fail, and gives the response its staleness.
	readInfo, err := e.node.View(ctx, read, func(*store.ReadTx) error { return nil })
	if err != nil {
		return nil, readInfo, err
	}
	last, err := e.surveyor.Latest()
	return last, readInfo, err
}

// getGroupLag returns one page of a group's lag.
func getGroupLag(
	ctx context.Context, e *Embedded, r *GetGroupLagRequest, read raftnode.ReadOptions,
) (*GetGroupLagResponse, raftnode.ReadInfo, error) {
	response, readInfo, err := readGroupLag(ctx, e, r, read)
	response.separateTrashed()
	return response, readInfo, err
}

// readGroupLag reads one page of a group's lag from the state, and adds the group's summary from the last survey. Asking for that survey
// may start the next scan of the state, and fails the request if the last scan has failed. Partitions includes the topics in the trash.
func readGroupLag(
	ctx context.Context, e *Embedded, r *GetGroupLagRequest, read raftnode.ReadOptions,
) (*GetGroupLagResponse, raftnode.ReadInfo, error) {
	response := &GetGroupLagResponse{Error: ops.GroupIDNotFound, NowMs: time.Now().UnixMilli()}
	readInfo, err := e.node.View(ctx, read, func(tx *store.ReadTx) error {
		g, ok, err := tx.Group(r.GroupID)
		if err != nil || !ok {
			return err
		}
		response.Error = ops.None
		from := store.LogKey{Topic: r.FromTopicID, Partition: r.FromPartition}
		rows := int(r.Limit)
		next, err := e.surveyor.Lags(tx, r.GroupID, &g, from, &rows, response.NowMs, func(p survey.PartitionLag) {
			response.Partitions = append(response.Partitions, p)
		})
		if next != nil {
			response.Next = []ops.LogRef{{TopicID: next.Topic, Partition: next.Partition}}
		}
		return err
	})
	if err != nil || response.Error != ops.None {
		return response, readInfo, err
	}
	last, err := e.surveyor.Latest()
	if g, ok := last.Group(r.GroupID); ok {
		response.Summary = []survey.GroupLag{g}
	}
	return response, readInfo, err
}
