package assignor

import (
	"cmp"
	"slices"
)

// StickyName is the name of the assignor for streams groups.
const StickyName = "sticky"

// Application is the input and output of Sticky. Tasks are identified by indexes, in the order of their subtopologies.
type Application struct {
	// Processes holds the process of each member. The members of one process are threads that share their state on disk.
	Processes []int
	// Zones holds the zone of each process, and may be nil. If there are enough zones, the copies of a task go to different zones.
	Zones []int
	// Stateful marks the stateful tasks. Replicas is the number of standby tasks that each stateful task should have.
	Stateful []bool
	Replicas int
	// Cached lists, for each task, the members whose process has some of the task's state on disk. Cached may be nil.
	Cached [][]int32

	// Active holds the active member of each task, and Standbys the standby members. Sticky replaces both in place.
	Active   []int32
	Standbys [][]int32
}

// Sticky assigns the tasks of a streams group. The members are balanced to within one active task of each other, with the fewest moves. A
// task that moves goes to a member that has the task's state, if such a member has capacity. A member loses stateful tasks only while
// holding more than a fair share of them, or if no stateless tasks are left to lose. No process gets the same task twice.
func Sticky(a *Application) {
	if len(a.Processes) == 0 {
		return
	}
	before := slices.Clone(a.Active)
	s := newActiveAssignment(a)
	// First move tasks to members that have their state, then unassign the remaining surplus tasks, and then assign all unassigned tasks.
	s.moveToState()
	s.shed()
	s.fill()
	assignStandbys(a, before, s.loads)
}

// activeAssignment is the state of Sticky while active tasks are placed.
type activeAssignment struct {
	*Application
	loads   *loads
	threads [][]int32 // the members of each process
	// Every member gets share tasks, and the members marked in larger get one more. spare counts the larger shares not yet given out.
	share  int
	larger []bool
	spare  int
	// stateful counts each member's stateful tasks, and statefulShares holds each member's fair share of all stateful tasks.
	stateful, statefulShares []int
}

// newActiveAssignment counts the members' current active tasks, and computes each member's share: the number of active tasks that the
// member should have. If the tasks do not divide evenly, members that already exceed the share get the larger shares, so that fewer tasks
// move.
func newActiveAssignment(a *Application) *activeAssignment {
	members := len(a.Processes)
	s := &activeAssignment{
		Application: a,
		threads:     make([][]int32, slices.Max(a.Processes)+1),
		share:       len(a.Active) / members,
		larger:      make([]bool, members),
		spare:       len(a.Active) % members,
		stateful:    make([]int, members),
	}
	for m, process := range a.Processes {
		s.threads[process] = append(s.threads[process], int32(m))
	}
	s.loads = newLoads(s.threads, members, a.Active)
	s.shareState()
	// Members with too many stateful tasks are the last to get a larger share, which could keep them from losing any stateful task. Among
	// members with the same excess, the member with more stateful tasks comes first.
	byClaim := func(m, other int) int {
		return cmp.Or(cmp.Compare(s.excessState(m), s.excessState(other)), cmp.Compare(s.stateful[other], s.stateful[m]))
	}
	for _, m := range s.membersBy(byClaim) {
		if s.loads.of[m] > s.share && s.spare > 0 {
			s.larger[m] = true
			s.spare--
		}
	}
	return s
}

// shareState sets statefulShares, each member's fair share of the stateful tasks. For example, 7 stateful tasks and 3 members give shares
// of 2, with a remainder of 1. The remainder goes to members that already exceed the share, so that fewer stateful tasks move.
//
// The members with the fewest active tasks come first. Such members have the fewest tasks to lose, and so tend to keep their extra stateful
// task anyway. A member that must lose tasks can then lose a stateful task.
func (s *activeAssignment) shareState() {
	all := 0
	for task, m := range s.Active {
		if s.Stateful[task] {
			all++
			s.countState(task, m, 1)
		}
	}
	members := len(s.Processes)
	s.statefulShares = slices.Repeat([]int{all / members}, members)
	spare := all % members
	for _, m := range s.membersBy(func(m, other int) int { return cmp.Compare(s.loads.of[m], s.loads.of[other]) }) {
		if s.excessState(m) > 0 && spare > 0 {
			s.statefulShares[m]++
			spare--
		}
	}
}

// excessState returns how many stateful tasks a member has above its fair share of the stateful tasks.
func (s *activeAssignment) excessState(m int) int { return max(0, s.stateful[m]-s.statefulShares[m]) }

// membersBy returns the indexes of all members, stably sorted by compare.
func (s *activeAssignment) membersBy(compare func(m, other int) int) []int {
	members := make([]int, len(s.Processes))
	for m := range members {
		members[m] = m
	}
	slices.SortStableFunc(members, compare)
	return members
}

