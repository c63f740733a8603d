package raftnode

import "time"

// replicationLag is how well a member's log keeps up with the leader's. One that only answers
// carries no entry to a majority.
type replicationLag struct {
	goal  uint64    // was committed
	since time.Time // at this time; zero before the first answer
	has   uint64    // what the member last knew to be committed, which its log then has
}

// heard notes what the member has, and what was committed when it was asked.
func (k *replicationLag) heard(has, committed uint64, now time.Time) {
	k.has = has
	if k.since.IsZero() || has >= k.goal {
		k.goal = committed
		k.since = now
	}
}

// lag is for how long the member has lacked something that was committed, as far as it has
// said.
func (k *replicationLag) lag(now time.Time) time.Duration {
	if k.has >= k.goal {
		return 0
	}
	return now.Sub(k.since)
}
