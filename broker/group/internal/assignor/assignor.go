// Package assignor assigns partitions, or the tasks of a streams group, to the members of a group. Members, topics and subscriptions are
// identified by indexes. The result is deterministic and stable: an assignor that gets its own result as the current owners changes
// nothing.
//
//   - A pool is a set of topics with the same subscribers.
//   - A process is an instance of a streams application, whose threads are members.
//   - In Sticky, a member's share is the number of active tasks that the member should have. Its surplus is the number of tasks above the
//     share.
//   - A member's load is the number of its tasks. A copy of a task is its active task or one of its standby tasks.
package assignor

// The assignor names that clients use.
const (
	UniformName = "uniform"
	RangeName   = "range"
)

// Preferred returns the assignor with the most votes, or UniformName on a tie. votes counts the members that request each assignor.
func Preferred(votes map[string]int) string {
	if votes[RangeName] > votes[UniformName] {
		return RangeName
	}
	return UniformName
}

// Nobody is the owner of an unassigned partition.
const Nobody = -1

// Group is the input and output of an assignor.
type Group struct {
	// Subscriptions lists the topics of each distinct subscription, in ascending order.
	Subscriptions [][]int
	// Members holds each member's index into Subscriptions.
	Members []int
	// Owners holds the owner of each partition, by topic and partition number. The assignor replaces the current owners in place.
	Owners [][]int32
}

// Range divides each topic into ranges of consecutive partitions, and assigns the ranges to the subscribers in member order. Topics with
// the same partition count and the same subscribers are therefore co-partitioned.
func Range(g *Group) {
	for _, p := range g.pools() {
		for _, topic := range p.topics {
			rest := g.Owners[topic]
			each := len(rest) / len(p.members)
			extra := len(rest) % len(p.members)
			for i := 0; len(rest) > 0; i++ {
				run := each
				if i < extra {
					run++
				}
				for n := range run {
					rest[n] = p.members[i]
				}
				rest = rest[run:]
			}
		}
	}
}
