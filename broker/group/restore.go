package group

// A static member that restarted after the restore point finds its instance id held by its own predecessor. FENCED_INSTANCE_ID and
// UNRELEASED_INSTANCE_ID would be fatal to the member. Members are therefore stored with the cluster's leader epoch, which a restore
// raises. A member from an earlier leader epoch fences no other member before sending a request to a coordinator.

// predatesRestore reports whether a member was stored before a restore and has not been heard from since. Such a member may have been
// replaced in the history that the restore discarded.
func (g *group) predatesRestore(m *member) bool {
	return m.unheard && g.storedLeaderEpoch < g.term.clusterEpoch()
}

// predatesRestore is like group.predatesRestore for a consumer-type group, where each member's row has its own leader epoch.
func (c *consumerGroup) predatesRestore(m *consumerMember) bool {
	return m.unheard && m.LeaderEpoch < c.group.term.clusterEpoch()
}

// leaderEpoch returns the cluster's leader epoch to store with a classic group. A restore raises the epoch, but the group keeps the old
// value until this coordinator has heard from every member that was stored before the restore. The next coordinator can then still
// recognize that such a member may be outdated.
func (g *group) leaderEpoch() int32 {
	for _, m := range g.members {
		if g.predatesRestore(m) {
			return g.storedLeaderEpoch
		}
	}
	return g.term.clusterEpoch()
}
