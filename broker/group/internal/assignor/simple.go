package assignor

import "slices"

// SimpleName is the name of the assignor for share groups, which runs Uniform and then Repeat.
const SimpleName = "simple"

// Place identifies one partition of a Group.
type Place struct {
	Topic  int
	Number int32
}

// Repeat runs after Uniform, for a share group with more members than partitions. For each member that got no partition although its topics
// have some, Repeat returns a partition to share with the owner. before holds a partition that each member had previously, if any. The
// member keeps the previous partition unless another partition has at least two fewer such extra members (sharers).
func Repeat(g *Group, before map[int]Place) map[int]Place {
	repeated := map[int]Place{}
	sharers := map[Place]int{}
	idle := g.idle()
	for _, m := range idle {
		if p, had := before[m]; had && g.subscribes(m, p) {
			repeated[m] = p
			sharers[p]++
		}
	}
	// Each move lowers the sum of the squared counts, so the loop terminates.
	for moved := true; moved; {
		moved = false
		for _, m := range idle {
			present, has := repeated[m]
			to, found := g.leastShared(m, sharers)
			if !found || (has && sharers[present] < sharers[to]+2) {
				continue
			}
			if has {
				sharers[present]--
			}
			repeated[m] = to
			moved = true
			sharers[to]++
		}
	}
	return repeated
}

// idle returns the members that own no partition.
func (g *Group) idle() (members []int) {
	busy := make([]bool, len(g.Members))
	for _, owners := range g.Owners {
		for _, m := range owners {
			if m != Nobody {
				busy[m] = true
			}
		}
	}
	for m := range busy {
		if !busy[m] {
			members = append(members, m)
		}
	}
	return members
}

func (g *Group) subscribes(member int, p Place) bool {
	_, subscribes := slices.BinarySearch(g.Subscriptions[g.Members[member]], p.Topic)
	return subscribes && int(p.Number) < len(g.Owners[p.Topic])
}

// leastShared returns the partition with the fewest sharers among the topics of a member that owns no partition. sharers counts the members
// that share each partition with the owner. The search visits fewer partitions than there are members: after Uniform, each such partition
// has an owner without any other partition.
func (g *Group) leastShared(member int, sharers map[Place]int) (least Place, found bool) {
	for _, topic := range g.Subscriptions[g.Members[member]] {
		for n := range g.Owners[topic] {
			if p := (Place{topic, int32(n)}); !found || sharers[p] < sharers[least] {
				least = p
				found = true
			}
		}
	}
	return least, found
}
