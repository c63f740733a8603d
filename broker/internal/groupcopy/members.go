package groupcopy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// countMembers sets Members. Each group protocol has its own request, to which the groups of the others do not exist.
func (r *reader) countMembers(ctx context.Context, groups []Group) error {
	if len(groups) == 0 {
		return nil
	}
	count := memberCount{groups: indexGroups(groups)}
	request := &kmsg.DescribeGroupsRequest{Groups: slices.Collect(maps.Keys(count.groups))}
	err := eachResponse(ctx, r, request, func(coordinator int32, response *kmsg.DescribeGroupsResponse) error {
		var empty []string
		for _, g := range response.Groups {
			count.add(g.Group, g.ErrorCode, len(g.Members))
			if len(g.Members) == 0 {
				empty = append(empty, g.Group)
			}
		}
		if len(empty) == 0 {
			return nil
		}
		return count.ofNewerProtocols(ctx, r.client.Broker(int(coordinator)), empty)
	})
	return cmp.Or(err, count.err)
}

type memberCount struct {
	groups map[string]*Group
	err    error // the first of a group
}

func (c *memberCount) add(id string, code int16, members int) {
	if g := c.groups[id]; g != nil {
		if code == kerr.TopicAuthorizationFailed.Code { // a member is assigned a topic that is hidden from this user
			code, members = 0, 1
		}
		g.Members += members
		c.err = cmp.Or(c.err, g.check(code))
	}
}

// ofNewerProtocols counts the members of consumer groups (KIP-848) and streams groups (KIP-1071).
func (c *memberCount) ofNewerProtocols(ctx context.Context, coordinator kmsg.Requestor, ids []string) error {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "cpnode", "1"
	listed, err := request.RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(listed.ErrorCode); err != nil { // it lists no requests then, and the groups would seem empty
		return fmt.Errorf("ApiVersions: %w", err)
	}
	versions := kversion.FromApiVersionsResponse(listed)
	if versions.HasKey(kmsg.ConsumerGroupDescribe.Int16()) {
		response, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: ids}).RequestWith(ctx, coordinator)
		if err != nil {
			return err
		}
		for _, g := range response.Groups {
			c.add(g.Group, g.ErrorCode, len(g.Members))
		}
	}
	if versions.HasKey(kmsg.StreamsGroupDescribe.Int16()) {
		response, err := (&kmsg.StreamsGroupDescribeRequest{Groups: ids}).RequestWith(ctx, coordinator)
		if err != nil {
			return err
		}
		for _, g := range response.Groups {
			c.add(g.Group, g.ErrorCode, len(g.Members))
		}
	}
	return nil
}
