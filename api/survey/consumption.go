package survey

import "github.com/cpnode/cpnode/ops"

// The state does not record whether a commit came from a consumer or from a reset of the offsets. Brokers accept a reset only while the
// group has no members. Consumers that assign partitions manually, such as those of Flink, also commit without members, but do so
// repeatedly.
const (
	// A group without members counts as consuming once its offsets have advanced consumerAdvances times, at most advancePauseMs apart.
	consumerAdvances = 3
	advancePauseMs   = 15 * 60_000
)

// movement counts how often in a row a group without members was seen to advance.
type movement struct {
	advances   int
	advancedAt int64
}

// trackMovement sets the group's movement, given the newest baseline.
func (g *GroupLag) trackMovement(newest groupBaseline, nowMs int64) {
	wasEmpty := newest.members == 0 && newest.generation == g.generation
	if g.Members > 0 || !wasEmpty || g.offsetSum < newest.offsetSum {
		return
	}
	if nowMs-newest.movement.advancedAt <= advancePauseMs {
		g.movement = newest.movement
	}
	if g.offsetSum > newest.offsetSum {
		g.movement = movement{g.movement.advances + 1, nowMs}
	}
}

// consumedSince returns how many records the group has consumed since a baseline. The result is unknown if the advance of the offsets may
// include both consumption and a reset.
func (g *GroupLag) consumedSince(was groupBaseline) int64 {
	advance := max(0, g.offsetSum-was.offsetSum)
	rebalances := g.generation - was.generation
	stayedEmpty := was.members == 0 && g.Members == 0 && rebalances == 0
	isManualConsumer := g.Type != ops.ShareGroupType && g.movement.advances >= consumerAdvances
	switch {
	case advance == 0, stayedEmpty && !isManualConsumer:
		return 0
	case stayedEmpty:
		return advance
	case was.members == 0, rebalances > 1: // one rebalance empties a group, and the next refills the group
		return unknown
	case g.Members == 0 && g.CommittedAt > g.EmptySince:
		return unknown
	}
	return advance
}
