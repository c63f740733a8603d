package raftnode

import "time"

// replicationLag measures how long a member's log has been behind the leader's commit index. Responding to polls is not
// enough: a member that stores no entries does not help to form a quorum.
type replicationLag struct {
	goal    uint64    // a commit index that the member must reach
	since   time.Time // when the goal was set; zero before the first response
	reached uint64    // the member's last reported commit index; its log has at least that much
}

// recordPoll records the member's commit index, and the leader's at the start of the poll.
func (k *replicationLag) recordPoll(reached, committed uint64, now time.Time) {
	k.reached = reached
	// The goal only moves once the member has reached it. Under constant writes a healthy member is always slightly
	// behind the newest entry, but keeps reaching its goals.
	if k.since.IsZero() || reached >= k.goal {
		k.goal = committed
		k.since = now
	}
}

// lag returns how long the member has been short of its goal, or 0 if it has reached it.
func (k *replicationLag) lag(now time.Time) time.Duration {
	if k.reached >= k.goal {
		return 0
	}
	return now.Sub(k.since)
}
