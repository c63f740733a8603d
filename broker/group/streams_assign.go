package group

import (
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/broker/group/internal/assignor"
	"github.com/cpnode/cpnode/broker/group/internal/partition"
	"github.com/cpnode/cpnode/broker/group/internal/task"
	"github.com/cpnode/cpnode/broker/group/internal/topology"
)

// taskAssignment translates between a targetJob and the assignor, which identifies members and tasks by index.
type taskAssignment struct {
	assignor.Application
	topology *topology.Topology
	first    []int // the index of each subtopology's first task, followed by the total number of tasks
}

// assignTasks computes the members' new targets. The targets are empty if the layout has a problem, or if the topics are withheld during a
// migration. Each target may take up to maxBytes in the member's row.
func (j *targetJob) assignTasks(maxBytes int) {
	j.assignor = assignor.StickyName
	targets := make([]partition.Set, len(j.members))
	if layout := j.streams.layout; layout.Problem == nil && !layout.withheld && len(j.members) > 0 {
		a := newTaskAssignment(j.streams)
		a.addMembers(j.members, j.streams.settings.tags)
		assignor.Sticky(&a.Application)
		a.collect(targets)
	}
	j.setTargets(targets, maxBytes)
}

// newTaskAssignment builds the assignor's input for all tasks of the job's layout, with no task assigned yet. A task is stateful if its
// subtopology has a changelog topic.
func newTaskAssignment(s *streamsJob) *taskAssignment {
	a := &taskAssignment{topology: s.topology, first: []int{0}}
	for i, count := range s.layout.Tasks {
		stateful := len(s.topology.Subtopologies[i].StateChangelogTopics) > 0
		a.Stateful = append(a.Stateful, slices.Repeat([]bool{stateful}, int(count))...)
		// The tasks are numbered consecutively. first holds the index of each subtopology's first task, followed by the total.
		a.first = append(a.first, len(a.Stateful))
	}
	a.Replicas = s.settings.standbyReplicas
	a.Active = slices.Repeat([]int32{assignor.Nobody}, len(a.Stateful))
	a.Standbys = make([][]int32, len(a.Stateful))
	a.Cached = make([][]int32, len(a.Stateful))
	return a
}

// index returns the assignor's index of a task, and whether the layout has the task.
func (a *taskAssignment) index(subtopology string, number int32) (int, bool) {
	i, ok := a.topology.Index(subtopology)
	if !ok {
		return 0, false
	}
	index := a.first[i] + int(number)
	return index, number >= 0 && index < a.first[i+1]
}

// addMembers adds the members with their processes, cached state and current tasks. tags lists the client tags that determine a zone. A
// process is an instance of the application, whose threads are members, and is in the zone of its first member.
func (a *taskAssignment) addMembers(members []jobMember, tags []string) {
	processes := map[string]int{}
	zones := map[string]int{}
	for i := range members {
		p := members[i].row.Streams
		process, isNew := numbered(processes, p.Process)
		a.Processes = append(a.Processes, process)
		if isNew && len(tags) > 0 {
			zone, _ := numbered(zones, zoneOf(p, tags))
			a.Zones = append(a.Zones, zone)
		}
		// A changelog offset shows that the member has some of the task's state on disk.
		for _, o := range members[i].offsets {
			if index, ok := a.index(o.SubtopologyID, o.Partition); ok {
				a.Cached[index] = append(a.Cached[index], int32(i))
			}
		}
	}
	// A member's current assignment takes precedence over its previous target.
	for i := range members {
		a.recordHolder(int32(i), members[i].row.Assigned)
	}
	for i := range members {
		a.recordHolder(int32(i), members[i].target)
	}
}

// recordHolder records a member as the current holder of tasks. The first member recorded for an active task keeps the task.
func (a *taskAssignment) recordHolder(member int32, tasks partition.Set) {
	for _, p := range tasks {
		switch index, ok := a.index(p.Topic.Name, p.Number); {
		case !ok:
		case task.RoleOf(p) == task.Active && a.Active[index] == assignor.Nobody:
			a.Active[index] = member
		case task.RoleOf(p) == task.Standby && !slices.Contains(a.Standbys[index], member):
			a.Standbys[index] = append(a.Standbys[index], member)
		}
	}
}

// collect converts the assignor's result to a target for each member. The tasks of subtopology i have the indexes from a.first[i] up to
// a.first[i+1]. In a target, a task is a partition of a pseudo-topic that represents the subtopology and the role.
func (a *taskAssignment) collect(targets []partition.Set) {
	for i := range a.topology.Subtopologies {
		id := a.topology.Subtopologies[i].SubtopologyID
		active := task.Topic(id, task.Active)
		standby := task.Topic(id, task.Standby)
		for index := a.first[i]; index < a.first[i+1]; index++ {
			number := int32(index - a.first[i])
			owner := a.Active[index]
			targets[owner] = append(targets[owner], partition.Partition{Topic: active, Number: number})
			for _, m := range a.Standbys[index] {
				targets[m] = append(targets[m], partition.Partition{Topic: standby, Number: number})
			}
		}
	}
	for m := range targets {
		targets[m] = partition.Of(targets[m])
	}
}

// numbered returns the number of a name in numbers. A new name gets the next unused number.
func numbered[Name comparable](numbers map[Name]int, name Name) (number int, isNew bool) {
	number, known := numbers[name]
	if !known {
		number = len(numbers)
		numbers[name] = number
	}
	return number, !known
}

// zoneOf returns a key for a member's zone: the quoted values of the given client tags, concatenated.
func zoneOf(p *streamsProfile, tags []string) (zone string) {
	for _, key := range tags {
		value, _ := p.tag(key)
		zone += fmt.Sprintf("%q", value)
	}
	return zone
}
