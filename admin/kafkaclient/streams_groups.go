package kafkaclient

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/safetext"
)

// StreamsType is the Type of a streams group. Its members have tasks, and are assigned the partitions that their active tasks read.
const StreamsType = "streams"

// Tasks has the numbers of a member's tasks, by subtopology.
type Tasks map[string][]int32

// describeStreamsGroups finds the coordinators itself, since the library does not route this request.
func (c *Client) describeStreamsGroups(ctx context.Context, ids []string) (groups []*Group, err error) {
	byCoordinator := map[int32][]string{}
	for id, found := range c.admin.FindGroupCoordinators(ctx, ids...) {
		if found.Err != nil {
			return nil, fmt.Errorf("group %s: %w", safetext.Name(id), found.Err)
		}
		byCoordinator[found.NodeID] = append(byCoordinator[found.NodeID], id)
	}
	for coordinator, some := range byCoordinator {
		request := &kmsg.StreamsGroupDescribeRequest{Groups: some, IncludeAuthorizedOperations: true}
		response, err := request.RequestWith(ctx, c.kafka.Broker(int(coordinator)))
		if err != nil {
			return nil, err
		}
		for i := range response.Groups {
			g, err := c.streamsGroup(ctx, &response.Groups[i])
			if errors.Is(err, kerr.GroupIDNotFound) {
				continue
			}
			if err != nil {
				return nil, fmt.Errorf("group %s: %w", safetext.Name(response.Groups[i].Group), err)
			}
			g.Coordinator = coordinator
			groups = append(groups, g)
		}
	}
	return groups, nil
}

func (c *Client) streamsGroup(ctx context.Context, d *kmsg.StreamsGroupDescribeResponseGroup) (*Group, error) {
	if err := kerr.ErrorForCode(d.ErrorCode); err != nil {
		return nil, err
	}
	g := &Group{ID: d.Group, Type: StreamsType, State: d.State, ProtocolType: StreamsType, Members: []Member{}}
	g.operations = kadm.DecodeACLOperations(d.AuthorizedOperations)
	if d.AssignorName != nil {
		g.Assignor = *d.AssignorName
	}
	if len(d.Members) == 0 {
		return g, nil
	}
	inputs := inputsBySubtopology(d.Topology)
	topics, err := c.admin.ListTopics(ctx, slices.Concat(slices.Collect(maps.Values(inputs))...)...)
	if err != nil {
		return nil, err
	}
	for i := range d.Members {
		m := &d.Members[i]
		var assigned kadm.TopicsSet
		for _, tasks := range m.Assignment.ActiveTasks {
			for _, topic := range inputs[tasks.SubtopologyID] {
				// A subtopology has as many tasks as its widest topic has partitions.
				lacks := func(p int32) bool { return int(p) >= len(topics[topic].Partitions) }
				assigned.Add(topic, slices.DeleteFunc(slices.Clone(tasks.Partitions), lacks)...)
			}
		}
		each := member(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, assigned)
		each.ProcessID = m.ProcessID
		each.ActiveTasks = tasksOf(m.Assignment.ActiveTasks)
		each.StandbyTasks = tasksOf(m.Assignment.StandbyTasks)
		g.Members = append(g.Members, each)
	}
	return g, nil
}

func inputsBySubtopology(t *kmsg.StreamsGroupDescribeResponseGroupTopology) map[string][]string {
	inputs := map[string][]string{}
	for i := 0; t != nil && i < len(t.Subtopologies); i++ {
		s := &t.Subtopologies[i]
		inputs[s.SubtopologyID] = slices.Clone(s.SourceTopics)
		for _, info := range s.RepartitionSourceTopics {
			inputs[s.SubtopologyID] = append(inputs[s.SubtopologyID], info.Topic)
		}
	}
	return inputs
}

func tasksOf(ids []kmsg.TaskIDs) Tasks {
	tasks := Tasks{}
	for _, each := range ids {
		tasks[each.SubtopologyID] = each.Partitions
	}
	return tasks
}