// surplus returns the number of tasks that a member must lose. The result is negative for a member below its share.
func (s *activeAssignment) surplus(m int32) int {
	if s.larger[m] {
		return s.loads.of[m] - s.share - 1
	}
	return s.loads.of[m] - s.share
}

// statefulSurplus returns how many of a member's surplus tasks should be stateful. Stateful tasks cost the most to hold and to move. A
// member therefore loses only the stateful tasks above its fair share, unless the member has too few stateless tasks to cover the rest of
// its surplus.
func (s *activeAssignment) statefulSurplus(m int32) int {
	surplus := s.surplus(m)
	stateless := s.loads.of[m] - s.stateful[m]
	return min(surplus, max(s.excessState(int(m)), surplus-stateless))
}

func (s *activeAssignment) countState(task int, m int32, change int) {
	if m != Nobody && s.Stateful[task] {
		s.stateful[m] += change
	}
}

// hasCapacity reports whether a member can take another active task. A member at the even share can, as long as some of the remainder of
// the division (spare) is left.
func (s *activeAssignment) hasCapacity(m int32) bool {
	return s.loads.of[m] < s.share || (s.loads.of[m] == s.share && s.spare > 0)
}

// move reassigns a task to a member that has capacity, or to Nobody.
func (s *activeAssignment) move(task int, to int32) {
	s.countState(task, s.Active[task], -1)
	s.countState(task, to, 1)
	if from := s.Active[task]; from != Nobody {
		s.loads.remove(from)
	}
	s.Active[task] = to
	if to == Nobody {
		return
	}
	// The member goes above the even share, which uses up one task of the remainder of the division.
	if s.loads.of[to] == s.share {
		s.larger[to] = true
		s.spare--
	}
	s.loads.add(to)
}

// moveToState moves unassigned tasks and surplus stateful tasks to members that have the task's state. The order of preference is another
// thread of the owner's process, then standby members, whose state is current, and then members with cached state.
func (s *activeAssignment) moveToState() {
	// owners lists the current owner of each stateful task as a holder of the state. An owner with a surplus has no capacity, so nearest
	// picks another thread of the owner's process.
	owners := make([][]int32, len(s.Active))
	for task, m := range s.Active {
		if m != Nobody && s.Stateful[task] {
			owners[task] = []int32{m}
		}
	}
	for _, holders := range [][][]int32{owners, s.Standbys, s.Cached} {
		for task, members := range holders {
			if owner := s.Active[task]; owner != Nobody && s.statefulSurplus(owner) <= 0 {
				continue
			}
			if to := s.nearest(members); to != Nobody {
				s.move(task, to)
			}
		}
	}
}

// nearest returns the member that should take a task, given the members that have the task's state. The result is the least loaded of these
// members that has capacity. If there is none, the other threads of their processes are considered, which share the state on disk. The last
// resort is Nobody. A member has capacity if another task fits within its share.
func (s *activeAssignment) nearest(members []int32) int32 {
	best := int32(Nobody)
	consider := func(candidates []int32) {
		for _, m := range candidates {
			if s.hasCapacity(m) && (best == Nobody || s.loads.of[m] < s.loads.of[best]) {
				best = m
			}
		}
	}
	consider(members)
	if best != Nobody {
		return best
	}
	for _, m := range members {
		consider(s.threads[s.Processes[m]])
	}
	return best
}

// shed unassigns each member's surplus tasks. The tasks are picked at even intervals, so that the member keeps a part of every subtopology.
// As in Kafka, the first member with a surplus starts at its last task, so that the tasks that a sole owner loses do not depend on the
// member ids.
func (s *activeAssignment) shed() {
	held := make([][]int, len(s.Processes))
	for task, m := range s.Active {
		if m != Nobody {
			held[m] = append(held[m], task)
		}
	}
	start := 0 // members start at different tasks; otherwise all would lose the same subtopology
	for m, tasks := range held {
		surplus := s.surplus(int32(m))
		if surplus <= 0 {
			continue
		}
		slices.Reverse(tasks)
		withState := s.statefulSurplus(int32(m))
		s.shedSome(tasks, true, withState, start)
		s.shedSome(tasks, false, surplus-withState, start)
		start++
	}
}

// shedSome unassigns count of the stateful tasks, or of the stateless tasks, in held. The tasks are picked at even intervals, beginning at
// position start.
func (s *activeAssignment) shedSome(held []int, stateful bool, count, start int) {
	tasks := slices.DeleteFunc(slices.Clone(held), func(task int) bool { return s.Stateful[task] != stateful })
	for i := range count {
		s.move(tasks[(start+i*len(tasks)/count)%len(tasks)], Nobody)
	}
}

// fill assigns each unassigned task to a member with the lowest load. Such a member always has capacity, because the shares add up to the
// number of tasks.
func (s *activeAssignment) fill() {
	for task, m := range s.Active {
		if m == Nobody {
			s.move(task, s.loads.lowest(len(s.Active), func(int32) bool { return true }))
		}
	}
}
