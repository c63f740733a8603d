package kafkaclient

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// GroupList has the groups that a user may describe, sorted by ID.
type GroupList struct {
	Groups []*Group `json:"groups"`
	// Incomplete is true if the groups that the brokers in Unresponsive coordinate are missing.
	Incomplete   bool                 `json:"incomplete,omitzero"`
	Unresponsive []UnresponsiveBroker `json:"unresponsive_brokers,omitzero"`
}

// Err returns the unresponsive brokers as one error, or nil if the list is complete.
func (l *GroupList) Err() (all error) {
	for i := range l.Unresponsive {
		all = errors.Join(all, &l.Unresponsive[i])
	}
	return all
}

func (l *GroupList) markIncomplete(missing *UnresponsiveBroker) {
	l.Incomplete = true
	if !slices.Contains(l.Unresponsive, *missing) {
		l.Unresponsive = append(l.Unresponsive, *missing)
	}
}

// ListGroups describes all groups. An unresponsive broker makes the list incomplete, and is not an error.
func (c *Client) ListGroups(ctx context.Context) (*GroupList, error) {
	list := new(GroupList)
	ids, err := c.describableGroupIDs(ctx, list)
	if err != nil {
		return nil, err
	}
	return c.describeListed(ctx, list, ids, c.Groups)
}

// ListGroupsWithoutOffsets is ListGroups without the partitions and the lag of the groups, which take most of the time. The user must be
// allowed to describe every group that the brokers list, and its topics. stored has the groups as a node has stored them.
func (c *Client) ListGroupsWithoutOffsets(ctx context.Context, stored []*Group) (*GroupList, error) {
	list := new(GroupList)
	listed, err := c.listAtBrokers(ctx, list)
	if err != nil {
		return nil, err
	}
	var empty []*Group
	for _, atNode := range stored {
		if g := emptyClassicGroup(listed[atNode.ID], atNode); g != nil {
			empty = append(empty, g)
			delete(listed, g.ID)
		}
	}
	list, err = c.describeListed(ctx, list, listed.Groups(), func(ctx context.Context, ids ...string) ([]*Group, error) {
		return c.describeInBatches(ctx, ids, func(context.Context, []*Group) error { return nil })
	})
	if err != nil {
		return nil, err
	}
	list.Groups = append(list.Groups, empty...)
	slices.SortFunc(list.Groups, func(a, b *Group) int { return strings.Compare(a.ID, b.ID) })
	return list, nil
}

// emptyClassicGroup returns the description of a classic group without members, to which a DescribeGroups request would add nothing. It
// returns nil for any other group, and if the broker's listing and the stored group differ.
func emptyClassicGroup(listed kadm.ListedGroup, stored *Group) *Group {
	const empty = "Empty"
	if stored.Type != "classic" || stored.State != empty {
		return nil
	}
	if listed.State != empty || listed.Coordinator != stored.Coordinator {
		return nil
	}
	return &Group{
		ID: listed.Group, Type: stored.Type, State: empty, ProtocolType: listed.ProtocolType, Coordinator: listed.Coordinator,
		Members: []Member{},
	}
}

// describeListed adds the groups to list, except the groups of unresponsive brokers.
func (c *Client) describeListed(
	ctx context.Context, list *GroupList, ids []string, describe func(context.Context, ...string) ([]*Group, error),
) (_ *GroupList, err error) {
	// A coordinator may stop responding after the listing. Each pass removes at least one group, so the loop ends.
	for {
		list.Groups, err = describe(ctx, ids...)
		missing := c.watchdog.causeOf(err)
		if missing == nil {
			return list, err
		}
		omitted := c.coordinatedBy(ctx, missing, ids)
		if len(omitted) == 0 {
			return nil, err
		}
		ids = slices.DeleteFunc(ids, func(id string) bool { return omitted[id] })
		list.markIncomplete(missing)
	}
}

// GroupIDs returns the IDs of the groups that the user may describe, sorted. With an UnresponsiveBroker as its error, it still returns
// the IDs from the other brokers.
func (c *Client) GroupIDs(ctx context.Context) ([]string, error) {
	list := new(GroupList)
	ids, err := c.describableGroupIDs(ctx, list)
	return ids, errors.Join(err, list.Err())
}

// describableGroupIDs is listAtBrokers without the groups that the user may list, but not describe.
func (c *Client) describableGroupIDs(ctx context.Context, list *GroupList) ([]string, error) {
	listed, err := c.listAtBrokers(ctx, list)
	if err != nil {
		return nil, err
	}
	return c.describableGroups(ctx, listed.Groups())
}

// listAtBrokers sends ListGroups to all brokers, and adds the unresponsive brokers to list.
func (c *Client) listAtBrokers(ctx context.Context, list *GroupList) (kadm.ListedGroups, error) {
	return acrossFailover(ctx, func() (kadm.ListedGroups, error) {
		*list = GroupList{}
		listed, err := c.admin.ListGroups(ctx)
		shards, ok := errors.AsType[*kadm.ShardErrors](err)
		if !ok || shards.AllFailed {
			return listed, err
		}
		for _, shard := range shards.Errs {
			missing := c.watchdog.causeOf(shard.Err)
			if missing == nil {
				return nil, shard.Err
			}
			list.markIncomplete(missing)
		}
		return listed, nil
	})
}

// describableGroups filters a listing, which has all groups if the user may describe the cluster. Fetching a group's offsets in no topic
// shows whether the user may describe the group.
func (c *Client) describableGroups(ctx context.Context, all []string) (ids []string, _ error) {
	for some := range slices.Chunk(all, groupsAtOnce) {
		r := kmsg.NewPtrOffsetFetchRequest()
		for _, id := range some {
			g := kmsg.NewOffsetFetchRequestGroup()
			g.Group, g.Topics = id, []kmsg.OffsetFetchRequestGroupTopic{}
			r.Groups = append(r.Groups, g)
		}
		refused := map[string]bool{}
		var shards []kgo.ResponseShard
		_ = c.retry(ctx, some, func() error { // describing the groups reports what remains wrong
			shards = c.kafka.RequestSharded(ctx, r)
			for _, shard := range shards {
				if c.watchdog.causeOf(shard.Err) != nil {
					return shard.Err
				}
			}
			return nil
		})
		for _, shard := range shards {
			if asked, ok := shard.Req.(*kmsg.OffsetFetchRequest); ok && errors.Is(shard.Err, kerr.GroupAuthorizationFailed) {
				for _, g := range asked.Groups {
					refused[g.Group] = true
				}
			}
			if answer, ok := shard.Resp.(*kmsg.OffsetFetchResponse); ok && answer != nil {
				for _, g := range answer.Groups {
					refused[g.Group] = g.ErrorCode == kerr.GroupAuthorizationFailed.Code
				}
			}
		}
		ids = append(ids, slices.DeleteFunc(some, func(id string) bool { return refused[id] })...)
	}
	return ids, ctx.Err()
}
