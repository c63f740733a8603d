package api

import (
	"context"
	"encoding/json"
	"time"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/raftnode"
)

// Viewer says what the client's user sees, and may do. It requires a login, but no permission.
func (c *Client) Viewer(ctx context.Context, r *console.ViewerRequest) (*console.Viewer, error) {
	return askConsole[console.Viewer](ctx, c, "viewer", raftnode.Stale, r)
}

// VisibleGroupIDs returns a page of the groups that the web UI shows to the client's user.
func (c *Client) VisibleGroupIDs(ctx context.Context, r *console.GroupIDsRequest) (*console.GroupIDs, error) {
	return askConsole[console.GroupIDs](ctx, c, "group-ids", raftnode.Linearizable, r)
}

// VisibleGroups is VisibleGroupIDs with the members and the lag of each group.
func (c *Client) VisibleGroups(ctx context.Context, r *GroupListing) (*ListedGroups, error) {
	return askConsole[ListedGroups](ctx, c, "groups", raftnode.Linearizable, r)
}

// ClientProblems returns the recent problems of clients, as the web UI shows them to the client's user.
func (c *Client) ClientProblems(ctx context.Context) (*console.ClientProblems, error) {
	return askConsole[console.ClientProblems](ctx, c, "client-problems", raftnode.Stale, struct{}{})
}

// VisibleGroup returns all members of a group, as the web UI shows them to the client's user.
func (c *Client) VisibleGroup(ctx context.Context, id string) (*console.Group, error) {
	return askConsole[console.Group](ctx, c, "group", raftnode.Linearizable, &console.GroupRequest{GroupID: id, AllMembers: true})
}

// GroupTypes requires the permission describe or describe_configs on the group, which need not exist.
func (c *Client) GroupTypes(ctx context.Context, id string) (*console.GroupTypes, error) {
	return askConsole[console.GroupTypes](ctx, c, "group-types", raftnode.Linearizable, &console.GroupRequest{GroupID: id})
}

// FirstOffsets finds records by their timestamps. It requires the permission describe on the topic.
func (c *Client) FirstOffsets(ctx context.Context, r *console.FirstOffsetsRequest) (*console.FirstOffsets, error) {
	return askConsole[console.FirstOffsets](ctx, c, "first-offsets", raftnode.Linearizable, r)
}

// CheckGroupConfig returns an error with the code InvalidRequest if a node's broker would reject a change of a group's config.
// PutGroupConfig does not check the brokers' bounds. It requires the permission describe on the cluster.
func (c *Client) CheckGroupConfig(ctx context.Context, r *console.GroupConfigCheck) error {
	_, err := askConsole[struct{}](ctx, c, "check-group-config", raftnode.Stale, r)
	return err
}

// askConsole calls a route of the web UI, with the retries of a read.
func askConsole[Response any](ctx context.Context, c *Client, route string, level raftnode.Level, request any) (*Response, error) {
	body, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	v := &verb{name: route, filters: true, idempotent: true, newResponse: func() any { return new(Response) }}
	cl := &call{verb: v, query: consoleQuery(level), stale: level == raftnode.Stale, body: body, plainJSON: true}
	r := retries{client: c, call: cl, began: time.Now()}
	response, _, err := r.run(ctx)
	if err != nil {
		return nil, err
	}
	return response.(*Response), nil
}
