package raftnode

import (
	"slices"
	"time"
)

// A disk is slow if its appends take long by themselves, or much longer than those of most voters. Only the leader hears from all of
// them, so it derives the limit and sends it with each poll. Every node then applies the same rule to its own appends, which keeps the
// leadership from moving to another slow disk, and shows a follower's in the status.
const (
	// slowBesidePeers is how many times the typical append of a quorum a slow one takes.
	slowBesidePeers = 5
	// negligibleFraction of LeaderSlowDisk is never slow. By default that is 50 ms, which clients hardly notice.
	negligibleFraction = 100
)

// slowAppendLimit returns the duration from which an append counts as slow. A voter of which nothing is known counts as having a slow
// disk, so the limit falls only when a quorum has shown faster ones.
func (m *members) slowAppendLimit() time.Duration {
	absolute := m.config.LeaderSlowDisk / slowFraction
	var typical []time.Duration
	for _, s := range voters(m.servers()) {
		var took time.Duration
		if s.ID == m.id() {
			took = m.log.TypicalAppend()
		} else if p := m.polls.of(s.ID); p.report != nil && p.problem == "" {
			took = p.report.TypicalAppend
		}
		if took == 0 {
			took = absolute
		}
		typical = append(typical, took)
	}
	if len(typical) == 0 {
		return absolute
	}
	slices.Sort(typical)
	ofQuorum := typical[len(typical)/2]
	return min(max(slowBesidePeers*ofQuorum, m.config.LeaderSlowDisk/negligibleFraction), absolute)
}
