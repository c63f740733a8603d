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

func (*slowPlane) ListOffsets(_ context.Context, r *ops.ListOffsetsRequest, _ ...api.Option) (*ops.ListOffsetsResponse, error) {
	time.Sleep(time.Second / 2)
	return findBatches(r, 4), nil
}

// findBatches responds for logs whose last batch begins at an offset, and has a timestamp in the future.
func findBatches(r *ops.ListOffsetsRequest, offset int64) *ops.ListOffsetsResponse {
	const timestamp = 1 << 50
	response := &ops.ListOffsetsResponse{}
	for _, asked := range r.Requests {
		found := ops.ListedOffset{Offset: offset, Timestamp: timestamp}
		if asked.Timestamp > timestamp {
			found = ops.ListedOffset{Offset: -1, Timestamp: -1}
		}
		response.Responses = append(response.Responses, found)
	}
	return response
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
		var losses []string
		for range 20 {
			c, err := p.PlanAlter(t.Context(), &ops.TopicInfo{}, Request{Config: map[string]string{"retention.ms": "1000"}})
			require.NoError(t, err)
			require.Equal(t, review.RetentionLoss, c.Losses[0].Code)
			losses = append(losses, c.Losses[0].Text)
		}
		require.Equal(t, 1, plane.calls["first-offsets"])
		require.Regexp(t, "at least 4 records, and up to 9 records .* the object store did not return them in time", losses[1])
		require.Regexp(t, "may permanently delete up to 10 records .* time for estimates", losses[19])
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

// widePlane has a topic with 200 partitions, each of which has one batch. In the last 100 partitions, all records but one are from long
// ago. FirstOffsets fails after some requests.
type widePlane struct {
	UserPlane
	records  int64
	requests int
	failure  error
}

func (w *widePlane) DescribeTopic(context.Context, *ops.DescribeTopicRequest, ...api.Option) (*ops.DescribeTopicResponse, error) {
	t := &ops.DescribeTopicResponse{Error: ops.None, DeletedAt: -1, TopicName: "t", Config: map[string]string{"retention.ms": "-1"}}
	for partition := range int32(200) {
		t.Logs = append(t.Logs, ops.LogInfo{Partition: partition, HighWatermark: w.records})
	}
	return t, nil
}

func (*widePlane) ListOffsets(_ context.Context, r *ops.ListOffsetsRequest, _ ...api.Option) (*ops.ListOffsetsResponse, error) {
	return findBatches(r, 0), nil
}

func (w *widePlane) FirstOffsets(_ context.Context, r *console.FirstOffsetsRequest) (*console.FirstOffsets, error) {
	if w.requests == 0 {
		return nil, w.failure
	}
	w.requests--
	found := &console.FirstOffsets{}
	for _, partition := range r.Partitions {
		found.Offsets = append(found.Offsets, int64(partition/100)*(w.records-1))
	}
	return found, nil
}

func TestRecordsThatWereNotCountedAreALoss(t *testing.T) {
	storeDown := ops.Errorf(ops.InvalidRequest, "the records of partition 0 cannot be read now")
	oldNode := ops.Errorf(ops.UnknownOperation, "no route /ui/api/first-offsets")
	for _, c := range []struct {
		plane     widePlane
		key, loss string
	}{
		{widePlane{records: 51, requests: 7}, "retention.ms", "deletes about 5,?000 records"},
		{widePlane{records: 51, requests: 1, failure: storeDown}, "retention.ms", "at least 700 records, and up to 9,?250 records"},
		{widePlane{records: 51, failure: storeDown}, "retention.ms", `may permanently delete up to 10,?000 .*from the object store\.`},
		{widePlane{records: 51, failure: oldNode}, "retention.ms", `up to 10,?000 .*because the node runs an earlier release\.`},
		{widePlane{records: 1, failure: storeDown}, "retention.ms", "^$"},
		{widePlane{records: 51, failure: storeDown}, "retention.bytes", "^$"},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &Planner{Plane: &c.plane}
			change, err := p.PlanAlter(t.Context(), &ops.TopicInfo{}, Request{Config: map[string]string{c.key: "1000"}})
			require.NoError(t, err)
			require.Empty(t, change.Warnings)
			require.Regexp(t, c.loss, change.Ask(""))
		})
	}
}

// failoverPlane loses the responses to some deletions.
type failoverPlane struct {
	UserPlane
	losses int
}

func (f *failoverPlane) TrashTopics(_ context.Context, r *ops.TrashTopicsRequest, _ ...api.Option) (*ops.TrashTopicsResponse, error) {
	if f.losses > 0 {
		f.losses--
		return nil, ops.Errorf(ops.OutcomeUnknown, "leadership was lost")
	}
	return &ops.TrashTopicsResponse{Topics: make([]ops.TrashedTopic, len(r.TopicIDs))}, nil
}

func TestDeletionIsRepeatedAfterAnUnknownOutcome(t *testing.T) {
	deletion := &Deletion{}
	p := &Planner{Plane: &failoverPlane{losses: 5}}
	err := p.Delete(t.Context(), deletion)
	require.ErrorContains(t, err, "it is safe to repeat the deletion")
	require.Equal(t, 1, review.UncertainChanges(err))
	require.NoError(t, p.Delete(t.Context(), deletion))
	require.True(t, deletion.Applied)
}
