package group

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/ops"
)

// all returns the groups in the order of their ids.
//
// A node reads the lag of all groups in one pass over its state, whereas Kafka's protocol transfers every partition several times. The
// brokers still provide the states and members, because a coordinator does not store every step of a rebalance.
func (f *source) all(ctx context.Context) (*kafkaclient.GroupList, error) {
	if !f.hasNode {
		return f.allAtBrokers(ctx)
	}
	stored, err := f.allAtNode(ctx)
	if f.needsNode() {
		return stored, err
	}
	if err != nil {
		output.Warn(f.s.Cmd, "cannot read the groups from a node: "+connection.ExplainNoAnswer(err).Error())
		return f.s.ListGroups(ctx)
	}
	live, err := f.s.ListGroupsWithoutOffsets(ctx, stored.Groups)
	if err != nil {
		return nil, err
	}
	if f.fallsBackToNode(live.Err()) {
		return stored, nil
	}
	return live, f.addStoredLag(ctx, live, stored)
}

// addStoredLag gives the groups of live their partitions from stored. The brokers describe a group that was created in between.
func (f *source) addStoredLag(ctx context.Context, live, stored *kafkaclient.GroupList) error {
	partitions := map[string][]kafkaclient.GroupPartition{}
	for _, g := range stored.Groups {
		partitions[g.ID] = g.Partitions
	}
	var created []string
	for _, g := range live.Groups {
		if _, isStored := partitions[g.ID]; !isStored {
			created = append(created, g.ID)
		}
	}
	described, err := f.s.Groups(ctx, created...)
	if err != nil {
		return err
	}
	f.addTimeLag(ctx, described...)
	for _, g := range described {
		partitions[g.ID] = g.Partitions
	}
	for _, g := range live.Groups {
		setPartitions(g, partitions[g.ID])
	}
	return nil
}

func (f *source) allAtBrokers(ctx context.Context) (*kafkaclient.GroupList, error) {
	list, err := f.s.ListGroups(ctx)
	if err == nil {
		f.addTimeLag(ctx, list.Groups...)
	}
	return list, err
}

// allAtNode returns the groups as a node has stored them. Text output shows no partitions, so for text a group may have one
// GroupPartition for each topic.
func (f *source) allAtNode(ctx context.Context) (*kafkaclient.GroupList, error) {
	list := &kafkaclient.GroupList{Groups: []*kafkaclient.Group{}}
	request := &api.GroupListing{SumByTopic: *f.s.Flags.Output != output.JSON}
	for {
		page, err := f.s.HTTP.VisibleGroups(ctx, request)
		if ops.HasCode(err, ops.UnknownOperation) {
			return f.allAtOlderNode(ctx)
		}
		if err != nil {
			return nil, err
		}
		for _, listed := range page.Groups {
			if listed.LagsOmitted {
				if listed.Lags, err = f.lagsAtNode(ctx, listed.ID, api.Visible()); err != nil {
					return nil, err
				}
			}
			list.Groups = append(list.Groups, storedGroup(listed.ID, listed.Group, listed.Lags))
			request.After = listed.ID
		}
		if !page.More {
			return list, nil
		}
	}
}

// allAtOlderNode describes one group at a time, for a node of release 0.8. It omits the groups that were deleted meanwhile.
func (f *source) allAtOlderNode(ctx context.Context) (*kafkaclient.GroupList, error) {
	ids, err := f.idsAtNode(ctx)
	if err != nil {
		return nil, err
	}
	groups := make([]*kafkaclient.Group, len(ids))
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(requestsAtOnce)
	for i, id := range ids {
		calls.Go(func() (err error) {
			groups[i], err = f.groupAtNode(ctx, id)
			if errors.Is(err, kafkaclient.ErrNoGroup) {
				return nil
			}
			return err
		})
	}
	err = calls.Wait()
	return &kafkaclient.GroupList{Groups: slices.DeleteFunc(groups, func(g *kafkaclient.Group) bool { return g == nil })}, err
}

func (f *source) idsAtNode(ctx context.Context) (ids []string, _ error) {
	for request := new(console.GroupIDsRequest); ; request.After = ids[len(ids)-1] {
		page, err := f.s.HTTP.VisibleGroupIDs(ctx, request)
		if err != nil {
			return nil, err
		}
		ids = append(ids, page.IDs...)
		if !page.More || len(page.IDs) == 0 {
			return ids, nil
		}
	}
}
