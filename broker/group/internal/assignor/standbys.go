package assignor

import (
	"cmp"
	"math"
	"slices"
)

// standbyAssignment is the state of Sticky while standby tasks are placed.
type standbyAssignment struct {
	*Application
	loads *loads // counts active and standby tasks together
	// domains holds each member's failure domain: the zone if there are enough zones, and otherwise the process. Each copy of a task is
	// placed in a different domain.
	domains []int
}

// assignStandbys keeps the standby tasks that are still valid, adds the missing standby tasks, and balances the members' loads. before
// holds the previous active member of each task, which has the task's state and so is a good standby.
func assignStandbys(a *Application, before []int32, l *loads) {
	// Each copy of a task goes to a different failure domain: a zone if there are enough zones, and otherwise a process.
	s := &standbyAssignment{Application: a, loads: l, domains: a.Processes}
	replicas := min(a.Replicas, distinct(a.Processes)-1)
	if distinct(a.Zones) > replicas {
		s.domains = make([]int, len(a.Processes))
		for m, process := range a.Processes {
			s.domains[m] = a.Zones[process]
		}
	}
	var tasks []int
	for task, candidates := range a.Standbys {
		a.Standbys[task] = nil
		if !a.Stateful[task] {
			continue
		}
		tasks = append(tasks, task)
		for _, m := range append(slices.Clip(candidates), before[task]) {
			if m != Nobody && len(a.Standbys[task]) < replicas && s.allows(task, m, Nobody) {
				s.add(task, m)
			}
		}
	}
	// Shuffle the tasks. Active tasks were assigned in task order. If standbys were assigned in the same order, all standbys of one
	// member's tasks would go to a single neighbor, which could not take over all the tasks when the member fails.
	slices.SortFunc(tasks, func(x, y int) int { return cmp.Compare(scramble(x), scramble(y)) })
	for _, task := range tasks {
		for len(a.Standbys[task]) < replicas {
			s.add(task, l.lowest(math.MaxInt, func(m int32) bool { return s.allows(task, m, Nobody) }))
		}
	}
	// Each move lowers the sum of the squared loads, so the loop terminates. The last pass moves nothing, so the next call moves nothing
	// either.
	for moved := true; moved; {
		moved = s.balance(tasks)
	}
}

// allows reports whether member m may host a standby of a task. replaced is the standby member that m would replace, or Nobody. No other
// copy of the task may be in m's failure domain, which is m's zone or process.
func (s *standbyAssignment) allows(task int, m, replaced int32) bool {
	isNeighbour := func(other int32) bool { return other != replaced && s.domains[other] == s.domains[m] }
	return !isNeighbour(s.Active[task]) && !slices.ContainsFunc(s.Standbys[task], isNeighbour)
}

func (s *standbyAssignment) add(task int, m int32) {
	s.Standbys[task] = append(s.Standbys[task], m)
	s.loads.add(m)
}

// balance moves each standby task to an allowed member with at least two fewer tasks, if any. The result is true if a task moved.
func (s *standbyAssignment) balance(tasks []int) (moved bool) {
	for _, task := range tasks {
		for i, from := range s.Standbys[task] {
			to := s.loads.lowest(s.loads.of[from]-2, func(m int32) bool { return s.allows(task, m, from) })
			if to != Nobody {
				s.Standbys[task][i] = to
				s.loads.remove(from)
				s.loads.add(to)
				moved = true
			}
		}
	}
	return moved
}

func distinct(values []int) int { return len(slices.Compact(slices.Sorted(slices.Values(values)))) }

// scramble is a fixed permutation of the integers that breaks up evenly spaced sequences.
func scramble(n int) uint64 {
	const odd = 0x9e3779b97f4a7c15
	x := uint64(n) * odd
	return (x ^ x>>32) * odd
}
