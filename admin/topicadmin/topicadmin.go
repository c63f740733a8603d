// Package topicadmin creates, alters, deletes and restores topics, and says beforehand what a change would destroy. The
// command line and the web UI both use it, so they show the same warnings and make the same requests.
package topicadmin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"uuid"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Plane is the control plane, with the permissions of the user who makes a change.
type Plane interface {
	ClusterStatus(context.Context, *api.ClusterStatusRequest, ...api.Option) (*api.ClusterStatusResponse, error)
	CreateTopics(context.Context, *ops.CreateTopicsRequest, ...api.Option) (*ops.CreateTopicsResponse, error)
	DescribeAcls(context.Context, *ops.DescribeAclsRequest, ...api.Option) (*ops.DescribeAclsResponse, error)
	DescribeTable(context.Context, *ops.DescribeTableRequest, ...api.Option) (*ops.DescribeTableResponse, error)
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
}

// NewID returns a random UUID of version 4.
func NewID() store.TopicID { return store.TopicID(uuid.NewV4()) }

// Create fails where the control plane refuses the topic.
func Create(ctx context.Context, plane Plane, topic ops.CreateTopic) (*ops.CreateTopicsResponse, error) {
	answer, err := plane.CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}})
	if err != nil {
		return nil, err
	}
	if a := answer.Topics[0]; a.Error != ops.None {
		return nil, fmt.Errorf("topic %s: %s: %s", topic.TopicName, a.Error, a.Message)
	}
	return answer, nil
}

// Alter removes the unset keys from a topic, so that a broker's own defaults apply again.
func Alter(ctx context.Context, plane Plane, topic ops.CreateTopic, unset []string) (*ops.CreateTopicsResponse, error) {
	removing, known := topic, ops.TopicConfigKeys()
	removing.Config = maps.Clone(topic.Config)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(unset))) {
		if !known[name].Fixed {
			delete(removing.Config, name)
			removing.Unset = append(removing.Unset, name)
		}
	}
	return Create(ctx, plane, removing)
}
