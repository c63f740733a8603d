package raftnode

import (
	"slices"
	"time"
)

// maxGoals bounds what is remembered of a member that lags. Beyond it every second goal is dropped, which makes its lag less exact.
const maxGoals = 64

// replicationLag measures how long a member's log has been behind the leader's commit index. Responding to polls is not
// enough: a member that stores no entries does not help to form a quorum.
type replicationLag struct {
	// goals are the commit indexes of earlier polls that the member has not reached, the oldest first. Copies of a poll share the slice, so
	// it is replaced and never changed.
	goals []commitGoal
}

type commitGoal struct {
	index uint64
	since time.Time
}

// recordPoll records the member's commit index, and the leader's at the start of the poll. Under constant writes a healthy member is
// always slightly behind the newest entry, but has reached each goal by the next poll.
func (k *replicationLag) recordPoll(reached, committed uint64, now time.Time) {
	var goals []commitGoal
	for i, g := range k.goals {
		if len(k.goals) < maxGoals || i%2 == 0 {
			goals = append(goals, g)
		}
	}
	if len(goals) == 0 || committed > goals[len(goals)-1].index {
		goals = append(goals, commitGoal{committed, now})
	}
	k.goals = slices.DeleteFunc(goals, func(g commitGoal) bool { return g.index <= reached })
}

// lag returns for how long the member has lacked an entry that was committed, or 0 if it lacks none.
func (k *replicationLag) lag(now time.Time) time.Duration {
	if len(k.goals) == 0 {
		return 0
	}
	return now.Sub(k.goals[0].since)
}
