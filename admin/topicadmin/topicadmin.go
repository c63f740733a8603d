// Package topicadmin plans and applies the creation, alteration, deletion and restoration of topics. A [Planner] makes the plans, and
// the command line, `cpnode apply` and the web UI render them. See ../DESIGN.md.
package topicadmin

import (
	"context"
	"fmt"
	"time"
	"uuid"

	"github.com/cpnode/cpnode/admin/schemaadmin"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Plane is the control plane, with the permissions of the user who makes a change.
type Plane interface {
	ClusterStatus(context.Context, *api.ClusterStatusRequest, ...api.Option) (*api.ClusterStatusResponse, error)
	CreateTopics(context.Context, *ops.CreateTopicsRequest, ...api.Option) (*ops.CreateTopicsResponse, error)
	DescribeTable(context.Context, *ops.DescribeTableRequest, ...api.Option) (*ops.DescribeTableResponse, error)
	DescribeTopic(context.Context, *ops.DescribeTopicRequest, ...api.Option) (*ops.DescribeTopicResponse, error)
	ListGroupConfigs(context.Context, *ops.ListGroupConfigsRequest, ...api.Option) (*ops.ListGroupConfigsResponse, error)
	ListOffsets(context.Context, *ops.ListOffsetsRequest, ...api.Option) (*ops.ListOffsetsResponse, error)
	ListTables(context.Context, *ops.ListTablesRequest, ...api.Option) (*ops.ListTablesResponse, error)
	ListTopics(context.Context, *ops.ListTopicsRequest, ...api.Option) (*ops.ListTopicsResponse, error)
	TrashTopics(context.Context, *ops.TrashTopicsRequest, ...api.Option) (*ops.TrashTopicsResponse, error)
	UndeleteTopic(context.Context, *ops.UndeleteTopicRequest, ...api.Option) (*ops.UndeleteTopicResponse, error)
}

// UserPlane also knows what its user may do, so that a warning makes no request that would be denied.
type UserPlane interface {
	Plane
	Viewer(context.Context, *console.ViewerRequest) (*console.Viewer, error)
	FirstOffsets(context.Context, *console.FirstOffsetsRequest) (*console.FirstOffsets, error)
}

// Planner plans and applies changes of topics, as one user. It caches what all plans share, so it serves one command or request.
type Planner struct {
	Plane    UserPlane
	Registry schemaadmin.RegistryFor
	// OnThrottle is called before each wait for the user's mutation quota. If it is nil, an exceeded quota is an error.
	OnThrottle func(wait time.Duration)
	// Redirects reports whether the caller also plans to take a dead-letter topic out of a group's config. It may be nil.
	Redirects func(group, topic string) bool

	trash map[string][]ops.TopicInfo // by name, oldest deletion first; nil until the topics are listed
	// These fields are nil until a plan needs them.
	viewer        *console.Viewer
	tables        *tableIndex
	deadLetters   *deadLetterIndex
	boundsErasure *bool
	// estimating is the time that the estimates of retention losses have taken so far.
	estimating time.Duration
}

// NewID returns a random UUID of version 4.
func NewID() store.TopicID { return store.TopicID(uuid.NewV4()) }

// Put sends one request without a plan. It serves the changes that only one command offers.
func Put(ctx context.Context, plane Plane, topic ops.CreateTopic) error {
	response, err := plane.CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}})
	if err != nil {
		return err
	}
	return rejectionOf(topic.TopicName, response.Topics[0])
}

func rejectionOf(name string, result ops.CreatedTopic) error {
	if result.Error == ops.None {
		return nil
	}
	return fmt.Errorf("topic %s: %s: %s", name, result.Error, result.Message)
}
