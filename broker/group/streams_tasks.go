package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/group/internal/partition"
	"github.com/cpnode/cpnode/broker/group/internal/task"
	"github.com/cpnode/cpnode/ops"
)

// Tasks are reconciled like partitions, under two rules. An active task has one owner in the group. A process holds a task only once, in
// any role, because the threads of a process share one directory for the task's state.

// hostedTask identifies a task, in any role, in one process.
type hostedTask struct {
	process string
	task    ops.LogRef
}

// hostedBy returns the key under which a task is counted for a member's process. The key always uses the active role, so that an active
// task and its standby have the same key.
func hostedBy(m *consumerMember, p partition.Partition) hostedTask {
	return hostedTask{m.Streams.Process, task.In(task.Active, p)}
}

// countTask records that a member holds a task (by = 1), or has released the task (by = -1).
func (s *streamsGroup) countTask(m *consumerMember, p partition.Partition, by int) {
	key := hostedBy(m, p)
	if s.hosted[key] += by; s.hosted[key] == 0 {
		delete(s.hosted, key)
	}
}

// isFree reports whether a member may take a task. The task must have no owner, and no member of the same process may hold the task in any
// role (s.hosted), because the threads of a process share the state directory. The exception is the member's own standby, which is
// promoted.
func (s *streamsGroup) isFree(m *consumerMember, p partition.Partition) bool {
	others := s.hosted[hostedBy(m, p)]
	if _, promotes := m.Assigned.Find(task.In(task.Standby, p)); promotes {
		others--
	}
	return others == 0 && s.owners[p.Log()] == nil
}

// dropPromoted removes the standby tasks that a member has just been granted as active tasks. One response carries both changes, so the
// member keeps the state stores open. An in-memory store would otherwise be restored from its whole changelog.
func (s *streamsGroup) dropPromoted(m *consumerMember, granted partition.Set) {
	var promoted partition.Set
	promoted, m.Assigned = task.Promotions(m.Assigned, granted)
	s.free(m, promoted)
}

// unheld returns the given tasks or partitions that the member does not hold. A standby task that has been promoted counts as held.
func (m *consumerMember) unheld(tasks partition.Set) partition.Set {
	held := m.held()
	_, _, others := partition.Diff(held, tasks)
	if m.Streams != nil {
		_, others = task.Promotions(others, held)
	}
	return others
}

// checkListed rejects a heartbeat that reports a task which is not in the topology. Tasks that the member holds are not checked, because
// their topics may have been replaced by topics with fewer partitions.
func (s *streamsGroup) checkListed(m *consumerMember, listed partition.Set) *consumerResponse {
	// The task counts are unknown, or the member runs an older topology.
	if s.layout == nil || s.layout.Problem != nil || m.Streams.TopologyEpoch != s.topology.Epoch {
		return nil
	}
	for t, tasks := range m.unheld(listed).Topics() {
		i, ok := s.topology.Index(t.Name)
		if !ok {
			return heartbeatError(kerr.InvalidRequest.Code, "the topology has no subtopology %.100q", t.Name)
		}
		if count := s.layout.Tasks[i]; tasks[0].Number < 0 || tasks[len(tasks)-1].Number >= count {
			return heartbeatError(kerr.InvalidRequest.Code, "subtopology %s has only the tasks 0 to %d", t.Name, count-1)
		}
	}
	return nil
}

// checkCommit returns 0 if a member may commit the offsets, and otherwise the error code. The rules for a consumer group apply (mayCommit).
// A commit lists partitions, whereas a member owns tasks, so each partition is first mapped to the active task that reads the partition
// (layout.readers).
func (s *streamsGroup) checkCommit(m *consumerMember, r *Commit) int16 {
	// A group that has just been loaded does not know the topic ids yet, and so can only accept the latest epoch, during which no task has
	// moved.
	if s.layout == nil && r.Generation < s.epoch {
		return kerr.CoordinatorLoadInProgress.Code
	}
	isStale := func(o ops.CommittedOffset) bool {
		active := ops.LogRef{Partition: o.Partition} // for a topic that no task reads, this task has no owner
		if s.layout != nil {
			active.TopicID = s.layout.readers[o.TopicID]
		}
		return !s.mayCommit(m, r.Generation, active)
	}
	if m.Away || slices.ContainsFunc(r.Offsets, isStale) {
		return kerr.StaleMemberEpoch.Code
	}
	return 0
}
