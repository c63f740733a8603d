package assignor

import (
	"cmp"
	"slices"
	"sort"
)

// loads keeps the members sorted by load, which is the number of tasks that a member has.
type loads struct {
	of    []int   // the load of each member
	order []int32 // the members, in ascending order of load
	place []int   // each member's position in order
}

// newLoads counts the tasks of each member, and sorts the members by load. owners holds the member of each task, and threads the members of
// each process. Members with equal loads are interleaved by process, so that a small number of tasks does not all go to the threads of one
// process.
func newLoads(threads [][]int32, members int, owners []int32) *loads {
	l := &loads{of: make([]int, members), place: make([]int, members)}
	for _, m := range owners {
		if m != Nobody {
			l.of[m]++
		}
	}
	// turn is each member's position within its process, the busiest member first.
	turn := make([]int, members)
	for _, ofProcess := range threads {
		busiestFirst := slices.Clone(ofProcess)
		slices.SortStableFunc(busiestFirst, func(a, b int32) int { return cmp.Compare(l.of[b], l.of[a]) })
		for i, m := range busiestFirst {
			turn[m] = i
			l.order = append(l.order, m)
		}
	}
	// Ties are sorted in reverse, because lowest picks from the end among members with equal loads.
	slices.SortFunc(l.order, func(a, b int32) int {
		return cmp.Or(cmp.Compare(l.of[a], l.of[b]), cmp.Compare(turn[b], turn[a]), cmp.Compare(b, a))
	})
	for i, m := range l.order {
		l.place[m] = i
	}
	return l
}

// end returns the position after the last member whose load is at most load.
func (l *loads) end(load int) int {
	return sort.Search(len(l.order), func(i int) bool { return l.of[l.order[i]] > load })
}

// add increments a member's load. The member first moves to the end of the members with its old load, which keeps order sorted.
func (l *loads) add(m int32) {
	l.moveTo(m, l.end(l.of[m])-1)
	l.of[m]++
}

// remove decrements a member's load. The member first moves to the start of the members with its old load, which keeps order sorted.
func (l *loads) remove(m int32) {
	l.moveTo(m, l.end(l.of[m]-1))
	l.of[m]--
}

// moveTo swaps a member with the member at the given position.
func (l *loads) moveTo(m int32, place int) {
	other := l.order[place]
	l.order[l.place[m]] = other
	l.place[other] = l.place[m]
	l.order[place] = m
	l.place[m] = place
}

// lowest returns the allowed member with the lowest load, or Nobody if no allowed member has a load of at most limit. l.order is sorted by
// load, and each run of equal loads is searched from the end.
func (l *loads) lowest(limit int, allowed func(m int32) bool) int32 {
	for start := 0; start < len(l.order) && l.of[l.order[start]] <= limit; {
		end := l.end(l.of[l.order[start]])
		for _, m := range slices.Backward(l.order[start:end]) {
			if allowed(m) {
				return m
			}
		}
		start = end
	}
	return Nobody
}
