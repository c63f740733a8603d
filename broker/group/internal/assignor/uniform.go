package assignor

import (
	"cmp"
	"container/heap"
	"slices"
)

// Uniform balances the counts: in the end no partition could go to a subscriber that has two fewer than its owner.
// With one subscription, counts so differ by at most one, and no more partitions move than that needs.
func Uniform(g *Group) {
	u := uniform{g, make([]int, len(g.Members))}
	pools := g.pools()
	shares := make([][]share, len(pools))
	for i, p := range pools {
		shares[i] = u.keep(p)
	}
	for i, p := range pools {
		u.fill(p, shares[i])
	}
	// Each move lowers the sum of the squared counts, so this ends.
	for moved := true; moved; {
		moved = false
		for i := range pools {
			moved = u.level(shares[i]) || moved
		}
	}
}

type uniform struct {
	*Group
	counts []int // by member
}

// share is what a member has of one pool. It gives away the last partition first.
type share struct {
	member     int32
	partitions []*int32 // in Owners
}

// keep leaves partitions with owners that still subscribe. It takes the topics in turns, so that a member who gives
// some away gives of each topic.
func (u *uniform) keep(p *pool) []share {
	shares := make([]share, len(p.members))
	for i, m := range p.members {
		shares[i].member = m
	}
	topics := slices.SortedStableFunc(slices.Values(p.topics), func(a, b int) int { return cmp.Compare(len(u.Owners[b]), len(u.Owners[a])) })
	for n := range u.Owners[topics[0]] {
		for _, topic := range topics {
			if n >= len(u.Owners[topic]) {
				break
			}
			owner := &u.Owners[topic][n]
			if i, subscribes := slices.BinarySearch(p.members, *owner); subscribes {
				u.give(&shares[i], owner)
			} else {
				*owner = Nobody
			}
		}
	}
	return shares
}

func (u *uniform) give(to *share, owner *int32) {
	*owner, to.partitions = to.member, append(to.partitions, owner)
	u.counts[to.member]++
}

// fill gives each partition without an owner to the subscriber that has the fewest.
func (u *uniform) fill(p *pool, shares []share) {
	least := u.rank(shares, 1)
	for _, topic := range p.topics {
		for n, owner := range u.Owners[topic] {
			if owner == Nobody {
				u.give(least.first(), &u.Owners[topic][n])
				least.update()
			}
		}
	}
}

// level moves partitions from the members with the most to those with the fewest, and reports whether any moved.
func (u *uniform) level(shares []share) (moved bool) {
	least, most := u.rank(shares, 1), u.rank(shares, -1)
	for most.Len() > 0 {
		from, to := most.first(), least.first()
		last := len(from.partitions) - 1
		if u.counts[from.member] < u.counts[to.member]+2 {
			break
		}
		if last < 0 { // it has its partitions from other pools
			heap.Pop(most)
			continue
		}
		u.give(to, from.partitions[last])
		from.partitions, moved = from.partitions[:last], true
		u.counts[from.member]--
		least.update()
		most.update()
	}
	return moved
}

// ranking is a heap of shares by the count that their members had when they were last first. A member that gives
// does not receive in the same pass, so its place in the other heap does not matter.
type ranking struct {
	counts []int
	sign   int // 1: the fewest first
	all    []ranked
}

type ranked struct {
	count int
	*share
}

func (u *uniform) rank(shares []share, sign int) *ranking {
	r := &ranking{u.counts, sign, make([]ranked, len(shares))}
	for i := range shares {
		r.all[i] = ranked{sign * u.counts[shares[i].member], &shares[i]}
	}
	heap.Init(r)
	return r
}

func (r *ranking) first() *share { return r.all[0].share }

// update is called when the count of the first has changed.
func (r *ranking) update() {
	r.all[0].count = r.sign * r.counts[r.all[0].member]
	heap.Fix(r, 0)
}

func (r *ranking) Len() int      { return len(r.all) }
func (r *ranking) Swap(i, j int) { r.all[i], r.all[j] = r.all[j], r.all[i] }
func (r *ranking) Less(i, j int) bool {
	a, b := &r.all[i], &r.all[j]
	return a.count < b.count || a.count == b.count && a.member < b.member
}

// Push is for package heap alone, as is Pop.
func (r *ranking) Push(x any) { r.all = append(r.all, x.(ranked)) }

// Pop is the opposite of Push.
func (r *ranking) Pop() any {
	last := r.all[len(r.all)-1]
	r.all = r.all[:len(r.all)-1]
	return last
}
