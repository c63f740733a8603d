// Package assignor assigns partitions to the members of a group. Members, topics and subscriptions are indexes here. The
// result is deterministic, and stable: passed in again as the owners, it stays unchanged.
package assignor

// The names that clients use.
const (
	UniformName = "uniform"
	RangeName   = "range"
)

// Preferred is the assignor that most members name, given how many name each.
func Preferred(votes map[string]int) string {
	if votes[RangeName] > votes[UniformName] {
		return RangeName
	}
	return UniformName
}

// Nobody is the owner of a partition without one.
const Nobody = -1

// Group is what an assignor works on.
type Group struct {
	// Subscriptions has the topics of each distinct subscription, ascending.
	Subscriptions [][]int
	// Members has the subscription of each member.
	Members []int
	// Owners has the member of each partition, by topic and number: who has it before, and who should afterwards.
	Owners [][]int32
}

// Range gives each topic in consecutive runs to its subscribers, in the order of the members. So topics with equal sizes and
// the same subscribers are co-partitioned.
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
