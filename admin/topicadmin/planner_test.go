package topicadmin

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
)

// slowPlane has topics with ten records, of which four are in expired batches. Its object store never responds, and it rejects every
// change.
type slowPlane struct {
	UserPlane
	calls map[string]int
}

func (*slowPlane) DescribeTopic(context.Context, *ops.DescribeTopicRequest, ...api.Option) (*ops.DescribeTopicResponse, error) {
	return &ops.DescribeTopicResponse{Error: ops.None, DeletedAt: -1, Logs: []ops.LogInfo{{HighWatermark: 10}}}, nil
}

func (*slowPlane) ListOffsets(context.Context, *ops.ListOffsetsRequest, ...api.Option) (*ops.ListOffsetsResponse, error) {
	time.Sleep(time.Second)
	return &ops.ListOffsetsResponse{Responses: []ops.ListedOffset{{Offset: 4}}}, nil
}

func (s *slowPlane) FirstOffsets(ctx context.Context, _ *console.FirstOffsetsRequest) (*console.FirstOffsets, error) {
	s.calls["first-offsets"]++
	<-ctx.Done()
	return nil, ctx.Err()
}

func (s *slowPlane) Viewer(context.Context, *console.ViewerRequest) (*console.Viewer, error) {
	s.calls["viewer"]++
	return &console.Viewer{SeesCluster: true}, nil
}

func (s *slowPlane) ClusterStatus(context.Context, *api.ClusterStatusRequest, ...api.Option) (*api.ClusterStatusResponse, error) {
	s.calls["cluster-status"]++
	return &api.ClusterStatusResponse{}, nil
}

func (s *slowPlane) ListTables(context.Context, *ops.ListTablesRequest, ...api.Option) (*ops.ListTablesResponse, error) {
	s.calls["list-tables"]++
	return &ops.ListTablesResponse{}, nil
}

func (*slowPlane) DescribeTable(context.Context, *ops.DescribeTableRequest, ...api.Option) (*ops.DescribeTableResponse, error) {
	return &ops.DescribeTableResponse{Error: ops.InvalidRequest}, nil
}

func (*slowPlane) CreateTopics(_ context.Context, r *ops.CreateTopicsRequest, _ ...api.Option) (*ops.CreateTopicsResponse, error) {
	response := &ops.CreateTopicsResponse{}
	for range r.Topics {
		response.Topics = append(response.Topics, ops.CreatedTopic{Error: ops.TopicAlreadyExists})
	}
	return response, nil
}

func TestEstimatesShareOneTimeBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plane := &slowPlane{calls: map[string]int{}}
		p := &Planner{Plane: plane}
		var lost []int64
		for range 20 {
			c, err := p.PlanAlter(t.Context(), &ops.TopicInfo{}, Request{Config: map[string]string{"retention.ms": "1000"}})
			require.NoError(t, err)
			require.Equal(t, review.Unchecked, c.Warnings[0].Code)
			lost = append(lost, c.LostRecords)
		}
		require.Equal(t, 1, plane.calls["first-offsets"])
		require.Equal(t, []int64{4, 4}, lost[:2], "whole batches are still counted")
		require.Zero(t, lost[19])
	})
}

func TestNewTopicsShareTheirReadsAndReportEachRejection(t *testing.T) {
	plane := &slowPlane{calls: map[string]int{}}
	p := &Planner{Plane: plane}
	p.UseListing(nil)
	config := map[string]string{"table.enable": "true", "table.format": "json"}
	var changes []*Change
	for i := range 7 {
		c, err := p.PlanCreate(t.Context(), Request{Name: fmt.Sprint("t", i), Partitions: 1, Config: config})
		require.NoError(t, err)
		changes = append(changes, c)
	}
	require.Equal(t, map[string]int{"viewer": 1, "cluster-status": 1, "list-tables": 1}, plane.calls)
	require.Regexp(t, "^topic t0: .*; topic t4: [^;]*; and 2 more$", p.Apply(t.Context(), changes...))
}
