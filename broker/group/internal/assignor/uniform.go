package assignor

import (
	"cmp"
	"math"
	"slices"
)

// Uniform balances the members' partition counts, until no partition could move to a subscriber with two fewer partitions than its owner.
// If all members have the same subscription, the counts differ by at most one, and no more partitions move than necessary.
func Uniform(g *Group) {
	partitions := 0
	for _, owners := range g.Owners {
		partitions += len(owners)
	}
	u := uniform{Group: g, counts: make([]int, len(g.Members)), partitions: make([]partition, 0, partitions)}
	// For each pool, keep the valid current owners, assign the remaining partitions, and then level the counts. Here a share is the stack
	// of partitions that one member owns in one pool.
	pools := g.pools()
	shares := make([][]share, len(pools))
	for i, p := range pools {
		shares[i] = u.keep(p)
	}
	for i, p := range pools {
		u.fill(p, shares[i])
	}
	// Each move lowers the sum of the squared counts, so the loop terminates.
	for moved := true; moved; {
		moved = false
		for i := range pools {
			moved = u.level(shares[i]) || moved
		}
	}
}

type uniform struct {
	*Group
	counts      []int       // the number of partitions of each member
	partitions  []partition // the partitions that have an owner
	least, most ranking
}

// share is the stack of partitions that one member owns in one pool. The stack is linked through the partitions, because there can be as
// many shares as partitions. The partition that was added last is given away first.
type share struct {
	member int32
	last   int32 // the top of the stack: an index into uniform.partitions, or none
}

type partition struct {
	owner    *int32 // points into Group.Owners
	previous int32  // the next partition down the stack, or none
}

const none = -1

// keep builds a share (a stack of owned partitions) for each member of a pool from the current owners, and unassigns the partitions whose
// owner no longer subscribes. The topics are interleaved, so that a member that loses partitions loses some of each topic.
func (u *uniform) keep(p *pool) []share {
	shares := make([]share, len(p.members))
	for i, m := range p.members {
		shares[i] = share{m, none}
	}
	topics := slices.SortedStableFunc(slices.Values(p.topics), func(a, b int) int {
		return cmp.Compare(len(u.Owners[b]), len(u.Owners[a]))
	})
	for n := range u.Owners[topics[0]] {
		for _, topic := range topics {
			if n >= len(u.Owners[topic]) {
				break
			}
			owner := &u.Owners[topic][n]
			if i, subscribes := slices.BinarySearch(p.members, *owner); subscribes {
				u.give(&shares[i], u.add(owner))
			} else {
				*owner = Nobody
			}
		}
	}
	return shares
}

// add registers a partition that is about to be added to a share for the first time, and returns its index.
func (u *uniform) add(owner *int32) int32 {
	u.partitions = append(u.partitions, partition{owner: owner})
	return int32(len(u.partitions) - 1)
}

// give assigns partition n, an index into u.partitions, to the member of a share, and pushes the partition onto the share's stack.
func (u *uniform) give(to *share, n int32) {
	p := &u.partitions[n]
	*p.owner = to.member
	p.previous = to.last
	to.last = n
	u.counts[to.member]++
}

// take pops the top partition from a share's stack, and returns the index into u.partitions.
func (u *uniform) take(from *share) (n int32) {
	n = from.last
	from.last = u.partitions[from.last].previous
	u.counts[from.member]--
	return n
}

// fill assigns each unassigned partition of a pool to the subscriber with the fewest partitions. shares has an entry for each subscriber,
// and u.least is a heap of these entries by partition count, which demote increments.
func (u *uniform) fill(p *pool, shares []share) {
	u.rankLeast(shares)
	for _, topic := range p.topics {
		for n, owner := range u.Owners[topic] {
			if owner == Nobody {
				u.give(&shares[u.least.first()], u.add(&u.Owners[topic][n]))
				u.least.demote()
			}
		}
	}
}

// level moves one pool's partitions from the most loaded members to the least loaded members, and reports whether any partition moved. Each
// element of shares holds one member's partitions in the pool, and is unrelated to Sticky's share of tasks.
//
// Two heaps rank the members: u.most has the most loaded member first, and u.least the least loaded. demote updates the first member's rank
// by one partition. A member that gives does not receive in the same pass, so the member's position in the other heap does not matter.
func (u *uniform) level(shares []share) (moved bool) {
	fewest := math.MaxInt
	for _, s := range shares {
		fewest = min(fewest, u.counts[s.member])
	}
	u.most = u.most[:0]
	for i, s := range shares {
		// s.last is none if the member owns no partition in this pool.
		if count := u.counts[s.member]; s.last != none && count >= fewest+2 {
			u.most.add(-count, i)
		}
	}
	if len(u.most) == 0 {
		return false
	}
	u.most.order()
	u.rankLeast(shares)
	for len(u.most) > 0 {
		from := &shares[u.most.first()]
		to := &shares[u.least.first()]
		if u.counts[from.member] < u.counts[to.member]+2 {
			break
		}
		u.give(to, u.take(from))
		u.least.demote()
		if from.last == none { // the member's remaining partitions are in other pools
			u.most.drop()
		} else {
			u.most.demote()
		}
	}
	return true
}

// rankLeast rebuilds u.least, the heap whose first element is the share of the member with the fewest partitions.
func (u *uniform) rankLeast(shares []share) {
	u.least = u.least[:0]
	for i, s := range shares {
		u.least.add(u.counts[s.member], i)
	}
	u.least.order()
}
