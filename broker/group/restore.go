package group

// A static member that restarted after the point of a restore finds its instance id held by its own predecessor.
// FENCED_INSTANCE_ID and UNRELEASED_INSTANCE_ID would be fatal to it. So members are stored with the cluster's leader epoch,
// which a restore raises, and a member from an earlier epoch fences nobody until a coordinator has heard from it.

// predatesRestore reports whether a member of a classic group may have been replaced in a history that is lost.
func (g *group) predatesRestore(m *member) bool {
	return !m.silentSince.IsZero() && g.storedLeaderEpoch < g.term.clusterEpoch()
}

func (c *consumerGroup) predatesRestore(m *consumerMember) bool {
	return !m.silentSince.IsZero() && m.LeaderEpoch < c.group.term.clusterEpoch()
}

// leaderEpoch is the one to store: it rises once all members have been heard.
func (g *group) leaderEpoch() int32 {
	for _, m := range g.members {
		if g.predatesRestore(m) {
			return g.storedLeaderEpoch
		}
	}
	return g.term.clusterEpoch()
}
