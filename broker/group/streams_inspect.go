package group

import (
	"github.com/cpnode/cpnode/broker/group/internal/assignor"
	"github.com/cpnode/cpnode/broker/group/internal/partition"
	"github.com/cpnode/cpnode/broker/group/internal/task"
	"github.com/cpnode/cpnode/broker/group/internal/topology"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Tasks lists tasks of one subtopology of a streams group.
type Tasks struct {
	Subtopology string
	Partitions  []int32
}

// inspectedTopology is the topology of a stored streams group, with the partition counts of its topics.
type inspectedTopology struct {
	*topology.Topology
	partitions map[string]int32
}

// inspectTopology decodes the topology in a streams group's stored state, and reads the partition counts of the topics that exist.
func inspectTopology(tx *store.ReadTx, state []byte) (*inspectedTopology, error) {
	decoded, err := decodeStreamsState(state)
	if err != nil {
		return nil, err
	}
	t := &inspectedTopology{decoded.topology, map[string]int32{}}
	for _, name := range t.Topics {
		id, exists, err := tx.TopicByName(name)
		if err != nil {
			return nil, err
		}
		if !exists {
			continue
		}
		topic, _, err := tx.Topic(id)
		if err != nil {
			return nil, err
		}
		t.partitions[name] = int32(topic.Logs)
	}
	return t, nil
}

// addStreams adds the members of a streams group to the summary, with their tasks and the input partitions of their active tasks. The group
// is NotReady if its topology does not match the existing topics. t is nil if the group has no members.
func (s *Summary) addStreams(members []ops.GroupMember, t *inspectedTopology) error {
	// In a streams group, a partition.Set holds tasks instead of partitions; see package task.
	err := s.addRows(members, func(each *MemberSummary, held partition.Set) {
		size := func(topic string) int32 { return t.partitions[topic] }
		each.Partitions = inputsOf(t.Topology, task.IDs(held, task.Active), size)
		each.ActiveTasks = tasksIn(held, task.Active)
		each.StandbyTasks = tasksIn(held, task.Standby)
	})
	s.Type = ops.StreamsGroupType
	if len(members) > 0 {
		s.Assignor = assignor.StickyName
		if problem := t.Resolve(t.partitions).Problem; problem != nil {
			s.State = string(notReady)
			s.NotReady = problem.StatusDetail
			s.TopologyTopics = t.Topics
		}
	}
	return err
}

func tasksIn(held partition.Set, role task.Role) (tasks []Tasks) {
	for _, ids := range task.IDs(held, role) {
		tasks = append(tasks, Tasks{ids.SubtopologyID, ids.Partitions})
	}
	return tasks
}
